//! The single writer: all state machines behind step, apply and deadline.

mod access_control;
mod changes;
mod early_acks;
mod fencing;
mod hidden_topics;
mod invariants;
mod outbox;
mod outbox_links;
mod retention;
mod rewinding;
mod shortage;
mod snapshot;

pub use fencing::FencedClients;
pub use snapshot::SnapshotPiece;

use crate::acls::Acls;
use crate::catalog::Catalog;
use crate::config::Settings;
use crate::delegation_tokens::DelegationTokens;
use crate::effect::{Effects, RecordPosition, TicketId};
use crate::groups::Groups;
use crate::import::{self, Import};
use crate::input::Input;
use crate::memory::{Baseline, StateBytes};
use crate::nodes::{Nodes, REWINDS_LEVEL};
use crate::offsets::Offsets;
use crate::outboxes::Outboxes;
use crate::partitions::{Partition, Partitions, TailPlan};
use crate::quotas::Quotas;
use crate::reach::Reach;
use crate::registry::Schemas;
use crate::rewinds::Rewinds;
use crate::transactions::{MarkerContext, TransactionCommand, Transactions};
use crate::users::Users;
use crate::{offsets, partitions, transactions};
use ottla_types::record::{LogRecord, RewindRecord};
use ottla_types::{DEBUG_CHECKS, Millis, NeededObjects};
use shortage::Shortage;

/// All state of a broker. There is one shard; the headers on disk have its number.
#[derive(Debug)]
pub struct Shard {
    pub(crate) catalog: Catalog,
    pub(crate) partitions: Partitions,
    pub(crate) transactions: Transactions,
    pub(crate) groups: Groups,
    pub(crate) offsets: Offsets,
    pub(crate) rewinds: Rewinds,
    pub(crate) outboxes: Outboxes,
    pub(crate) acls: Acls,
    pub(crate) users: Users,
    pub(crate) quotas: Quotas,
    pub(crate) delegation_tokens: DelegationTokens,
    pub(crate) import: Import,
    pub(crate) nodes: Nodes,
    pub(crate) registry: Schemas,
    pub(crate) reach: Reach,
    /// Wall time minus the monotonic time passed to steps. Volatile.
    wall_offset: Millis,
    /// When the wall clock was last corrected. Volatile.
    clock_stepped: Option<Millis>,
    /// Volatile.
    clock_grace: Option<ClockGrace>,
    /// Volatile.
    memory_baseline: Baseline,
    shortage: Shortage,
    /// The number of steps that rejected something for lack of memory. Volatile.
    memory_refusals: u64,
    /// The steps since the invariants of the state were last checked. Volatile.
    unchecked_steps: usize,
}

/// A change of the wall clock of at least this much counts as a correction, not as drift.
const CLOCK_STEP: Millis = Millis(60_000);

/// After the wall clock jumps forward, record age is measured by the old clock for a while, so that a mistaken jump can
/// be undone.
#[derive(Clone, Copy, Debug)]
struct ClockGrace {
    /// When the grace period ends, in monotonic time.
    end: Millis,
    wall_offset: Millis,
}

impl Shard {
    /// A shard without any state, under the given settings.
    pub fn new(settings: Settings) -> Shard {
        Shard {
            partitions: Partitions::default(),
            transactions: Transactions::new(&settings),
            groups: Groups::new(&settings),
            offsets: Offsets::default(),
            rewinds: Rewinds::default(),
            outboxes: Outboxes::default(),
            acls: Acls::default(),
            users: Users::default(),
            quotas: Quotas::default(),
            delegation_tokens: DelegationTokens::default(),
            import: Import::default(),
            nodes: Nodes::default(),
            registry: Schemas::default(),
            catalog: Catalog::new(settings),
            reach: Reach::ALL,
            wall_offset: Millis(0),
            clock_stepped: None,
            clock_grace: None,
            memory_baseline: Baseline::default(),
            shortage: Shortage::default(),
            memory_refusals: 0,
            unchecked_steps: 0,
        }
    }

    /// Sets the offset of wall time from the monotonic time passed to steps. Sessions, transactions and waits use
    /// monotonic time, so wall clock changes do not affect them. Record timestamps and retention use wall time. Returns
    /// how far the wall clock has jumped forward, if it has.
    pub fn set_wall_offset(&mut self, now: Millis, offset: Millis) -> Option<Millis> {
        let change = offset.since(self.wall_offset);
        if change >= CLOCK_STEP {
            let end = now.after(self.catalog.settings().retention_grace);
            self.clock_grace = Some(ClockGrace { end, wall_offset: self.retention_time(now).since(now) });
        }
        if change.0.saturating_abs() >= CLOCK_STEP.0 {
            // Postpone expiry, because the corrected clock can make recent state look old. Producers that wrote just
            // before the correction may still retry, and groups may still need their committed offsets.
            self.partitions.postpone_producers(now, self.catalog.settings().producer_id_expiration);
            self.offsets.postpone(now, self.catalog.settings().offsets_retention);
            self.clock_stepped = Some(now);
        }
        self.wall_offset = offset;
        (change >= CLOCK_STEP).then_some(change)
    }

    /// How long a deleted topic is kept; none without `ottla.history.ms`.
    pub fn undelete_window(&self) -> Option<Millis> {
        self.catalog.settings().history
    }

    /// Wall time at the time of a step.
    pub fn wall(&self, now: Millis) -> Millis {
        now.after(self.wall_offset)
    }

    /// The wall time by which retention and compaction judge the age of records.
    pub fn retention_time(&self, now: Millis) -> Millis {
        let grace = self.clock_grace.filter(|grace| now < grace.end);
        now.after(grace.map_or(self.wall_offset, |grace| grace.wall_offset.min(self.wall_offset)))
    }

    /// Handles an input. Only volatile state changes directly; durable changes are pushed to `out` as records.
    pub fn step(&mut self, now: Millis, input: Input, out: &mut Effects) {
        if DEBUG_CHECKS {
            self.check_state_if_due();
        }
        let used = self.state_bytes();
        let limit = self.catalog.settings().memory.state;
        out.room =
            self.memory_baseline.room(limit, &used, self.partitions.list_bytes, self.evictable_bytes());
        let first_effect = out.count();
        if self.transactions.uses_permits() {
            self.route_with_permits(now, input, out);
        } else {
            self.route(now, input, out);
        }
        self.memory_refusals += u64::from(out.room.has_refused);
        if DEBUG_CHECKS {
            self.check_decisions(out, first_effect);
        }
    }

    /// The estimated memory of the stored state.
    pub fn state_bytes(&self) -> StateBytes {
        StateBytes {
            topics: self.catalog.bytes(),
            partitions: self.partitions.bytes(),
            transactions: self.transactions.bytes(),
            groups: self.groups.bytes() - self.groups.share_bytes(),
            share_groups: self.groups.share_bytes(),
            offsets: self.offsets.bytes() + self.rewinds.bytes(),
            access: self.acls.bytes()
                + self.users.bytes()
                + self.quotas.bytes()
                + self.delegation_tokens.bytes(),
            schemas: self.registry.counts().bytes,
            outboxes: self.outboxes.bytes(),
        }
    }

    /// How many commands since the start were refused, wholly or in part, for lack of memory.
    pub fn memory_refusals(&self) -> u64 {
        self.memory_refusals
    }

    fn route(&mut self, now: Millis, input: Input, out: &mut Effects) {
        match input {
            Input::Tick => self.tick(now, out),
            Input::Durable(position) => {
                self.transactions.durable(position);
                self.partitions.durable(position, out);
            }
            Input::Attributed(author, input) => {
                let first = out.count();
                self.route(now, *input, out);
                self.note_changes(now, &author, first, out);
            }
            Input::Catalog(command) => {
                let hidden_at = self.undelete_window().map(|_| self.wall(now));
                self.catalog.step(now, hidden_at, command, out);
            }
            Input::Partitions(command) => {
                let wall = self.wall(now);
                let Shard { catalog, transactions, .. } = self;
                self.partitions.step(now, command, partitions::Others { catalog, transactions, wall }, out);
            }
            Input::Transactions(mut command) => {
                if let TransactionCommand::EndTxn(end, _) = &mut command {
                    self.respect_write_paths(end);
                }
                let offsets_partitions = self.catalog.settings().offsets_partitions;
                let next_offset = &|at| self.partitions.stored(at).map(Partition::next_offset);
                let markers = MarkerContext { next_offset, wall: self.wall(now) };
                let is_fenced = &self.rewinds.fence(&self.transactions);
                let others = transactions::Others { markers, offsets_partitions, is_fenced };
                self.transactions.step(now, command, others, out);
            }
            Input::Groups(command) => self.groups.step(now, self.wall(now), command, &self.catalog, out),
            Input::ShareGroups(command) => {
                self.groups.step_share(now, self.wall(now), command, &self.catalog, out)
            }
            Input::Offsets(command) => {
                self.note_memberless_offsets(&command);
                let wall = self.wall(now);
                let may_record = self.nodes.allows(REWINDS_LEVEL);
                let Shard { catalog, transactions, groups, rewinds, .. } = self;
                let others = offsets::Others { catalog, transactions, groups, wall };
                self.offsets.step(now, command, others, offsets::Rewinding { rewinds, may_record }, out);
            }
            Input::Rewinds(command) => self.step_rewinds(now, command, out),
            Input::Outboxes(command) => self.step_outbox(now, command, out),
            Input::Acls(command) => self.acls.step(command, out),
            Input::Users(command) => {
                // Remove the tokens first, so that no prefix of the log contains a token for a deleted user.
                self.delegation_tokens.remove_of_users(&self.users.deleted_by(&command), out);
                self.users.step(command, out);
            }
            Input::Import(command) => {
                let others = import::Others {
                    partitions: &self.partitions,
                    next_producer_id: self.transactions.first_unreserved_id(),
                    wall: self.wall(now),
                };
                self.import.step(command, others, out);
            }
            Input::Quotas(command) => self.quotas.step(command, out),
            Input::Nodes(command) => self.nodes.step(command, self.catalog.settings().node_id, out),
            Input::Registry(command) => self.registry.step(command, out),
            Input::DelegationTokens(command) => {
                let wall = self.wall(now);
                self.delegation_tokens.step(wall, command, self.catalog.settings(), out);
            }
        }
    }

    /// Applies a record that the log accepted, live or during replay. This is the only way that durable state changes,
    /// and it cannot fail.
    pub fn apply(&mut self, at: RecordPosition, record: &LogRecord) {
        self.transactions.count_for_witness(record);
        self.apply_row(at, record);
    }

    /// Applies a record of the log or a row of a snapshot.
    fn apply_row(&mut self, at: RecordPosition, record: &LogRecord) {
        match record {
            LogRecord::Catalog(record) => {
                self.catalog.apply(record, &self.reach);
                self.partitions.apply_catalog(record, &self.reach);
                self.groups.apply_catalog(record);
                self.offsets.apply_catalog(record);
            }
            LogRecord::Partitions(record) => self.partitions.apply(at, record),
            LogRecord::Transactions(record) => {
                self.partitions.apply_transaction(at.position, record);
                self.transactions.apply(at.position, record, &self.reach);
                self.offsets.apply_transaction(record);
                self.outboxes.apply_transaction(record);
            }
            LogRecord::Groups(record) => {
                self.groups.apply(record, &self.reach);
                self.offsets.apply_group(record);
                self.rewinds.apply_group(record);
            }
            LogRecord::Rewinds(record) => {
                self.groups.may_lack_groups |= matches!(record, RewindRecord::ProducersFenced(_));
                self.rewinds.apply(record, &self.reach);
            }
            LogRecord::Offsets(record) => {
                self.groups.apply_offsets(record, &self.reach);
                self.offsets.apply(at.position, record, &self.reach);
            }
            LogRecord::Outboxes(record) => self.outboxes.apply(record),
            LogRecord::ChangeNoted(_) => {}
            LogRecord::Acls(record) => self.acls.apply(record),
            LogRecord::Users(record) => self.users.apply(record),
            LogRecord::Import(record) => self.import.apply(record),
            LogRecord::Quotas(record) => self.quotas.apply(record),
            LogRecord::DelegationTokens(record) => self.delegation_tokens.apply(record),
            LogRecord::Nodes(record) => self.nodes.apply(record),
            LogRecord::Registry(record) => self.registry.apply(record, &self.reach),
            // It occurs as a row of a snapshot only.
            LogRecord::SnapshotReached(_) => {}
            LogRecord::TimeMarked(_) => {}
        }
    }

    /// Call this when the log has rejected a record from the last step and the host has dropped all later effects,
    /// including replies. Rolls back state that depended on those records, as a restart would. Returns the tickets of
    /// requests that will get no reply, which the host then drops.
    pub fn refused(&mut self) -> Vec<TicketId> {
        self.transactions.refused();
        self.groups.refused()
    }

    /// The earliest time at which [`Input::Tick`] has something to do.
    pub fn deadline(&self) -> Option<Millis> {
        [
            self.transactions.deadline(),
            Some(self.partitions.deadline(&self.catalog)),
            self.groups.deadline(),
            self.hidden_topics_deadline(),
            self.shortage_deadline(),
            self.offsets.deadline(&self.groups),
            self.rewinds.deadline(),
            self.delegation_tokens.deadline(),
        ]
        .into_iter()
        .flatten()
        .min()
    }

    /// The topics and the settings.
    pub fn catalog(&self) -> &Catalog {
        &self.catalog
    }

    /// The partitions: what readers may see of them.
    pub fn partitions(&self) -> &Partitions {
        &self.partitions
    }

    /// The transactional ids.
    pub fn transactions(&self) -> &Transactions {
        &self.transactions
    }

    /// The groups.
    pub fn groups(&self) -> &Groups {
        &self.groups
    }

    /// The committed and staged offsets of groups.
    pub fn offsets(&self) -> &Offsets {
        &self.offsets
    }

    /// The groups that are returning to their committed offsets, and the producers that can cause this.
    pub fn rewinds(&self) -> &Rewinds {
        &self.rewinds
    }

    /// How far each outbox has been relayed.
    pub fn outboxes(&self) -> &Outboxes {
        &self.outboxes
    }

    /// The ACLs.
    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    /// The users that authenticate with SCRAM.
    pub fn users(&self) -> &Users {
        &self.users
    }

    /// The client quotas.
    pub fn quotas(&self) -> &Quotas {
        &self.quotas
    }

    /// The delegation tokens.
    pub fn delegation_tokens(&self) -> &DelegationTokens {
        &self.delegation_tokens
    }

    /// The import that has filled the log, if one has.
    pub fn import(&self) -> &Import {
        &self.import
    }

    /// The nodes that share the log.
    pub fn nodes(&self) -> &Nodes {
        &self.nodes
    }

    /// The schema registry.
    pub fn registry(&self) -> &Schemas {
        &self.registry
    }

    /// The cluster id, once the log has one.
    pub fn cluster_id(&self) -> Option<&str> {
        self.catalog.cluster_id()
    }

    /// Looks at up to `partitions` more partitions for the plan, and stops early when it has found 4096 more batches.
    /// True if the plan is complete.
    pub fn plan_tail(&self, plan: &mut TailPlan, partitions: usize) -> bool {
        self.partitions.plan_tail(&self.catalog, plan, partitions)
    }

    /// The data objects that must not be deleted.
    pub fn needed_objects(&self) -> NeededObjects {
        self.nodes.needed_objects(self.partitions.objects().collect())
    }

    fn tick(&mut self, now: Millis, out: &mut Effects) {
        let next_offset = &|at| self.partitions.stored(at).map(Partition::next_offset);
        let wall = self.wall(now);
        self.transactions.tick(now, MarkerContext { next_offset, wall }, out);
        let imported = self.import.state().map(|import| partitions::ImportedRecords {
            switch: import.caught_up,
            first_unread: |at, log_start| {
                let positions = retention::group_positions(&self.offsets, &self.groups, at);
                positions.map(|(_, offset)| offset).filter(|offset| *offset >= log_start).min()
            },
        });
        let count = |topic| self.offsets.group_count_of(topic) + self.groups.share_group_count_of(topic);
        let retention_time = self.retention_time(now);
        let free_bytes = self.catalog.settings().memory.state.saturating_sub(self.state_bytes().total());
        self.partitions.evict_producers(now, retention_time, self.catalog.settings(), free_bytes, out);
        self.partitions.tick(
            now,
            retention_time,
            &self.catalog,
            partitions::Readers { count, imported },
            out,
        );
        self.evict_leftovers(now, out);
        self.groups.tick(now, wall, &self.catalog, out);
        self.offsets.tick(now, wall, &self.catalog, &self.groups, out);
        self.rewinds.tick(now, &self.groups, &self.catalog, out);
        self.expire_hidden_topic(now, out);
        self.delegation_tokens.tick(now, wall, self.catalog.settings(), out);
    }
}
