//! One process of a simulated cluster, with the clients that are connected to it.

use super::Cluster;
use super::history::PARTITIONS;
use crate::lock::hold;
use crate::past::Sampler;
use crate::plan::ms;
use ottla_broker::host::{DrivenHost, DrivenNode, Host};
use ottla_bucket::{Clock, MemoryBucket};
use ottla_core::catalog::{CreateTopics, NewTopic, TopicRef};
use ottla_core::nodes::{CloseObjects, MAX_LEVEL, RegisterNode, ReserveObjects};
use ottla_core::partitions::{DeleteRecords, Isolation, Produce, ProduceBatch, ReadPlan};
use ottla_core::transactions::TransactionCheck;
use ottla_core::{Command, Shard};
use ottla_types::record::NodeAddress;
use ottla_types::{
    BatchSummary, LogPosition, Millis, Offset, ProducerEpoch, ProducerId, TimestampType, TopicId,
    TopicPartition,
};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use std::ops::Range;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};

const TOPIC: TopicId = TopicId([7; 16]);

/// A message between nodes. Replicas are named by their lives.
pub(super) enum PeerMessage {
    /// To any leader. The batches still have their payloads, for the history.
    Produce(Vec<ProduceBatch>),
    /// To any leader.
    Reserve(u64),
    Reserved(u64, Range<u64>),
    /// To any leader. It may overtake a Produce, as after a lost connection.
    Close(Range<u64>),
    /// To any leader, for this many reads.
    AskForIndex(u64, usize),
    ReadIndex(u64, usize, LogPosition),
}

/// The outcome of a request that a node has served.
enum Outcome {
    Acknowledged(Vec<(usize, Offset, ProduceBatch)>),
    /// The partition, its end that clients had seen before, and the plan.
    Planned(usize, Offset, ReadPlan),
    Send(PeerMessage),
}

type Request = Pin<Box<dyn Future<Output = Option<Outcome>> + Send>>;

pub(super) struct Node {
    life: u64,
    pub(super) connection: MemoryBucket,
    pub(super) driven: DrivenNode,
    requests: Vec<Request>,
    /// The unused numbers of data objects.
    numbers: Range<u64>,
    /// Reads for which no read index was requested yet, and whether a request is in flight.
    unindexed: (usize, bool),
    sampler: Sampler,
}

fn poll<T>(future: Pin<&mut (impl Future<Output = T> + ?Sized)>) -> Option<T> {
    if let Poll::Ready(output) = future.poll(&mut Context::from_waker(Waker::noop())) {
        Some(output)
    } else {
        None
    }
}

fn plan(shard: &Shard, partition: usize) -> Option<ReadPlan> {
    let state = shard.partitions().get(TopicPartition { topic: TOPIC, partition: partition as i32 })?;
    state.read(state.log_start(), u64::MAX, true, Isolation::Uncommitted).ok()
}

/// Reads all partitions on a leader that no fault disturbs.
pub(super) fn read_everything(cluster: &Cluster, node: &DrivenNode) {
    let DrivenNode::Leader(leader) = node else { return };
    for partition in 0..PARTITIONS {
        let found = plan(leader.shard(), partition).map(|plan| (poll(pin!(node.read(&plan))), plan.clone()));
        let mut history = hold(&cluster.history);
        match found {
            Some((Some(Ok(chunks)), plan)) => {
                let end = history.end(partition);
                history.check_plan(partition, end, &plan);
                history.check_read(partition, &plan, &chunks);
            }
            found => history
                .findings
                .push(format!("lost-write: partition {partition}: {:?}", found.map(|one| one.0))),
        }
    }
}

impl Node {
    pub(super) fn new(cluster: &Cluster, life: u64, connection: MemoryBucket, driven: DrivenNode) -> Node {
        let mut node = Node {
            life,
            connection,
            driven,
            requests: Vec::new(),
            numbers: 0..0,
            unindexed: (0, false),
            sampler: Sampler::default(),
        };
        if node.leads() {
            hold(&cluster.history).count("takeovers");
            let address = NodeAddress { host: "node".to_owned(), port: 1 };
            let listeners = vec![("PLAINTEXT".to_owned(), address.clone())];
            node.submit(RegisterNode {
                zone: None,
                listeners,
                internal: Some(address),
                max_level: MAX_LEVEL,
            });
            let (name, partitions, (assignments, configs)) =
                ("orders".to_owned(), PARTITIONS as i32, Default::default());
            let topic = NewTopic { name, id: TOPIC, partitions, replication_factor: 1, assignments, configs };
            node.submit(CreateTopics { topics: vec![topic], validate_only: false });
        }
        node
    }

    pub(super) fn leads(&self) -> bool {
        matches!(self.driven, DrivenNode::Leader(_))
    }

    /// The first poll submits the request.
    fn begin<F: Future<Output = Option<Outcome>> + Send + 'static>(
        &mut self,
        request: impl FnOnce(Host) -> F,
    ) {
        let mut request: Request = Box::pin(request(self.driven.host().clone()));
        if poll(request.as_mut()).is_none() {
            self.requests.push(request);
        }
    }

    fn submit(&mut self, command: impl Command) {
        self.begin(|host| async move { host.submit(command).await.ok().and(None) });
    }

    /// None if the process ends.
    pub(super) fn step(mut self, cluster: &Cluster, action: u64) -> Option<Node> {
        match action {
            0 if cluster.random(0..2) == 0 => return None,
            0 => self.connection.disconnect_after(cluster.random(0..4) as u32),
            1..9 => cluster.bucket.sleep(ms(cluster.random(0..1200))),
            9..17 => self.read(cluster),
            17..22 if self.leads() => self.delete_records(cluster),
            22..28 if self.leads() => self.produce(batches(cluster)),
            17..22 => hold(&cluster.network).push(PeerMessage::Close(self.numbers.clone())),
            22..45 if !self.leads() => self.upload(cluster),
            28..60 => self.receive(cluster),
            _ => return self.work(cluster),
        }
        Some(self)
    }

    fn read(&mut self, cluster: &Cluster) {
        let partition = cluster.random(0..PARTITIONS as u64) as usize;
        let end = hold(&cluster.history).end(partition);
        self.unindexed.0 += 1;
        self.begin(|host| async move {
            Some(Outcome::Planned(
                partition,
                end,
                host.read(move |shard, _| plan(shard, partition)).await.ok()??,
            ))
        });
    }

    fn delete_records(&mut self, cluster: &Cluster) {
        let partition = cluster.random(0..PARTITIONS as u64) as usize;
        let mut history = hold(&cluster.history);
        history.deleted[partition] = history.end(partition);
        let at = TopicPartition { topic: TOPIC, partition: partition as i32 };
        self.submit(DeleteRecords { partitions: vec![(at, history.deleted[partition])] });
    }

    fn produce(&mut self, batches: Vec<ProduceBatch>) {
        let mut produce = Produce {
            transactional_id: None,
            check: TransactionCheck::Add,
            is_internal: false,
            batches: batches.clone(),
        };
        produce
            .batches
            .iter_mut()
            .filter(|batch| batch.address.is_some())
            .for_each(|batch| batch.payload.clear());
        self.begin(|host| async move {
            let results = host.produce(produce).await.ok()?.ok()?.results.into_iter().zip(batches);
            let acknowledged = results.filter_map(|(result, batch)| {
                Some((batch.partition as usize, result.ok()?.base_offset, batch))
            });
            Some(Outcome::Acknowledged(acknowledged.collect()))
        });
    }

    /// Writes the batches of several requests to one object.
    fn upload(&mut self, cluster: &Cluster) {
        // A replica asks for new numbers after it has lost its leader. It may notice that late.
        let number = self.numbers.next().filter(|_| cluster.random(0..10) > 0);
        let Some((number, objects)) = number.zip(self.driven.reader().data_objects().cloned()) else {
            return hold(&cluster.network).push(PeerMessage::Reserve(self.life));
        };
        let mut requests: Vec<_> = (0..cluster.random(1..4)).map(|_| batches(cluster)).collect();
        let payloads: Vec<&[u8]> = requests.iter().flatten().map(|batch| &batch.payload[..]).collect();
        if let Ok(addresses) = objects.create(number, &payloads) {
            requests
                .iter_mut()
                .flatten()
                .zip(addresses)
                .for_each(|(batch, address)| batch.address = Some(address));
        }
        hold(&cluster.network).extend(requests.into_iter().map(PeerMessage::Produce));
    }

    /// Takes some of the messages for this node.
    fn receive(&mut self, cluster: &Cluster) {
        let is_own = |message: &PeerMessage| match message {
            PeerMessage::Reserved(life, _) | PeerMessage::ReadIndex(life, ..) => *life == self.life,
            _ => self.leads(),
        };
        let arrived: Vec<_> =
            hold(&cluster.network).extract_if(.., |one| is_own(one) && cluster.random(0..3) > 0).collect();
        let reader = self.driven.reader();
        for (message, reader) in arrived.into_iter().zip(std::iter::repeat(reader)) {
            match (message, &self.driven) {
                (PeerMessage::Produce(batches), _) => self.produce(batches),
                (PeerMessage::Close(remaining), _) => self.submit(CloseObjects { remaining }),
                (PeerMessage::Reserve(life), _) => self.begin(|host| async move {
                    Some(Outcome::Send(PeerMessage::Reserved(life, host.submit(ReserveObjects).await.ok()??)))
                }),
                (PeerMessage::AskForIndex(life, count), _) => self.begin(|host| async move {
                    host.settled().await.ok()?;
                    Some(Outcome::Send(PeerMessage::ReadIndex(life, count, reader.durable())))
                }),
                (PeerMessage::Reserved(_, numbers), _) => self.numbers = numbers,
                (PeerMessage::ReadIndex(_, count, index), DrivenNode::Replica(replica)) => {
                    replica.set_read_index(count, index);
                    self.unindexed.1 = false;
                }
                (PeerMessage::ReadIndex(..), DrivenNode::Leader(_)) => {}
            }
        }
    }

    /// A leader runs its state machine and some of its threads, and a replica reads a slot. None if the process ends.
    pub(super) fn work(mut self, cluster: &Cluster) -> Option<Node> {
        match self.driven {
            DrivenNode::Leader(ref mut leader) => {
                turn(cluster, leader, &mut self.sampler).then_some(())?;
                match cluster.random(0..4) {
                    0 => leader.do_chores(),
                    1 => leader.write_group(),
                    _ => leader.write(),
                }
                turn(cluster, leader, &mut self.sampler).then_some(())?;
                if let (end, durable) = leader.ends()
                    && end == durable
                {
                    hold(&cluster.history).check_state(end, leader.shard().snapshot());
                }
            }
            DrivenNode::Replica(replica) => {
                let followed = replica.follow(&|| cluster.now());
                self.driven =
                    followed.inspect_err(|error| hold(&cluster.history).note_failure(error)).ok()?;
                let DrivenNode::Replica(replica) = &self.driven else {
                    return Some(Node::new(cluster, self.life, self.connection, self.driven));
                };
                let state = poll(pin!(self.driven.host().peek(|shard, _, _| shard.snapshot())))?.ok()?;
                hold(&cluster.history).check_state(replica.applied(), state);
                if let (count @ 1.., false) = self.unindexed {
                    self.unindexed = (0, true);
                    hold(&cluster.network).push(PeerMessage::AskForIndex(self.life, count));
                }
            }
        }
        self.finish_requests(cluster);
        Some(self)
    }

    fn finish_requests(&mut self, cluster: &Cluster) {
        let mut outcomes = Vec::new();
        self.requests
            .retain_mut(|request| poll(request.as_mut()).map(|outcome| outcomes.extend(outcome)).is_none());
        for outcome in outcomes {
            match outcome {
                Outcome::Send(message) => hold(&cluster.network).push(message),
                Outcome::Acknowledged(batches) => {
                    let mut history = hold(&cluster.history);
                    for (partition, offset, batch) in batches {
                        history.note_batch(partition, offset, &batch.payload);
                        history.count(if batch.address.is_some() {
                            "batches by reference"
                        } else {
                            "batches inline"
                        });
                    }
                }
                Outcome::Planned(partition, end, plan) => {
                    hold(&cluster.history).check_plan(partition, end, &plan);
                    // A Fetch plans again after an error. The check at the end finds what is really lost.
                    if let Some(Ok(chunks)) = poll(pin!(self.driven.read(&plan))) {
                        hold(&cluster.history).check_read(partition, &plan, &chunks);
                    }
                }
            }
        }
    }
}

/// Runs the state machine. With a history, it may first record the state, or restore an earlier one.
fn turn(cluster: &Cluster, leader: &mut DrivenHost, sampler: &mut Sampler) -> bool {
    let now = cluster.now();
    if cluster.window > Millis(0) {
        let sample = sampler.before_turn(leader, now, cluster.random(0..3) == 0);
        hold(&cluster.past).samples.extend(sample);
        if cluster.random(0..20) == 0 {
            cluster.check_past();
        }
    }
    leader.turn(now)
}

/// The batches of one request, each with a record that no other has.
fn batches(cluster: &Cluster) -> Vec<ProduceBatch> {
    let batch = |partition| {
        let mut builder = BatchBuilder::new(Compression::None);
        let mut value = cluster.random(0..u64::MAX).to_be_bytes().to_vec();
        value.resize(cluster.random(8..3000) as usize, 0);
        builder.push(&NewRecord { timestamp: -1, value: Some(&value), ..NewRecord::default() });
        let payload = builder.build().unwrap_or_default();
        let summary = BatchSummary {
            size: payload.len() as u32,
            last_offset_delta: 0,
            record_count: 1,
            base_timestamp: Millis::NONE,
            max_timestamp: Millis::NONE,
            timestamp_type: TimestampType::CreateTime,
            producer_id: ProducerId::NONE,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: -1,
            transactional: false,
            control: false,
        };
        let topic = TopicRef::Id(TOPIC);
        let earliest = Millis::NONE;
        ProduceBatch {
            topic,
            partition,
            keyless: true,
            earliest,
            stamped: false,
            summary,
            payload,
            address: None,
        }
    };
    (0..PARTITIONS as i32).filter(|_| cluster.random(0..2) == 0).map(batch).collect()
}
