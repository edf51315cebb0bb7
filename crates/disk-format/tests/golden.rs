//! Stored bytes, compared with those of every version so far: `golden/v0.txt` has a line for each thing that is stored,
//! name and hex. A line is never changed; a new version adds lines.

use bytes::Bytes;
use ottla_disk_format::record::{self, KINDS, decode, encode};
use ottla_disk_format::run::{BatchHead, DirectoryWriter, RunFooter, RunId, RunRow};
use ottla_disk_format::segment_index::{Hole, HoleList, SegmentId};
use ottla_disk_format::snapshot::{
    ChunkReader, ChunkStep, ChunkWriter, SNAPSHOT_FORMAT, SNAPSHOT_HEADER, SnapshotHeader,
};
use ottla_disk_format::{BLOCK, GROUP_HEADER, Geometry, GroupHeader, Identity, SegmentHeader, seal_group};
use ottla_types::acl::{Acl, Operation, PatternType, Permission, ResourceType};
use ottla_types::record::*;
use ottla_types::registry::{Compatibility, Mode, SchemaGuid, SchemaId, SchemaReference, SchemaType};
use ottla_types::{
    BatchSummary, LogPosition, Millis, Offset, ProducerEpoch, ProducerId, TimestampType, TopicId,
    TopicPartition,
};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::sync::Arc;

const GOLDEN: &str = include_str!("golden/v0.txt");
/// Lines of formats that are read and no longer written.
const OLD: [&str; 1] = ["snapshot"];

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn unhex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).filter_map(|at| u8::from_str_radix(&text[at..at + 2], 16).ok()).collect()
}

fn golden() -> BTreeMap<&'static str, &'static str> {
    GOLDEN.lines().filter_map(|line| line.split_once(' ')).collect()
}

fn partition(number: i32) -> TopicPartition {
    TopicPartition { topic: TopicId([0x11; 16]), partition: number }
}

fn configs() -> Vec<(String, String)> {
    vec![("cleanup.policy".to_owned(), "delete".to_owned())]
}

fn marker() -> Marker {
    Marker {
        commit: true,
        producer_id: ProducerId(1001),
        producer_epoch: ProducerEpoch(7),
        coordinator_epoch: 3,
        at: Millis(1_700_000_000_000),
    }
}

fn state() -> TransactionState {
    TransactionState {
        transactional_id: "pipeline-1".to_owned(),
        producer_id: ProducerId(1002),
        previous_producer_id: ProducerId(1001),
        epoch: ProducerEpoch(8),
        last_epoch: ProducerEpoch(7),
        timeout: Millis(60_000),
        status: TransactionStatus::CompleteCommit,
        started: Millis(1_700_000_000_001),
        updated: Millis(1_700_000_000_002),
    }
}

fn committed() -> CommittedOffset {
    CommittedOffset { offset: Offset(42), leader_epoch: 5, metadata: "note".to_owned(), at: Millis(9) }
}

fn batch() -> BatchAppended {
    BatchAppended {
        partition: partition(2),
        base_offset: Offset(300),
        leader_epoch: 4,
        at: Millis(1_700_000_000_003),
        summary: BatchSummary {
            size: 70,
            last_offset_delta: 2,
            record_count: 3,
            base_timestamp: Millis(10),
            max_timestamp: Millis(12),
            timestamp_type: TimestampType::LogAppendTime,
            producer_id: ProducerId(1001),
            producer_epoch: ProducerEpoch(7),
            base_sequence: 5,
            transactional: true,
            control: false,
        },
        payload: Bytes::from(vec![0xb0; 70]),
    }
}

fn catalog() -> Vec<LogRecord> {
    let id = TopicId([0x11; 16]);
    vec![
        LogRecord::Catalog(CatalogRecord::ClusterCreated(ClusterCreated {
            cluster_id: "AAAAAAAAAAAAAAAAAAAAAA".to_owned(),
        })),
        LogRecord::Catalog(CatalogRecord::TopicCreated(TopicCreated {
            id,
            name: "orders".to_owned(),
            partitions: 3,
            configs: configs(),
            at: Millis(8),
        })),
        LogRecord::Catalog(CatalogRecord::TopicDeleted(TopicDeleted { id, at: Millis(9) })),
        LogRecord::Catalog(CatalogRecord::PartitionsAdded(PartitionsAdded { id, partitions: 6 })),
        LogRecord::Catalog(CatalogRecord::TopicConfigured(TopicConfigured { id, configs: configs() })),
        LogRecord::Catalog(CatalogRecord::BrokerConfigured(BrokerConfigured { configs: configs() })),
        LogRecord::Transactions(TransactionRecord::ProducerIdsReserved(ProducerIdsReserved {
            next: ProducerId(2000),
        })),
    ]
}

fn deletions() -> Vec<LogRecord> {
    let id = TopicId([0x11; 16]);
    let [principal, host, action, subject, detail] =
        ["User:a", "::1", "topic deleted", "orders", "d"].map(str::to_owned);
    vec![
        LogRecord::ChangeNoted(ChangeNoted { at: Millis(9), principal, host, action, subject, detail }),
        TopicHidden { id, at: Millis(9) }.into(),
        TopicUndeleted { id, name: "orders".to_owned() }.into(),
    ]
}

fn hidden_topic_row() -> LogRecord {
    let id = TopicId([0x11; 16]);
    let topic = TopicCreated { id, name: "orders".to_owned(), partitions: 3, configs: vec![], at: Millis(8) };
    HiddenTopicRestored { topic, deleted: Millis(9) }.into()
}

fn partitions() -> Vec<LogRecord> {
    vec![
        LogRecord::Partitions(PartitionRecord::BatchAppended(batch())),
        LogRecord::Partitions(PartitionRecord::MarkerAppended(MarkerAppended {
            partition: partition(1),
            marker: marker(),
            offset: Offset(7),
        })),
        LogRecord::Partitions(PartitionRecord::LogStartMoved(LogStartMoved {
            partition: partition(1),
            log_start: Offset(100),
        })),
        LogRecord::Partitions(PartitionRecord::ProducersExpired(ProducersExpired {
            partition: partition(1),
            producers: vec![ProducerId(1), ProducerId(2)],
        })),
        LogRecord::Partitions(PartitionRecord::PartsInstalled(PartsInstalled {
            partition: partition(1),
            from: Offset(100),
            to: Offset(299),
            parts: vec![part()],
        })),
    ]
}

fn part() -> RunPart {
    RunPart {
        run: 3,
        base_offset: Offset(100),
        last_offset: Offset(299),
        bytes: 5000,
        max_timestamp: Millis(1_700_000_000_000),
        appended: Millis(1_700_000_000_001),
        data: 4096,
        directory: 0x3000,
        pages: 1,
        clean: true,
        horizon: Millis::NONE,
    }
}

fn transactions() -> Vec<LogRecord> {
    vec![
        LogRecord::Transactions(TransactionRecord::TransactionUpdated(TransactionUpdated {
            state: state(),
            partitions: vec![partition(0), partition(1)],
            offset_partitions: vec![17],
        })),
        LogRecord::Transactions(TransactionRecord::TransactionExtended(TransactionExtended {
            transactional_id: "pipeline-1".to_owned(),
            partitions: vec![partition(2)],
            offset_partitions: vec![],
            at: Millis(11),
        })),
        LogRecord::Transactions(TransactionRecord::TransactionEnded(TransactionEnded {
            state: state(),
            marker: marker(),
            partitions: vec![(partition(0), Offset(8)), (partition(1), Offset(9))],
        })),
        LogRecord::Transactions(TransactionRecord::TransactionForgotten(TransactionForgotten {
            transactional_id: "pipeline-1".to_owned(),
        })),
    ]
}

fn groups() -> Vec<LogRecord> {
    let member = ClassicMember {
        member_id: "member".to_owned(),
        instance_id: Some("static-1".to_owned()),
        client_id: "client".to_owned(),
        client_host: "/127.0.0.1".to_owned(),
        rebalance_timeout: Millis(30_000),
        session_timeout: Millis(10_000),
        protocols: vec![("range".to_owned(), Bytes::from_static(&[1, 2]))],
        assignment: Bytes::from_static(&[3]),
    };
    vec![
        LogRecord::Groups(GroupRecord::ClassicUpdated(ClassicGroupUpdated {
            group_id: "readers".to_owned(),
            generation: 4,
            protocol_type: Some("consumer".to_owned()),
            protocol: Some("range".to_owned()),
            leader: None,
            members: vec![member],
            at: Millis(13),
        })),
        LogRecord::Groups(GroupRecord::Deleted(GroupDeleted { group_id: "readers".to_owned() })),
        consumer_group().into(),
        share_group().into(),
        deliveries().into(),
        streams_group().into(),
    ]
}

fn offsets() -> Vec<LogRecord> {
    let group_id = || "readers".to_owned();
    vec![
        LogRecord::Offsets(OffsetRecord::OffsetsCommitted(OffsetsCommitted {
            group_id: group_id(),
            offsets: vec![(partition(0), committed())],
        })),
        LogRecord::Offsets(OffsetRecord::OffsetsStaged(OffsetsStaged {
            group_id: group_id(),
            producer_id: ProducerId(1001),
            producer_epoch: ProducerEpoch(7),
            offsets: vec![(partition(0), committed())],
        })),
        LogRecord::Offsets(OffsetRecord::OffsetsDeleted(OffsetsDeleted {
            group_id: group_id(),
            partitions: vec![partition(0)],
        })),
        OffsetsRetained { group_id: group_id(), retention: Millis(9), partitions: vec![partition(0)] }.into(),
    ]
}

fn rows() -> Vec<LogRecord> {
    let stored = |place| StoredBatch {
        base_offset: Offset(5),
        last_offset: Offset(7),
        max_timestamp: Millis(14),
        appended: Millis(15),
        place,
    };
    let producer = ProducerState {
        producer_id: ProducerId(1001),
        epoch: ProducerEpoch(7),
        coordinator_epoch: 3,
        last_append: Millis(16),
        last_timestamp: Millis(17),
        transaction_start: Some(Offset(5)),
        batches: vec![ProducerBatch {
            first_sequence: 5,
            last_sequence: 7,
            first_offset: Offset(5),
            last_offset: Offset(7),
            timestamp: Millis(14),
        }],
    };
    let aborted = AbortedTransaction {
        producer_id: ProducerId(1001),
        first_offset: Offset(1),
        marker_offset: Offset(4),
    };
    let placed = || vec![(partition(0), committed(), LogPosition(0x1000_0040))];
    vec![
        LogRecord::Partitions(PartitionRecord::PartitionRestored(PartitionRestored {
            partition: partition(0),
            log_start: Offset(1),
            next_offset: Offset(9),
        })),
        LogRecord::Partitions(PartitionRecord::BatchesRestored(BatchesRestored {
            partition: partition(0),
            batches: vec![
                stored(BatchPlace::Log { position: LogPosition(0x1000_0080), size: 70 }),
                stored(BatchPlace::Marker(marker())),
            ],
        })),
        LogRecord::Partitions(PartitionRecord::ProducerRestored(ProducerRestored {
            partition: partition(0),
            state: producer,
        })),
        LogRecord::Partitions(PartitionRecord::AbortedRestored(AbortedRestored {
            partition: partition(0),
            aborted: vec![aborted],
        })),
        LogRecord::Offsets(OffsetRecord::OffsetsRestored(OffsetsRestored {
            group_id: "readers".to_owned(),
            offsets: placed(),
        })),
        LogRecord::Offsets(OffsetRecord::StagedRestored(StagedRestored {
            group_id: "readers".to_owned(),
            producer_id: ProducerId(1001),
            offsets: placed(),
        })),
        LogRecord::Partitions(PartitionRecord::PartsRestored(PartsRestored {
            partition: partition(0),
            parts: vec![part()],
        })),
        LogRecord::SnapshotReached(SnapshotReached { unit: SnapshotUnit::Partition(partition(4)) }),
    ]
}

fn access() -> Vec<LogRecord> {
    let acl = Acl {
        resource_type: ResourceType::Topic,
        pattern_type: PatternType::Prefixed,
        resource_name: "orders".to_owned(),
        principal: "User:alice".to_owned(),
        host: "10.0.0.0/8".to_owned(),
        operation: Operation::Write,
        permission: Permission::Allow,
    };
    let denied = Acl { permission: Permission::Deny, host: "*".to_owned(), ..acl.clone() };
    let credential = ScramCredential {
        user: "alice".to_owned(),
        mechanism: ScramMechanism::Sha512,
        salt: Bytes::from_static(&[1, 2, 3]),
        iterations: 8192,
        stored_key: Bytes::from_static(&[4; 8]),
        server_key: Bytes::from_static(&[5; 8]),
    };
    let removed = vec![("bob".to_owned(), ScramMechanism::Sha256)];
    vec![
        AclsChanged { removed: vec![denied], added: vec![acl] }.into(),
        ScramChanged { removed, stored: vec![credential] }.into(),
        QuotasChanged {
            entity: vec![("client-id".to_owned(), None), ("user".to_owned(), Some("alice".to_owned()))],
            limits: vec![("producer_byte_rate".to_owned(), 1024.5f64.to_bits())],
        }
        .into(),
        DelegationToken {
            id: "dG9rZW4".to_owned(),
            owner: "User:alice".to_owned(),
            requester: "User:admin".to_owned(),
            renewers: vec!["User:bob".to_owned()],
            issued: Millis(1_700_000_000_000),
            expires: Millis(1_700_086_400_000),
            latest: Millis(1_700_604_800_000),
        }
        .into(),
        DelegationTokensRemoved { ids: vec!["dG9rZW4".to_owned()] }.into(),
        ClientMetricsConfigured {
            name: "all".to_owned(),
            configs: vec![("metrics".to_owned(), "*".to_owned())],
        }
        .into(),
        GroupConfigured { group_id: "g".to_owned(), configs: vec![("k".to_owned(), "v".to_owned())] }.into(),
    ]
}

fn nodes() -> Vec<LogRecord> {
    let address = |port| NodeAddress { host: "a".to_owned(), port };
    let zone = Some("z".to_owned());
    let listeners = vec![("SSL".to_owned(), address(9092))];
    vec![Node { id: 2, is_live: true, zone, listeners, internal: Some(address(9093)) }.into()]
}

fn consumer_group() -> ConsumerGroupUpdated {
    let text = str::to_owned;
    let classic =
        ClassicProtocols { session_timeout: Millis(6), protocols: vec![(text("range"), Bytes::from("s"))] };
    let member = ConsumerMember {
        member_id: text("m"),
        instance_id: Some(text("i")),
        rack_id: Some(text("r")),
        client_id: text("c"),
        client_host: text("h"),
        rebalance_timeout: Millis(5),
        topics: vec![text("t")],
        regex: text("u.*"),
        assignor: None,
        classic: Some(classic),
    };
    let assignment = MemberAssignment {
        epoch: 8,
        previous_epoch: 7,
        assigned: vec![(partition(1), 6)],
        revoking: vec![(partition(2), 5)],
    };
    ConsumerGroupUpdated {
        group_id: text("g"),
        epochs: GroupEpochs { group_epoch: 10, assignment_epoch: 9, assigned_at: Millis(3), topics_hash: 4 },
        removed: vec![text("old")],
        members: vec![member],
        assignments: vec![(text("m"), assignment)],
        targets: vec![(text("m"), vec![partition(1)])],
        regexes: vec![(text("u.*"), vec![text("u")])],
    }
}

fn share_group() -> ShareGroupUpdated {
    let ConsumerGroupUpdated { group_id, epochs, removed, mut members, targets, .. } = consumer_group();
    let ConsumerMember { member_id, rack_id, client_id, client_host, topics, .. } = members.remove(0);
    let members = vec![ShareMember {
        member_id,
        rack_id,
        client_id,
        client_host,
        topics,
        epoch: 8,
        previous_epoch: 7,
        assigned: vec![partition(2)],
    }];
    ShareGroupUpdated {
        group_id,
        epochs,
        removed,
        members,
        targets,
        initialized: vec![(partition(3), Offset(6))],
        deleted: vec![TopicId([5; 16])],
    }
}

fn deliveries() -> DeliveriesUpdated {
    let ranges = RecordState::ALL
        .map(|state| DeliveryRange {
            first: Offset(3),
            last: Offset(4),
            delivery: Delivery { state, count: 7 },
        })
        .into();
    DeliveriesUpdated {
        group_id: "g".to_owned(),
        partitions: vec![PartitionDeliveries { partition: partition(1), start: Offset(2), ranges }],
    }
}

fn streams_group() -> StreamsGroupUpdated {
    let text = str::to_owned;
    let ConsumerGroupUpdated { group_id, epochs, removed, mut members, .. } = consumer_group();
    let ConsumerMember { member_id, instance_id, rack_id, client_id, client_host, rebalance_timeout, .. } =
        members.remove(0);
    let endpoint = Some((text("e"), 8080));
    let tags = vec![(text("k"), text("v"))];
    let internal = |name| {
        vec![InternalTopic { name: text(name), partitions: 2, replication_factor: 3, configs: tags.clone() }]
    };
    let subtopology = Subtopology {
        id: text("0"),
        sources: vec![text("t")],
        repartition_sources: internal("r"),
        repartition_sinks: vec![text("s")],
        changelogs: internal("c"),
        copartitioned: vec![vec![text("r"), text("t")]],
    };
    let member = StreamsMember {
        member_id,
        instance_id,
        rack_id,
        client_id,
        client_host,
        rebalance_timeout,
        topology_epoch: 1,
        process_id: text("p"),
        endpoint,
        tags,
    };
    let task = |is_standby| Task { is_standby, subtopology: 2, partition: 3 };
    let assignment = TaskAssignment {
        epoch: 8,
        previous_epoch: 7,
        assigned: vec![(task(false), 6)],
        revoking: vec![(task(true), 5)],
    };
    let topology = Some(Box::new(Topology { epoch: 4, subtopologies: vec![subtopology] }));
    let members = vec![(member, assignment)];
    let targets = vec![(text("m"), vec![task(false)])];
    StreamsGroupUpdated {
        group_id,
        topology,
        epochs,
        is_ready: true,
        endpoints_epoch: 11,
        removed,
        members,
        targets,
    }
}

/// The kinds that say where batches stay, and those of level 2.
fn placements() -> Vec<LogRecord> {
    let address = ottla_types::ObjectAddress::from_bits((0x1_0002 << 23) + 32);
    vec![
        BatchesAdopted { partition: partition(1), end: Offset(100), segment_bytes: 128 << 20 }.into(),
        BatchReferenced { batch: BatchAppended { payload: Bytes::new(), ..batch() }, address }.into(),
        ImportUpdated {
            stage: ImportStage::Closing,
            topics: Some("t.*".to_owned()),
            caught_up: Millis(7),
            late_topics: vec!["t".to_owned()],
        }
        .into(),
        LevelRaised { level: 2 }.into(),
        ObjectsReserved { next: 0x2_0000 }.into(),
        SettingsAccepted {
            versions: vec![SharedSettings { version: 1, values: vec![("k".to_owned(), "v".to_owned())] }],
        }
        .into(),
    ]
}

fn outboxes() -> Vec<LogRecord> {
    let state = Box::new(OutboxState {
        source: OutboxSource { system_id: 1, database: 2, table: 3, id_column: 4 },
        timeline: 5,
        publication: "p".to_owned(),
        phase: OutboxPhase::Streaming,
        position: OutboxPosition { lsn: Lsn(6), commit_micros: Some(7) },
        horizon: Lsn(8),
        table: TableContent::LosesRows,
        first_id_list: 9,
        recoveries: 10,
    });
    let update = OutboxUpdated { name: "o".to_owned(), state, ids: Bytes::from_static(b"\x01\x01\x00a") };
    let link = ottla_types::record::OutboxLink {
        outbox: "o".to_owned(),
        topic_id: TopicId([1; 16]),
        is_stale: true,
        recovered_ends: vec![Offset(12)],
    };
    let link = Some(Box::new(link));
    vec![
        update.clone().into(),
        OutboxStaged { producer_id: ProducerId(11), update }.into(),
        ottla_types::record::OutboxLinkChanged { topic: "t".to_owned(), group_id: "g".to_owned(), link }
            .into(),
        ottla_types::record::OutboxPaused { name: "o".to_owned(), is_paused: true }.into(),
    ]
}

fn schema() -> Arc<StoredSchema> {
    let content = SchemaContent {
        schema_type: SchemaType::Json,
        text: "{}".into(),
        references: vec![SchemaReference { name: "n".to_owned(), subject: "r".to_owned(), version: 3 }],
        metadata: Some("m".to_owned()),
        rule_set: None,
    };
    let guid = SchemaGuid([1; 16]);
    let digest = SchemaDigest([2; 16]);
    Arc::new(StoredSchema { context: ".".to_owned(), id: SchemaId(7), guid, digest, content })
}

fn registry() -> Vec<LogRecord> {
    let subject = || "s".to_owned();
    let id = SchemaId(7);
    let settings = SubjectSettings {
        compatibility: Some(Compatibility::Full),
        normalize: Some(true),
        alias: Some("a".to_owned()),
        mode: Some(Mode::Import),
    };
    let contract = Contract {
        compatibility_group: Some("g".to_owned()),
        default_metadata: Some("d".to_owned()),
        override_metadata: None,
        default_rule_set: None,
        override_rule_set: Some("o".to_owned()),
        validate_fields: Some(true),
    };
    vec![
        VersionRegistered { subject: subject(), version: 2, id, is_deleted: false, schema: Some(schema()) }
            .into(),
        VersionsDeleted { subject: subject(), first: 1, last: 2 }.into(),
        VersionsRemoved { subject: subject(), versions: vec![1, 2], ids: vec![id] }.into(),
        SubjectConfigured { scope: subject(), settings }.into(),
        ContractConfigured { scope: subject(), contract: Arc::new(contract) }.into(),
    ]
}

fn registry_rows() -> Vec<LogRecord> {
    let context = ContextRestored { context: ".c".to_owned(), max_id: SchemaId(9) };
    vec![SchemaRestored { schema: schema() }.into(), context.into()]
}

fn records() -> Vec<LogRecord> {
    let entries = [
        catalog(),
        access(),
        nodes(),
        partitions(),
        placements(),
        transactions(),
        vec![LogRecord::TimeMarked(TimeMarked { at: Millis(9) })],
        vec![PermitChanged { transactional_id: "pipeline-1".to_owned(), permit: Permit::AllSteps }.into()],
        vec![witness_changed()],
        deletions(),
        rewinds(),
        groups(),
        offsets(),
        outboxes(),
    ];
    let settings = vec![("k".to_owned(), "v".to_owned())];
    let declared = vec![ottla_types::record::OutboxDeclared { name: "o".to_owned(), settings }.into()];
    [entries.concat(), registry(), declared, rows(), registry_rows(), vec![hidden_topic_row()]].concat()
}

fn rewinds() -> Vec<LogRecord> {
    use ottla_types::record::{ProducersFenced, ProducersLinked, RewindChanged};
    vec![
        ProducersFenced { below: ProducerId(7) }.into(),
        ProducersLinked { group_id: "g".to_owned(), family: "pipeline-#".to_owned() }.into(),
        RewindChanged { group_id: "g".to_owned(), awaited_members: Some(3) }.into(),
    ]
}

fn witness_changed() -> LogRecord {
    let address = NodeAddress { host: "node2".to_owned(), port: 9093 };
    WitnessChanged { witness: Some(Witness { node_id: 2, address, term: 7, records: 3 }) }.into()
}

fn entry_of(sample: &LogRecord) -> Vec<u8> {
    let mut entry = Vec::new();
    let payload = encode(sample, &mut entry);
    let at = entry.len();
    entry.extend(payload);
    if let LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) = sample {
        record::patch_batch(batch, &mut entry[at..]);
    }
    entry
}

fn identity() -> Option<Identity> {
    Some(Identity { log_id: 0x0123_4567_89ab_cdef, shard: 0, geometry: Geometry::new(128 << 20).ok()? })
}

/// The entries of the sample of a snapshot, with their positions.
const SNAPSHOT_ENTRIES: [(u64, &[u8]); 2] = [(4096, &[1, 2, 3]), (5000, &[4, 5])];

fn snapshot_header(format: u16) -> SnapshotHeader {
    SnapshotHeader { format, log_id: 0x0123_4567_89ab_cdef, shard: 0, position: 4096 }
}

/// Every stored format, by name.
fn samples() -> Vec<(String, Vec<u8>)> {
    let mut samples = Vec::new();
    for sample in records() {
        let entry = entry_of(&sample);
        let kind = KINDS.iter().find(|(tag, _)| *tag == entry[0]).map_or("", |(_, name)| name);
        samples.push((kind.to_owned(), entry));
    }
    if let Some(identity) = identity() {
        samples.push(("identity".to_owned(), identity.encode().to_vec()));
        let mut block = vec![0; BLOCK as usize];
        SegmentHeader::of(&identity, 5, 2).encode(&mut block);
        samples.push(("segment".to_owned(), block[..48].to_vec()));
    }
    let header = GroupHeader {
        log_id: 0x0123_4567_89ab_cdef,
        shard: 0,
        epoch: 2,
        sequence: 77,
        position: (5 * (128 << 20)) + 4096,
        durable: 5 * (128 << 20),
        payload: 9,
        entries: 2,
        previous: 0xcafe_f00d,
    };
    let mut group = vec![0; GROUP_HEADER];
    group.extend([1, 0, 0, 0, 0xaa, 0, 0, 0, 0]);
    seal_group(&header, &mut group);
    samples.push(("group".to_owned(), group));
    let mut snapshot = snapshot_header(SNAPSHOT_FORMAT).encode().to_vec();
    let mut chunks = ChunkWriter::new(4096);
    for (position, entry) in SNAPSHOT_ENTRIES {
        snapshot.extend(chunks.advance(position).unwrap_or_default());
        snapshot.extend(chunks.push(entry).unwrap_or_default());
    }
    snapshot.extend(chunks.finish());
    samples.push(("snapshot-1".to_owned(), snapshot));
    samples.extend(run());
    samples.extend(adopted_segment());
    samples
}

fn adopted_segment() -> [(String, Vec<u8>); 2] {
    let id = SegmentId { log_id: 0x0123_4567_89ab_cdef, segment: 5 };
    let start = LogPosition(0x2800_1100);
    let entry = |offset, place| StoredBatch {
        base_offset: Offset(offset),
        last_offset: Offset(offset),
        max_timestamp: Millis(1_700_000_000_000),
        appended: Millis(1_700_000_000_001),
        place,
    };
    let part = vec![
        entry(7, BatchPlace::Log { position: start, size: 0x4000 }),
        entry(8, BatchPlace::Marker(marker())),
    ];
    let dead = 0x2800_6000..0x2800_6100;
    let hole = Hole { start: dead.start, end: dead.end, released: Some(LogPosition(0x3000_0000)) };
    [
        ("segment-index".to_owned(), id.encode_index(&[(start, part)].into(), &[dead])),
        ("segment-holes".to_owned(), id.encode_holes(&HoleList { is_punched: true, holes: vec![hole] })),
    ]
}

/// A batch with the fields that runs read.
fn run_batch(base: i64, time: i64) -> Vec<u8> {
    let mut batch = vec![0; 70];
    batch[..8].copy_from_slice(&base.to_be_bytes());
    batch[8..12].copy_from_slice(&58i32.to_be_bytes());
    batch[16] = 2;
    batch[26] = 1;
    batch[35..43].copy_from_slice(&time.to_be_bytes());
    batch
}

/// The pieces of a run, header and footer without the zeros that fill their blocks.
fn run() -> Vec<(String, Vec<u8>)> {
    let id = RunId { log_id: 0x0123_4567_89ab_cdef, shard: 0, run: 3 };
    let mut directory = DirectoryWriter::default();
    for (number, base) in [300, 302, 310].into_iter().enumerate() {
        let batch = run_batch(base, 1_700_000_000_000 - base);
        if let Ok(head) = BatchHead::read(&batch) {
            directory.push(4096 + 70 * number as u64, &head, &batch);
        }
    }
    let (directory, pages) = directory.finish(&id, 4306, true);
    let part = RunPart { bytes: 210, data: 4096, directory: 4306, pages, ..part() };
    let mut table = Vec::new();
    RunRow { partition: partition(2), part }.encode(&mut table);
    let footer = RunFooter::of(4306 + directory.len() as u64, &table);
    vec![
        ("run-header".to_owned(), id.header()[..64].to_vec()),
        ("run-directory".to_owned(), directory),
        ("run-table".to_owned(), table),
        ("run-footer".to_owned(), id.footer(&footer)[..64].to_vec()),
    ]
}

#[test]
fn everything_is_written_as_ever() {
    let golden = golden();
    for (name, bytes) in samples() {
        let expected = golden.get(name.as_str()).copied().unwrap_or("missing");
        assert_eq!(hex(&bytes), expected, "{name}: the line should read\n{name} {}", hex(&bytes));
    }
    let old = golden.keys().filter(|name| OLD.contains(name)).count();
    assert_eq!((golden.len() - old, old), (samples().len(), OLD.len()));
}

/// Reads the line of a snapshot: its header, and the entries with their positions.
#[expect(clippy::unwrap_used, reason = "a line that cannot be read fails the test")]
fn read_snapshot(line: &str) -> (SnapshotHeader, Vec<(u64, Vec<u8>)>) {
    let bytes = unhex(golden()[line]);
    let header = SnapshotHeader::check(bytes.first_chunk().unwrap(), &identity().unwrap()).unwrap();
    let mut reader = ChunkReader::new(&header);
    let mut rest = &bytes[SNAPSHOT_HEADER..];
    let mut found = Vec::new();
    while let ChunkStep::Payload(len) = reader.step(&rest[..reader.header_len()]).unwrap() {
        let (chunk, after) = rest.split_at(reader.header_len() + len);
        let entries = reader.entries(chunk).unwrap();
        found.extend(entries.into_iter().map(|entry| (reader.position(), entry.to_vec())));
        rest = after;
    }
    assert_eq!(rest.len(), reader.header_len());
    (header, found)
}

#[test]
fn snapshots_of_every_format_are_read_as_ever() {
    let entries = SNAPSHOT_ENTRIES.map(|(position, entry)| (position, entry.to_vec()));
    assert_eq!(read_snapshot("snapshot-1"), (snapshot_header(1), entries.to_vec()));
    assert_eq!(read_snapshot("snapshot"), (snapshot_header(0), entries[..1].to_vec()));
}

#[test]
fn every_kind_of_record_has_a_line_and_is_read_as_ever() {
    let golden = golden();
    for ((tag, name), sample) in KINDS.iter().zip(records()) {
        let bytes = unhex(golden[name]);
        assert_eq!(bytes[0], *tag);
        let bare = match sample {
            LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) => {
                LogRecord::Partitions(PartitionRecord::BatchAppended(BatchAppended {
                    payload: Bytes::new(),
                    ..batch
                }))
            }
            other => other,
        };
        assert_eq!(decode(&bytes).unwrap().record, bare, "{name}");
    }
    assert_eq!(KINDS.len(), records().len());
}

#[test]
fn a_permit_with_a_tag_is_written_and_read_as_ever() {
    let record = PermitChanged { transactional_id: "p".to_owned(), permit: Permit::InDoubt(7) }.into();
    let bytes = unhex("25000100000070040700000000000000");
    assert_eq!(entry_of(&record), bytes);
    assert_eq!(decode(&bytes).unwrap().record, record);
}
