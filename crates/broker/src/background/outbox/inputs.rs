//! Compares the positions in the database with the topics that are withheld, and serves those topics again.
//!
//! | cause | what it takes |
//! | --- | --- |
//! | The log was recovered. | No position is beyond the recovered end of its partition. |
//! | The topic was recreated. | The positions are deleted, and the group is rewound. |
//! | The positions went back. | The group is rewound. |

use super::offsets;
use super::reporter::Reporter;
use crate::context::Context;
use crate::host::HostError;
use crate::outbox_positions::{PositionError, PositionTable, change_link, lost_from, rows_of};
use crate::security::audit::truncate;
use ottla_core::Shard;
use ottla_core::outboxes::{LinkInputs, LinkedInput, Serving};
use ottla_doctor::Code;
use ottla_outbox::InputOffset;
use ottla_types::record::OutboxLink;
use ottla_types::{Offset, TopicId};
use std::time::Duration;
use tokio::time::{Instant, sleep};

const INTERVAL: Duration = Duration::from_millis(250);
/// Each attempt opens connections.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// The default of `session.timeout.ms`. A consumer that is still running has noticed its eviction by then.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(45);

/// A link that withholds its topic.
struct Withheld {
    input: LinkedInput,
    /// The id that the topic has now.
    topic_id: TopicId,
}

/// Ends only with the host.
pub(super) async fn keep_served(reporter: Reporter) -> Result<(), HostError> {
    let mut has_linked = false;
    let mut pause = INTERVAL;
    loop {
        if !has_linked && reporter.is_streaming() {
            has_linked = link_idle_groups(&reporter).await.is_ok();
        }
        let name = reporter.name.clone();
        let withheld = reporter.ctx.host.peek(move |shard, _, _| withheld(shard, &name)).await?;
        reporter.update(|status| status.withheld_inputs = withheld.len() as u64);
        let obstacle = match withheld.first() {
            Some(Withheld { input, .. }) => release(&reporter, &withheld)
                .await
                .unwrap_or_else(|error| Some(format!("{} waits, because {error}.", describe(input)))),
            None => None,
        };
        let has_failed = obstacle.is_some() || (!has_linked && reporter.is_streaming());
        pause = if has_failed { LONGEST_PAUSE.min(2 * pause) } else { INTERVAL };
        reporter.show(Code::OutboxInputWithheld, obstacle);
        sleep(pause).await;
    }
}

fn describe(input: &LinkedInput) -> String {
    format!("The topic {:?} of the group {:?}", input.topic, truncate(&input.group_id))
}

fn withheld(shard: &Shard, outbox: &str) -> Vec<Withheld> {
    let outboxes = shard.outboxes();
    let withholds = |input: &LinkedInput| {
        let topic = shard.catalog().topic_named(&input.topic)?;
        let is_withheld = outboxes.serving_for(input, topic) == Serving::Withheld;
        is_withheld.then(|| Withheld { input: input.clone(), topic_id: topic.id })
    };
    outboxes.links().of_outbox(outbox).filter_map(withholds).collect()
}

/// The slot shows only the groups that are making progress.
async fn link_idle_groups(reporter: &Reporter) -> Result<(), PositionError> {
    let mut table = PositionTable::open(&reporter.ctx, &reporter.name).await?;
    let Some((config, _)) = reporter.ctx.relays.find(&reporter.name).filter(|_| table.is_published) else {
        return Ok(());
    };
    let rows = table.read().await?;
    let offsets = offsets::collect(reporter, &config, rows.iter().collect()).await?;
    reporter.ctx.host.submit(LinkInputs { name: reporter.name.clone(), offsets }).await?;
    Ok(())
}

/// Returns what only the operator can change, if anything.
async fn release(reporter: &Reporter, withheld: &[Withheld]) -> Result<Option<String>, PositionError> {
    let ctx = &reporter.ctx;
    let mut table = PositionTable::open(ctx, &reporter.name).await?;
    let rows = table.read().await?;
    let mut obstacle = None;
    let mut stale = Vec::new();
    for one @ Withheld { input, topic_id } in withheld {
        if input.link.topic_id != *topic_id {
            table.delete(rows_of(input, &rows).filter(|row| row.offset > 0).cloned().collect()).await?;
            stale.push(one);
        } else if let Some((row, end)) =
            rows_of(input, &rows).find_map(|row| Some((row, lost_from(&input.link, row)?)))
        {
            obstacle = Some(format!(
                "{} has lost records that the database has applied: its position in partition {} is {}, but the \
                 partition ended at {end}. Run `ottla outbox repair {}`.",
                describe(input),
                row.partition,
                row.offset,
                reporter.name
            ));
        } else if input.link.is_stale {
            stale.push(one);
        } else {
            change_link(ctx, input, Some(one.link(false)), None).await?;
        }
    }
    if !stale.is_empty() {
        table.await_relay().await?;
        rewind(ctx, &stale, &table.read().await?).await?;
    }
    Ok(obstacle)
}

/// A member fetches from its old position until it notices its eviction, so the topic is served only after its return.
async fn rewind(ctx: &Context, stale: &[&Withheld], rows: &[InputOffset]) -> Result<(), PositionError> {
    let members = async |one: &Withheld| {
        let group_id = one.input.group_id.clone();
        ctx.host.peek(move |shard, _, _| shard.groups().member_count(&group_id)).await
    };
    let mut counts = Vec::new();
    for one in stale {
        counts.push(members(one).await?);
    }
    for one in stale {
        let positions = rows_of(&one.input, rows).map(|row| (row.partition, Offset(row.offset))).collect();
        change_link(ctx, &one.input, Some(one.link(true)), Some(positions)).await?;
    }
    let deadline = Instant::now() + REJOIN_TIMEOUT;
    for (one, count) in stale.iter().zip(counts) {
        while members(one).await? < count && Instant::now() < deadline {
            sleep(INTERVAL).await;
        }
        let rewound = LinkedInput { link: one.link(true), ..one.input.clone() };
        change_link(ctx, &rewound, Some(one.link(false)), None).await?;
    }
    Ok(())
}

impl Withheld {
    fn link(&self, is_stale: bool) -> OutboxLink {
        let outbox = self.input.link.outbox.clone();
        OutboxLink { outbox, topic_id: self.topic_id, is_stale, recovered_ends: Vec::new() }
    }
}
