//! A producer without idempotence that never retries. The broker cannot recognize a repetition of its requests, so any
//! duplicate was made on the way.

use crate::client::{Care, Client};
use crate::place::{LOG, Place};
use crate::plan::ms;
use crate::random::Random;
use crate::records::{self, Sender};
use crate::sender::request_of;
use crate::world::{World, rest};
use ottla_checker::{Kind, Outcome};
use std::sync::Arc;

/// Sends one batch in each of its operations.
pub(crate) async fn run(world: Arc<World>, number: u64, mut random: Random) {
    let mut client = Client::new(&world, format!("n{number}"), random.fork());
    for turn in 0..5 * world.plan.crew.ops {
        rest(&mut random, 200).await;
        // A batch that was given up may land after later ones, so the operations have no order.
        let process = world.history().process(&format!("n{number}.{turn}"));
        let op = world.history().begin(process, Kind::Send, world.stamp());
        let place = Place { topic: LOG, partition: random.within(0..world.plan.partitions as u64) as i32 };
        let key = world.key(place);
        let values = world.fresh_values(1);
        values.iter().for_each(|fresh| world.history().write(op, key, fresh.value));
        let batch =
            records::batch(Sender { id: -1, epoch: -1, transactional: false }, -1, &values, &mut random);
        let answer = client.ask(&request_of(&world, place, batch), 9, Care::Late, ms(15_000)).await;
        let rows =
            answer.iter().flat_map(|answer| &answer.responses).flat_map(|topic| &topic.partition_responses);
        let mut outcome = Outcome::Info;
        for (row, fresh) in rows.filter(|row| row.error_code == 0).zip(&values) {
            world.history().ack(op, fresh.value, row.base_offset);
            outcome = Outcome::Ok;
        }
        world.history().end(op, outcome, world.stamp());
    }
}
