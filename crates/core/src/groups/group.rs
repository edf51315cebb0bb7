//! A group of any kind. A group id belongs to one kind at a time.

use super::classic::ClassicGroup;
use super::consumer::ConsumerGroup;
use super::share::ShareGroup;
use super::streams::StreamsGroup;
use super::turn::Turn;
use super::view::GroupListing;
use crate::catalog::Catalog;
use ottla_types::Millis;
use ottla_types::record::LogRecord;

/// A group.
#[derive(Debug)]
pub(crate) enum Group {
    /// Its members elect a leader, which assigns the partitions.
    Classic(ClassicGroup),
    /// The broker assigns the partitions (KIP-848).
    Consumer(ConsumerGroup),
    /// Its members share the records of partitions (KIP-932).
    Share(ShareGroup),
    /// The broker assigns the tasks of a Kafka Streams application (KIP-1071).
    Streams(StreamsGroup),
}

/// From when the retention of a group's offsets counts (T-190, G-84).
#[derive(Clone, Copy, Debug)]
pub(crate) enum RetentionStart {
    Commit,
    /// The wall time at which a classic group lost its last member.
    EmptySince(Millis),
}

impl Group {
    /// No timer of the group is due before this.
    pub(super) fn next_timer(&self) -> Option<Millis> {
        match self {
            Group::Classic(group) => group.next,
            Group::Consumer(group) => group.timers.next(),
            Group::Share(group) => group.next_timer(),
            Group::Streams(group) => group.timers.next(),
        }
    }

    /// True if nothing would be lost by forgetting the group.
    pub(super) fn is_nothing(&self) -> bool {
        match self {
            Group::Classic(group) => group.is_nothing(),
            Group::Consumer(_) | Group::Share(_) | Group::Streams(_) => false,
        }
    }

    /// True if a step has changed it in expectation of a record that is not applied yet.
    pub(super) fn has_proposed(&self) -> bool {
        match self {
            Group::Classic(group) => !group.is_settled(),
            Group::Consumer(_) | Group::Share(_) | Group::Streams(_) => false,
        }
    }

    pub(super) fn is_stored(&self) -> bool {
        match self {
            Group::Classic(group) => group.stored.is_some(),
            Group::Consumer(_) | Group::Share(_) | Group::Streams(_) => true,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        match self {
            Group::Classic(group) => group.is_empty(),
            Group::Consumer(group) => group.is_empty(),
            Group::Share(group) => group.is_empty(),
            Group::Streams(group) => group.is_empty(),
        }
    }

    /// Memory that its members take, in bytes.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Group::Classic(group) => group.bytes(),
            Group::Consumer(group) => group.bytes(),
            Group::Share(group) => group.bytes(),
            Group::Streams(group) => group.bytes(),
        }
    }

    /// How many partitions or tasks the broker has assigned to a member.
    pub(super) fn target_len(&self, member_id: &str) -> usize {
        match self {
            Group::Classic(_) => 0,
            Group::Consumer(group) => group.target_len(member_id),
            Group::Share(group) => group.target_len(member_id),
            Group::Streams(group) => group.target_len(member_id),
        }
    }

    /// True if records have added or changed members whose timers have not started.
    pub(super) fn has_unarmed_timers(&self) -> bool {
        match self {
            Group::Classic(_) => false,
            Group::Consumer(group) => group.timers.has_unarmed(),
            Group::Share(group) => group.timers.has_unarmed(),
            Group::Streams(group) => group.timers.has_unarmed(),
        }
    }

    pub(super) fn start_timers(&mut self, now: Millis, catalog: &Catalog) {
        match self {
            Group::Classic(group) => group.start_sessions(now),
            Group::Consumer(group) => group.start_timers(now, catalog),
            Group::Share(group) => group.start_timers(now, catalog),
            Group::Streams(group) => group.start_timers(now, catalog),
        }
    }

    pub(super) fn expire(&mut self, turn: &mut Turn) {
        match self {
            Group::Classic(group) => group.expire(turn),
            Group::Consumer(group) => group.expire(turn),
            Group::Share(group) => group.expire(turn),
            Group::Streams(group) => group.expire(turn),
        }
    }

    pub(super) fn listing(&self) -> GroupListing<'_> {
        match self {
            Group::Classic(group) => group.listing(),
            Group::Consumer(group) => group.listing(),
            Group::Share(group) => group.listing(),
            Group::Streams(group) => group.listing(),
        }
    }

    pub(super) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        match self {
            Group::Classic(group) => rows.extend(group.stored.clone().map(LogRecord::from)),
            Group::Consumer(group) => rows.push(group.snapshot().into()),
            Group::Share(group) => group.snapshot(rows),
            Group::Streams(group) => rows.push(group.snapshot().into()),
        }
    }
}

/// What offsets need to know of a group.
impl Group {
    /// False for a share group, which has no committed offsets and never expires (G-84, G-85).
    pub(crate) fn has_offsets(&self) -> bool {
        !matches!(self, Group::Share(_))
    }

    /// True if it has no member and no client that joins it.
    pub(crate) fn is_idle(&self) -> bool {
        match self {
            Group::Classic(group) => group.is_idle(),
            Group::Consumer(_) | Group::Share(_) | Group::Streams(_) => self.is_empty(),
        }
    }

    /// True if it has members that are not consumers, so that their topics are unknown.
    pub(crate) fn has_other_protocol(&self) -> bool {
        match self {
            Group::Classic(group) => !group.is_empty() && !group.is_consumer(),
            Group::Consumer(_) | Group::Share(_) | Group::Streams(_) => false,
        }
    }

    pub(crate) fn is_subscribed(&self, topic: &str) -> bool {
        match self {
            Group::Classic(group) => group.is_subscribed(topic),
            Group::Consumer(group) => group.is_subscribed(topic),
            Group::Streams(group) => group.is_subscribed(topic),
            Group::Share(_) => false,
        }
    }

    /// None while no offset of the group may expire.
    pub(crate) fn retention_start(&self) -> Option<RetentionStart> {
        let Group::Classic(group) = self else { return self.has_offsets().then_some(RetentionStart::Commit) };
        let stored = group.stored.as_ref().filter(|_| group.is_settled())?;
        if !group.is_empty() {
            return (group.is_stable() && group.knows_subscription()).then_some(RetentionStart::Commit);
        }
        Some(if stored.protocol_type.is_some() {
            RetentionStart::EmptySince(stored.at)
        } else {
            RetentionStart::Commit
        })
    }
}
