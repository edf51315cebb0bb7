//! Each kind of state that clients can create, item by item. The example `scale` uses this too.

use bytes::Bytes;
use ottla_core::acls::CreateAcls;
use ottla_core::catalog::{
    AlterConfigs, ConfigChange, ConfigOp, ConfigTarget, CreateTopics, NewTopic, TopicError, TopicRef,
};
use ottla_core::config::Settings;
use ottla_core::delegation_tokens::CreateToken;
use ottla_core::groups::share::ShareHeartbeat;
use ottla_core::groups::{ConsumerHeartbeat, JoinGroup, MemberRef, StreamsHeartbeat, StreamsRequest};
use ottla_core::offsets::{CommitOffsets, NewOffset, StageOffsets, TopicOffsets};
use ottla_core::partitions::{Produce, ProduceBatch};
use ottla_core::quotas::{AlterQuotas, QuotaChange};
use ottla_core::registry::{ConfigureSubject, NewVersion, Precondition, RegisterSchema, SettingsChange};
use ottla_core::transactions::{EndTxn, InitProducerId, TransactionCheck};
use ottla_core::users::{AlterScram, ScramChange};
use ottla_core::{Command, Effect, Effects, Input, RecordPosition, Shard, Ticket, TicketId};
use ottla_types::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::record::{
    LogRecord, SchemaContent, SchemaDigest, ScramCredential, ScramMechanism, Subtopology, Topology,
};
use ottla_types::registry::{Mode, SchemaReference};
use ottla_types::{
    BatchSummary, LogPosition, Millis, Offset, ProducerEpoch, ProducerId, TimestampType, TopicId,
};

/// The topic that every node has, and its partitions.
pub(crate) const TOPIC: &str = "topic";
pub(crate) const PARTITIONS: i32 = 20;

/// A shard whose records are durable at once.
pub(crate) struct Node {
    pub(crate) shard: Shard,
    /// Its records, if they are kept.
    pub(crate) log: Option<Vec<LogRecord>>,
    pub(crate) now: Millis,
    position: u64,
}

impl Node {
    pub(crate) fn new(settings: &[(&str, &str)]) -> Node {
        let given = settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let shard = Shard::new(Settings::from_configs(&given).expect("the settings are valid"));
        Node { shard, log: None, now: Millis(1_700_000_000_000), position: 0 }
    }

    pub(crate) fn with_topic(mut self) -> Node {
        assert!(self.create_topic(TOPIC, PARTITIONS));
        self
    }

    pub(crate) fn apply(&mut self, record: &LogRecord) {
        self.position += 100;
        let position = LogPosition(self.position);
        self.shard.apply(RecordPosition { position, payload: position }, record);
    }

    /// The reply, unless the command waits for others.
    pub(crate) fn submit<C: Command>(&mut self, command: C) -> Option<C::Reply> {
        self.position += 1;
        let ticket = Ticket::new(TicketId(self.position));
        let mut effects = Effects::default();
        self.shard.step(self.now, command.into_input(ticket), &mut effects);
        let mut reply = None;
        for effect in effects.drain() {
            match effect {
                Effect::Append(record) => {
                    self.apply(&record);
                    self.log.as_mut().map(|log| log.push(record)).unwrap_or_default();
                }
                Effect::Reply(one) => reply = ticket.open(one).ok().or(reply),
                Effect::Advanced(_) => {}
            }
        }
        self.shard.step(self.now, Input::Durable(LogPosition(self.position + 1)), &mut effects);
        reply
    }

    pub(crate) fn ask<C: Command>(&mut self, command: C) -> C::Reply {
        self.submit(command).expect("this command does not wait")
    }

    pub(crate) fn create_topic(&mut self, name: &str, partitions: i32) -> bool {
        self.try_create_topic(name, partitions).is_ok()
    }

    pub(crate) fn try_create_topic(&mut self, name: &str, partitions: i32) -> Result<(), TopicError> {
        let topic = NewTopic {
            name: name.to_owned(),
            id: TopicId(u128::from(self.position + 1).to_be_bytes()),
            partitions,
            replication_factor: 1,
            assignments: Vec::new(),
            configs: Default::default(),
        };
        self.ask(CreateTopics { topics: vec![topic], validate_only: false }).remove(0).map(drop)
    }

    pub(crate) fn commit(&mut self, group_id: &str, topic: &str, partitions: i32, metadata: usize) -> bool {
        let topics = offsets(topic, partitions, metadata);
        let results = self.ask(CommitOffsets {
            knows_member_epochs: true,
            member: outsider(group_id),
            topics,
            retention: None,
        });
        results[0].iter().all(Result::is_ok)
    }

    /// Opens a transaction with a batch in each partition of a topic, and a staged offset for each in `group_id`.
    pub(crate) fn begin(&mut self, id: &str, topic: &str, partitions: i32, group_id: &str) -> Option<EndTxn> {
        let init =
            InitProducerId { transactional_id: Some(id.to_owned()), timeout: Millis(60_000), given: None };
        let (producer_id, producer_epoch) = self.ask(init).ok()?;
        let batches =
            (0..partitions).map(|partition| self.batch(topic, partition, producer_id, producer_epoch));
        let produce = Produce {
            is_internal: false,
            transactional_id: Some(id.to_owned()),
            check: TransactionCheck::Add,
            batches: batches.collect(),
        };
        self.ask(produce).into_iter().try_for_each(|result| result.map(drop)).ok()?;
        let stage = StageOffsets {
            transactional_id: id.to_owned(),
            producer_id,
            producer_epoch,
            verify_only: false,
            member: outsider(group_id),
            topics: offsets(topic, partitions, 0),
        };
        self.ask(stage).into_iter().flatten().try_for_each(|result| result).ok()?;
        Some(EndTxn {
            transactional_id: id.to_owned(),
            producer_id,
            producer_epoch,
            commit: true,
            bump: true,
            early_acks: None,
            connection: Default::default(),
        })
    }

    pub(crate) fn batch(
        &self,
        topic: &str,
        partition: i32,
        producer_id: ProducerId,
        epoch: ProducerEpoch,
    ) -> ProduceBatch {
        let summary = BatchSummary {
            size: 100,
            last_offset_delta: 0,
            record_count: 1,
            base_timestamp: self.now,
            max_timestamp: self.now,
            timestamp_type: TimestampType::CreateTime,
            producer_id,
            producer_epoch: epoch,
            base_sequence: 0,
            transactional: true,
            control: false,
        };
        ProduceBatch {
            topic: TopicRef::Name(topic.to_owned()),
            partition,
            keyless: false,
            earliest: self.now,
            stamped: false,
            summary,
            payload: Bytes::new(),
            address: None,
        }
    }

    /// A static member joins a classic group.
    pub(crate) fn join_classic(&mut self, group_id: &str, member_id: &str, metadata: usize) -> bool {
        let join = JoinGroup {
            group_id: group_id.to_owned(),
            member_id: String::new(),
            instance_id: Some(member_id.to_owned()),
            proposed_id: member_id.to_owned(),
            require_known_member: true,
            can_skip_assignment: true,
            client_id: "client".to_owned(),
            client_host: "/127.0.0.1".to_owned(),
            session_timeout: Millis(45_000),
            rebalance_timeout: Millis(300_000),
            protocol_type: "connect".to_owned(),
            protocols: vec![("range".to_owned(), vec![1; metadata].into())],
        };
        self.submit(join).is_none_or(|reply| reply.is_ok())
    }

    pub(crate) fn join_consumer(&mut self, group_id: &str, member_id: &str) -> bool {
        let join = ConsumerHeartbeat {
            group_id: group_id.to_owned(),
            member_id: member_id.to_owned(),
            rebalance_timeout: Some(Millis(300_000)),
            topics: Some(vec![TOPIC.to_owned()]),
            owned: Some(Default::default()),
            ..Default::default()
        };
        self.ask(join).is_ok()
    }

    pub(crate) fn join_share(&mut self, group_id: &str, topic: &str) -> bool {
        let join = ShareHeartbeat {
            group_id: group_id.to_owned(),
            member_id: "member".to_owned(),
            topics: Some(vec![topic.to_owned()]),
            ..Default::default()
        };
        self.ask(join).is_ok()
    }

    pub(crate) fn join_streams(&mut self, group_id: &str, member_id: &str) -> bool {
        let subtopologies = vec![Subtopology { sources: vec![TOPIC.to_owned()], ..Default::default() }];
        let join = StreamsRequest {
            group_id: group_id.to_owned(),
            member_id: member_id.to_owned(),
            topology: Some(Topology { epoch: 0, subtopologies }),
            process_id: Some(member_id.to_owned()),
            rebalance_timeout: Some(Millis(300_000)),
            owned: Some(Default::default()),
            ..Default::default()
        };
        self.ask(StreamsHeartbeat(Box::new(join))).is_ok()
    }

    /// Registers a text that refers to this many subjects.
    pub(crate) fn register(&mut self, subject: &str, text: &str, references: usize) -> bool {
        let reference = |number| SchemaReference { name: name(number), subject: name(number), version: 9 };
        let references = (0..references).map(reference).collect();
        let content = SchemaContent { text: text.into(), references, ..SchemaContent::default() };
        let mut digest = [0; 16];
        text.bytes().rev().zip(&mut digest).for_each(|(byte, place)| *place = byte);
        let new = NewVersion {
            subject: subject.to_owned(),
            content,
            digest: SchemaDigest(digest),
            id: None,
            version: None,
            guid: None,
            precondition: Precondition::default(),
        };
        self.ask(RegisterSchema(Box::new(new))).is_ok()
    }

    fn configure(&mut self, target: ConfigTarget, key: &str, value: &str) -> bool {
        let ops = vec![(key.to_owned(), ConfigOp::Set(value.to_owned()))];
        let changes = vec![ConfigChange { target, replace: false, ops }];
        self.ask(AlterConfigs { changes, validate_only: false })[0].is_ok()
    }
}

pub(crate) fn outsider(group_id: &str) -> MemberRef {
    MemberRef { group_id: group_id.to_owned(), generation: -1, member_id: String::new(), instance_id: None }
}

fn offsets(topic: &str, partitions: i32, metadata: usize) -> Vec<TopicOffsets> {
    let offset = |partition| NewOffset {
        partition,
        offset: Offset(1),
        leader_epoch: 0,
        metadata: "m".repeat(metadata),
    };
    vec![TopicOffsets {
        topic: TopicRef::Name(topic.to_owned()),
        offsets: (0..partitions).map(offset).collect(),
    }]
}

/// Adds an item with this name to a node; false if that is refused.
pub(crate) type Add = fn(&mut Node, &str) -> bool;

/// The kinds of state, each with its title.
pub(crate) const KINDS: &[(&str, Add)] = &[
    ("topics", |node, name| node.create_topic(name, 1)),
    ("topics with a transaction in each partition", |node, name| {
        node.create_topic(name, 4)
            && node.begin(name, name, 4, "group").is_some_and(|end| node.ask(end).is_ok())
    }),
    ("groups with one offset", |node, name| node.commit(name, TOPIC, 1, 0)),
    ("groups with offsets and metadata", |node, name| node.commit(name, TOPIC, 12, 1000)),
    ("offsets of one group", |node, name| node.create_topic(name, 1) && node.commit("group", name, 1, 0)),
    ("open transactions", |node, name| node.begin(name, TOPIC, 2, "group").is_some()),
    ("aborted transactions", |node, name| {
        node.begin(name, TOPIC, 2, "group")
            .is_some_and(|end| node.ask(EndTxn { commit: false, ..end }).is_ok())
    }),
    ("classic groups", |node, name| node.join_classic(name, name, 100)),
    ("members of one classic group", |node, name| node.join_classic("group", name, 2000)),
    ("consumer groups", |node, name| node.join_consumer(name, "member")),
    ("members of one consumer group", |node, name| node.join_consumer("group", name)),
    ("share groups", |node, name| node.join_share(name, TOPIC)),
    ("streams groups", |node, name| node.join_streams(name, "member")),
    ("members of one streams group", |node, name| node.join_streams("group", name)),
    ("configurations of groups", |node, name| {
        node.configure(ConfigTarget::Group(name.to_owned()), "share.auto.offset.reset", "earliest")
    }),
    ("subscriptions to metrics", |node, name| {
        node.configure(ConfigTarget::ClientMetrics(name.to_owned()), "metrics", "*")
    }),
    ("subjects", |node, name| node.register(name, name, 0)),
    ("subjects that share a schema", |node, name| node.register(name, "text", 0)),
    ("versions of one subject", |node, name| node.register("subject", name, 0)),
    ("schemas with references", |node, name| node.register("subject", name, 5)),
    ("contexts", |node, name| node.register(&format!(":.{name}:subject"), "text", 0)),
    ("modes of subjects", |node, name| {
        let change = SettingsChange::SetMode { mode: Mode::ReadOnly, force: false };
        node.ask(ConfigureSubject { scope: name.to_owned(), change }).is_ok()
    }),
    ("ACLs", |node, name| {
        let acl = Acl {
            resource_type: ResourceType::Topic,
            pattern_type: PatternType::Prefixed,
            resource_name: name.to_owned(),
            principal: format!("User:{name}"),
            host: "*".to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        };
        node.ask(CreateAcls { acls: vec![acl] })[0].is_ok()
    }),
    ("users", |node, name| {
        let credential = ScramCredential {
            user: name.to_owned(),
            mechanism: ScramMechanism::Sha512,
            salt: vec![1; 32].into(),
            iterations: 4096,
            stored_key: vec![2; 64].into(),
            server_key: vec![3; 64].into(),
        };
        node.ask(AlterScram { changes: vec![ScramChange::Store(credential)] })[0].is_ok()
    }),
    ("quotas", |node, name| {
        let entity = [("user".to_owned(), Some(name.to_owned()))].into();
        let limits = vec![("producer_byte_rate".to_owned(), Some(1000.0))];
        node.ask(AlterQuotas { changes: vec![QuotaChange { entity, limits }] }).is_ok()
    }),
    ("delegation tokens", |node, name| {
        let owner = format!("User:{name}");
        let renewers = vec![owner.clone()];
        let requester = owner.clone();
        node.ask(CreateToken { id: name.to_owned(), owner, requester, renewers, max_lifetime: Millis(-1) })
            .is_ok()
    }),
];

/// The name of an item, as long as a UUID.
pub(crate) fn name(number: usize) -> String {
    format!("item-{number:031}")
}
