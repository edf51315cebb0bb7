//! The check of progress: within a bound, a transaction commits through each node, and that node returns its record.
//!
//! Each node has a client whose connection stays open from check to check. It waits for a response for as long as stock
//! clients do, so a request that a node neither answers nor fails is a stall.

use crate::client::{Care, Client};
use crate::fetch::Cursor;
use crate::place::{LOG, Place};
use crate::plan::{NODES, ms};
use crate::random::Random;
use crate::transactor::finish;
use crate::txn::{Batches, Producer};
use crate::world::{World, count};
use ottla_checker::{Kind, Outcome};
use ottla_wire::messages::{CreateTopicsRequest, MetadataRequest};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The longest recovery is that from an isolated leader, which needs about 8 s to notice it.
const BOUND: Duration = Duration::from_secs(45);
const PLACE: Place = Place { topic: LOG, partition: 0 };

/// A client for each node.
pub(super) struct Probes(Vec<Probe>);

struct Probe {
    node: usize,
    client: Client,
    lives: u64,
}

impl Probes {
    pub(super) fn new(world: &Arc<World>, random: &mut Random) -> Probes {
        let probe = |node| {
            let client = Client::new(world, format!("probe{node}"), random.fork()).pinned_to(node);
            Probe { node, client, lives: 0 }
        };
        Probes((0..NODES).map(probe).collect())
    }

    /// Checks all nodes except the one with a fault. `event` is named in a finding.
    pub(super) async fn check(&mut self, faulty: Option<usize>, event: &str) {
        let deadline = tokio::time::Instant::now() + BOUND;
        for probe in self.0.iter_mut().filter(|probe| Some(probe.node) != faulty) {
            let world = Arc::clone(&probe.client.world);
            let node = probe.node;
            let remaining = deadline.saturating_duration_since(tokio::time::Instant::now());
            if timeout(remaining, probe.until_served()).await.is_err() {
                probe.client.hang_up();
                return world.find(format!("stall: node {node} does not serve {BOUND:?} after {event}"));
            }
            count(&world.figures.progress_checks);
        }
    }
}

impl Probe {
    async fn until_served(&mut self) {
        // A replica forwards the first request to the leader, and answers the second one itself after a read index.
        let forwarded = CreateTopicsRequest::default();
        let local = MetadataRequest { topics: None, ..Default::default() };
        while self.client.ask(&forwarded, 7, Care::Late, 2 * BOUND).await.is_err()
            || self.client.ask(&local, 12, Care::Late, 2 * BOUND).await.is_err()
        {
            sleep(ms(200)).await;
        }
        let offset = loop {
            match self.commit().await {
                Some(offset) => break offset,
                None => sleep(ms(200)).await,
            }
        };
        // Open transactions of other clients may hold the last stable offset back.
        let mut cursor = Cursor::new(false, false);
        cursor.next.insert(PLACE, offset);
        while cursor.next.get(&PLACE) == Some(&offset) {
            if cursor.fetch(&mut self.client, 400).await.is_none_or(|fetched| fetched.given.is_empty()) {
                sleep(ms(200)).await;
            }
        }
    }

    /// Writes one record in a transaction of a new producer. Returns its offset if the commit is acknowledged.
    async fn commit(&mut self) -> Option<i64> {
        self.lives += 1;
        let world = Arc::clone(&self.client.world);
        let name = format!("probe{}.{}", self.node, self.lives);
        let process = world.history().process(&name);
        let client = Client::new(&world, name.clone(), self.client.random.fork()).pinned_to(self.node);
        let mut producer = Producer::new(client, name, world.plan.librdkafka.is_none(), 10_000);
        producer.start(false).await.ok()?;
        let op = world.history().begin(process, Kind::Txn, world.stamp());
        let key = world.key(PLACE);
        let values = world.fresh_values(1);
        values.iter().for_each(|fresh| world.history().write(op, key, fresh.value));
        let sent = producer.send(&Batches::from([(PLACE, values)])).await;
        let offset = sent.iter().flatten().map(|(_, offset)| *offset).next();
        finish(&mut producer, op, sent.map(drop), true).await.ok()?;
        offset.filter(|_| world.history().op(op).is_some_and(|op| op.outcome == Outcome::Ok))
    }
}
