//! `--finish`: proves that the source is at rest, and makes the destination ready for its clients.

use super::Exporter;
use super::groups::{Positions, Translator};
use super::journal::{Journal, Outcome};
use super::topics::{Offsets, Phase, TopicPair, offsets};
use crate::admin::outbox::statuses;
use crate::declarations::acls::{self, AclPlan};
use crate::failure::Failure;
use crate::topic_requests::delete_before;
use ottla_client::{Isolation, Start, TopicPartition, all_ok};
use ottla_outbox::sql::move_offsets;
use ottla_outbox::status::State;
use ottla_types::acl::Permission;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The source must have no new records for this long, which reveals a producer that writes only now and then.
const QUIET_TIME: Duration = Duration::from_secs(3);
const NAMES_SHOWN: usize = 5;

impl Exporter {
    pub(super) async fn finish(&self, journal: &mut Journal, force: bool) -> Result<(), Failure> {
        let outboxes = self.paused_outboxes().await?;
        let ends = self.source_offsets(Start::Latest, Isolation::ReadUncommitted).await?;
        let quiet_until = Instant::now() + QUIET_TIME;
        let stable = self.source_offsets(Start::Latest, Isolation::ReadCommitted).await?;
        let topics = self.catch_up(journal, Duration::ZERO).await?;
        sleep_until(quiet_until).await;
        self.check_at_rest(&ends, &stable).await?;
        let positions = Positions::read(&self.source, &ends, &outboxes).await?;
        // The positions belong to the copied records only if nothing was written meanwhile.
        self.check_at_rest(&ends, &stable).await?;
        if !force {
            self.check_completeness(journal, &topics, &positions).await?;
        }

        self.find_ends(journal, &topics).await?;
        let starts = self.source_offsets(Start::Earliest, Isolation::ReadUncommitted).await?;
        let translator = positions.translator(journal, &starts).await?;
        let at_destination = |failure: Failure| failure.within("the destination");
        self.delete_expired(&topics, &starts, &translator).await.map_err(at_destination)?;
        positions.commit(&self.destination, &translator).await.map_err(at_destination)?;
        let outcome = Outcome {
            groups: positions.group_count(),
            sql: sql(&positions, &translator),
            notes: notes(&positions, &outboxes),
        };
        self.copy_topics(journal, Phase::Finished).await?;
        self.copy_acls().await?;
        journal.finish(outcome).await.map_err(at_destination)
    }

    async fn source_offsets(&self, start: Start, isolation: Isolation) -> Result<Offsets, Failure> {
        offsets(&self.source, self.selected_topics().await?.iter(), start, isolation).await
    }

    /// An outbox needs no client to write, and whatever replaces it must find its slot where it has stopped.
    async fn paused_outboxes(&self) -> Result<Vec<String>, Failure> {
        let mut paused = Vec::new();
        for status in statuses(&self.source).await? {
            let name = status.name;
            match status.state {
                _ if status.is_held => {}
                State::Deleted | State::Unconfigured => {}
                State::Paused if status.is_slot_current => paused.push(name),
                State::Paused => {
                    return Err(Failure::new(format!(
                        "the slot of the outbox {name} is not at its position"
                    ))
                    .remedy("Resume the outbox, and pause it again once it is streaming."));
                }
                _ => {
                    return Err(Failure::new(format!("the outbox {name} may still write"))
                        .remedy(format!("Run `ottla outbox pause {name}`, and then --finish again.")));
                }
            }
        }
        Ok(paused)
    }

    /// `ends` and `stable` are the high watermarks and the last stable offsets before the last records were copied.
    async fn check_at_rest(&self, ends: &Offsets, stable: &Offsets) -> Result<(), Failure> {
        let now = self.source_offsets(Start::Latest, Isolation::ReadUncommitted).await?;
        let differing =
            |other: &Offsets| Vec::from_iter(now.keys().filter(|name| other.get(*name) != now.get(*name)));
        if let Some(names) = some_of(&differing(ends)) {
            return Err(Failure::new(format!("clients are still writing to {names}"))
                .remedy("Stop them, and run --finish again."));
        }
        some_of(&differing(stable)).map_or(Ok(()), |names| {
            Err(Failure::new(format!("transactions are open in {names}"))
                .remedy("Wait until they have ended; `ottla txn list` shows them."))
        })
    }

    async fn check_completeness(
        &self,
        journal: &Journal,
        topics: &[TopicPair],
        positions: &Positions,
    ) -> Result<(), Failure> {
        let late = Vec::from_iter(
            topics.iter().map(|pair| &pair.source.name).filter(|name| journal.topics()[*name].is_late),
        );
        let (problem, remedy) = if let Some(names) = some_of(&Vec::from_iter(&positions.active)) {
            (format!("these groups still have members: {names}"), "Stop them")
        } else if let Some(names) = some_of(&late) {
            let problem = format!(
                "the copy of {names} has lagged for longer than delete.retention.ms, so it may have deleted keys"
            );
            (problem, "Delete it in the destination, so that it is copied again")
        } else if !ottla_import::sees_all_groups(&self.source).await? {
            (
                "this client may not see all groups".to_owned(),
                "Grant it the Describe permission on the cluster",
            )
        } else {
            return Ok(());
        };
        Err(Failure::new(problem).remedy(format!("{remedy}, or accept this with --force.")))
    }

    /// Deletes the copies of the records that the source has deleted since.
    async fn delete_expired(
        &self,
        topics: &[TopicPair],
        starts: &Offsets,
        translator: &Translator<'_>,
    ) -> Result<(), Failure> {
        let mut cuts = BTreeMap::new();
        for pair in topics.iter().filter(|pair| pair.has_policy("delete")) {
            let name = &pair.source.name;
            for (partition, start) in starts.get(name).into_iter().flatten() {
                let start = translator.translate(name, *partition, *start);
                if start > 0 {
                    cuts.insert(TopicPartition::new(&pair.destination.name, *partition), start);
                }
            }
        }
        all_ok(delete_before(&self.destination, cuts).await)?;
        Ok(())
    }

    /// This comes last, because an ACL can take away the export's own rights. The destination keeps its other ACLs.
    async fn copy_acls(&self) -> Result<(), Failure> {
        if !self.copies_acls {
            return Ok(());
        }
        let mut created = Vec::from_iter(acls::describe(&self.source).await?.unwrap_or_default());
        created.sort_by_key(|acl| acl.permission != Permission::Deny);
        let created = AclPlan { created, deleted: Vec::new() }.create(&self.destination).await;
        created.map_err(|failure| {
            failure.within("the destination").remedy("To finish without the ACLs, add --no-acls.")
        })
    }
}

/// Outboxes that share a database report the same rows, which must move only once.
fn sql(positions: &Positions, translator: &Translator<'_>) -> String {
    let mut blocks = Vec::new();
    let mut text = String::new();
    for (name, rows) in &positions.in_databases {
        let moves =
            rows.iter().map(|row| (row.clone(), translator.translate(&row.topic, row.partition, row.offset)));
        let block = move_offsets(&Vec::from_iter(moves));
        if !blocks.contains(&block) {
            text += &format!("-- For the database of the outbox {name}.\n{block}");
            blocks.push(block);
        }
    }
    text
}

fn notes(positions: &Positions, outboxes: &[String]) -> Vec<String> {
    let mut notes = Vec::new();
    if !positions.in_databases.is_empty() {
        notes
            .push("run the printed SQL before any consumer starts, or the database skips records".to_owned());
    }
    if positions.has_share_groups() {
        notes.push("a share group gets the records after its start offset again, even those that it has acknowledged".to_owned());
    }
    notes.extend(
        outboxes
            .iter()
            .map(|name| format!("the outbox {name} stays paused; another relay can continue from its slot")),
    );
    notes.push("offsets that applications keep elsewhere, such as in checkpoints of Streams or Flink, are not valid there".to_owned());
    notes
        .push("users and quotas are not copied; `ottla export yaml` lists them for `ottla apply`".to_owned());
    notes
}

/// None if there is no name.
fn some_of(names: &[&String]) -> Option<String> {
    let shown = Vec::from_iter(names.iter().take(NAMES_SHOWN).map(|name| format!("{name:?}"))).join(", ");
    match names.len() {
        0 => None,
        1..=NAMES_SHOWN => Some(shown),
        count => Some(format!("{shown} and {} more", count - NAMES_SHOWN)),
    }
}
