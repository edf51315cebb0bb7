//! A caller written against 2c01f6f that names every field of the public structs and every variant of the public enums.
//! The check is that it compiles: a new field or variant would break it. Never edit it to follow the code.
//!
//! `cargo xtask public-items` checks the same for all generated messages, and for types that were added later.

/// Takes each struct apart and builds it again, without `..`.
macro_rules! build {
    ($($($segment:ident)::+ { $($field:ident),+ $(,)? })+) => {
        $(const _: fn() = || {
            let _ = |$($segment)::+ { $($field),+ }| $($segment)::+ { $($field),+ };
        };)+
    };
}

/// Matches each enum without a wildcard arm.
macro_rules! match_all {
    ($($($segment:ident)::+ { $($variant:ident $(($($unnamed:tt)+))? $({ $($named:tt)+ })?),+ $(,)? })+) => {
        $(const _: fn() = || {
            use $($segment)::+ as Subject;
            let _ = |value| match value {
                $(Subject::$variant $(($($unnamed)+))? $({ $($named)+ })?)|+ => {}
            };
        };)+
    };
}

build! {
    ottla::Config {
        advertise, advertise_internal, archive, broker, bucket, bucket_endpoint, cores, durability,
        first_users, http, http_read_only, ignored, listen, listen_internal, log, metrics, providers,
        registry, sources, storage, trace, wal, wal_endpoint, zone,
    }
    ottla::LogConfig { audit_file, filter, is_json, stall_millis }
    ottla::NewUser { iterations, mechanism, name, password }
    ottla::UserView { mechanisms, name }
    ottla::tap::TlsOptions { cluster, listener }
    ottla_client::CommittedOffset { metadata, offset }
    ottla_client::ConsumedRecord { headers, key, offset, partition, timestamp, topic, value }
    ottla_client::GroupOffset { offset, partition, topic }
    ottla_client::GroupOptions { group_id, isolation, session_timeout, start, strategy, topics }
    ottla_client::Membership { generation, group_id, member_id }
    ottla_client::OffsetAndTimestamp { offset, timestamp }
    ottla_client::Options { client_id, patience, request_timeout, security, wait_for_broker }
    ottla_client::Partition { in_sync, leader, leader_epoch, replicas }
    ottla_client::ProducerOptions { compression, transaction_timeout, transactional_id }
    ottla_client::Record { headers, key, timestamp, value }
    ottla_client::RecordMetadata { offset, partition }
    ottla_client::SecurityError { property, why }
    ottla_client::Topic { id, internal, name, partitions }
    ottla_wire::Versions { max, min }
    ottla_wire::batch::BatchHeader {
        attributes, base_offset, base_sequence, base_timestamp, batch_length, crc, last_offset_delta,
        max_timestamp, partition_leader_epoch, producer_epoch, producer_id, record_count,
    }
    ottla_wire::batch::EndMarker { commit, coordinator_epoch, producer_epoch, producer_id }
    ottla_wire::batch::Header { key, value }
    ottla_wire::batch::NewRecord { headers, key, timestamp, value }
    ottla_wire::batch::Record { attributes, headers, key, offset_delta, timestamp_delta, value }
    ottla_wire::batch::RecordSummary { has_key, offset_delta, timestamp_delta }
    ottla_wire::explain::Fault { at, field, message, problem, source }
    ottla_wire::explain::FrameHeader { client_id, correlation_id, key, version }
    ottla_wire::explain::Node { about, at, depth, end, index, kind, name, note, region, size, source, value }
    ottla_wire::explain::Options { cap, max_nodes, nested, records, topics }
    ottla_wire::frame::RequestHeader { api_key, api_version, client_id, correlation_id, unknown_tags }
    ottla_wire::messages::AddOffsetsToTxnRequest {
        group_id, producer_epoch, producer_id, transactional_id, unknown_tags,
    }
    ottla_wire::messages::AddOffsetsToTxnResponse { error_code, throttle_time_ms, unknown_tags }
    ottla_wire::messages::TxnOffsetCommitRequest {
        generation_id_or_member_epoch, group_id, group_instance_id, member_id, producer_epoch, producer_id,
        topics, transactional_id, unknown_tags,
    }
    ottla_wire::messages::TxnOffsetCommitResponse { throttle_time_ms, topics, unknown_tags }
    ottla_wire::secrets::Secrets { fields, malformed, undecoded }
    ottla_wire::tables::ApiInfo {
        key, latest_version_unstable, listeners, name, request, request_flexible, request_versions,
        response, response_flexible, response_versions,
    }
    ottla_wire::tables::FieldTable {
        about, default, entity_type, flexible, ignorable, map_key, name, nullable, secret, tag, tagged, ty,
        versions,
    }
    ottla_wire::tables::MessageTable { about, api_key, flexible, kind, name, root, versions }
    ottla_wire::tables::StructTable { fields, name, versions }
}

match_all! {
    ottla::Durability { Disk, Os }
    ottla::Http { At(_), IfFree, Off }
    ottla::StartError {
        Bucket { source: _, url: _ }, Config(_), Data { place: _, source: _ }, Folder(_),
        Listen { address: _, source: _ }, System { source: _, what: _ },
    }
    ottla::Storage { Folder(_), Memory }
    ottla::tap::Event {
        ConnectionClosed { connection: _ },
        ConnectionOpened { broker: _, client: _, connection: _, local: _ }, Frame(_),
        Note { connection: _, text: _ }, PortOpened { broker: _, local: _ },
    }
    ottla::tap::TapError { Address(_), Listen { address: _, source: _ } }
    ottla_client::ClientError {
        ConnectionLost { peer: _, reason: _ }, Incompatible { peer: _, reason: _ },
        Kafka { about: _, api: _, code: _, message: _ }, Malformed { reason: _, what: _ }, Misuse(_),
        Timeout { after: _, last: _, what: _ }, Unreachable { reason: _ },
        Unsupported { api: _, ours: _, peer: _, theirs: _ },
    }
    ottla_client::Coordinator { Group, Transaction }
    ottla_client::Isolation { ReadCommitted, ReadUncommitted }
    ottla_client::Node { Any, Id(_) }
    ottla_client::Outage { End, Start(_, _) }
    ottla_client::Start { Earliest, Latest, Time(_) }
    ottla_client::Strategy { Range, RoundRobin }
    ottla_wire::DecodeProblem {
        LongString(_), MemoryLimit(_), NegativeLength(_), NotUtf8, Null, Short { left: _, needed: _ },
        TagOrder(_, _), TagSize { left: _, tag: _ }, TagVersion(_), TrailingBytes(_), UnknownApi(_),
        Value(_), Varint, Version { valid: _, version: _ },
    }
    ottla_wire::EncodeProblem {
        Absent(_), NoTags(_), Null(_), Tag(_), TooLong(_), Version { valid: _, version: _ },
    }
    ottla_wire::batch::BatchError {
        Codec(_), Control, Count(_), Crc { found: _, stated: _ }, LastOffsetDelta { count: _, delta: _ },
        Length(_), Magic(_), OffsetDelta { expected: _, found: _ },
        Record { offset: _, problem: _, record: _ }, Sequence(_), Short { left: _, needed: _ }, TooLarge(_),
        TrailingBytes(_), UnknownCodec(_),
    }
    ottla_wire::batch::ControlRecord { End { commit: _, coordinator_epoch: _ }, Other(_) }
    ottla_wire::codec::CodecError { Malformed { codec: _, problem: _ }, TooLarge { cap: _, codec: _ } }
    ottla_wire::codec::Compression { Gzip, Lz4, None, Snappy, Zstd }
    ottla_wire::explain::Kind { Blank, Field(_), Message(_), Version(_), Word(_) }
    ottla_wire::explain::Note { Crc, Cut, Marker, NotUtf8, NotZeroOrOne, Overlong, TagOrder, UnknownTag }
    ottla_wire::explain::Prefix { Compact, Int16, Int32, Marker, Rest, Varint }
    ottla_wire::explain::Problem {
        Api(_), Codec(_), Count { count: _, left: _ }, Crc { found: _, stated: _ }, Deep(_), LongText(_),
        Magic(_), Negative(_), Null, Short { left: _, needed: _ }, Size { found: _, stated: _ },
        TagOrder { before: _, tag: _ }, TagVersion { tag: _, version: _ }, TrailingBytes(_),
        Varint { most: _ }, Version { api: _, valid: _, version: _ },
    }
    ottla_wire::explain::Region { Body, Frame, Header, Record, RecordBatch, Tagged }
    ottla_wire::explain::Value {
        Api(_), Attributes(_), Bool(_), Bytes { length: _, prefix: _ }, Compressed { from: _, to: _ },
        Control(_), Count { prefix: _, written: _ }, Crc(_), Elements(_), Error(_), Float(_), Int(_), None,
        Null(_), Struct, Text { length: _, prefix: _ }, Timestamp(_), Uuid,
    }
    ottla_wire::tables::Default { Bool(_), Empty, Float(_), Int(_), Null, Text(_), Uuid(_) }
    ottla_wire::tables::Direction { Request, Response }
    ottla_wire::tables::MessageKind { CoordinatorKey, CoordinatorValue, Data, Header, Request, Response }
    ottla_wire::tables::Type {
        Array(_), Bool, Bytes, Float64, Int16, Int32, Int64, Int8, Records, String, Struct(_), Uint16,
        Uint32, Uuid,
    }
}

const _: fn() = || {
    let _ = |ottla_wire::ApiKey(value)| ottla_wire::ApiKey(value);
    let _ = |ottla_wire::At(first, second)| ottla_wire::At(first, second);
    let _ = |ottla_wire::ErrorCode(value)| ottla_wire::ErrorCode(value);
    let _ = |ottla_wire::Uuid(value)| ottla_wire::Uuid(value);
    let _ = |ottla_wire::codec::Level(value)| ottla_wire::codec::Level(value);
};
