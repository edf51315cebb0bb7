//! How to fix each mistake, in the terms of the client's library.

use crate::finding::{Client, Code};
use ottla_text::shell_word;
use ottla_types::library::Library;

/// Picks a library's name for a setting, given its names in Java, franz-go, Sarama, Python and KafkaJS.
fn setting(library: Library, [java, franz_go, sarama, python, kafka_js]: [&'static str; 5]) -> &'static str {
    match library {
        Library::Java | Library::Librdkafka | Library::Other => java,
        Library::FranzGo => franz_go,
        Library::Sarama => sarama,
        Library::KafkaPython | Library::Aiokafka => python,
        Library::KafkaJs => kafka_js,
    }
}

fn transactional_id(library: Library) -> &'static str {
    let names = [
        "transactional.id",
        "kgo.TransactionalID",
        "Producer.Transaction.ID",
        "transactional_id",
        "transactionalId",
    ];
    setting(library, names)
}

pub(crate) fn fix(code: Code, client: Option<&Client>) -> String {
    let library = client.map_or(Library::Other, |client| {
        Library::named_in(client.library.as_ref().unwrap_or(&client.client_id))
    });
    match code {
        Code::AutoCommit => auto_commit(library),
        Code::OffsetOffByOne => format!(
            "{} No change is needed if the application holds that record back, as for an open window.",
            next_offset(library)
        ),
        Code::OffsetBeyondEnd => format!("{} Then reset the group to its true position.", next_offset(library)),
        Code::UncommittedPartition => {
            "Send an offset for every partition in the batch, and not only for that of its last record. No change \
             is needed if those records were fetched but not yet processed."
                .to_owned()
        }
        Code::DuplicateProcessing | Code::UnfencedOffsets => fence_former_owner(library),
        Code::SharedTransactionalId | Code::TransactionalIdPerTransaction
            if matches!(library, Library::Aiokafka | Library::KafkaJs | Library::Other) =>
        {
            fence_former_owner(library)
        }
        Code::NoRewind => no_rewind(library),
        Code::RefusedCommit => {
            "If the group's lag keeps growing, restart the application, which then continues from the committed \
             offsets. If it has no group, or uses assign(), check that it has repeated the failed transaction."
                .to_owned()
        }
        Code::PoisonRecord => {
            "Look for the error in the consumer's log. If the consumer commits several records at once, the cause may \
             be a later record; committing after each one narrows it down."
                .to_owned()
        }
        Code::OutboxStopped => {
            "Follow the advice in the evidence. `ottla outbox describe` shows the current state."
                .to_owned()
        }
        Code::OutboxRecovered => {
            "If there was no failover, check max_slot_wal_keep_size, and what drops slots or changes the publication."
                .to_owned()
        }
        Code::OutboxRowsDeleted => {
            "Let only Ottla delete the rows. Once the outbox has no lag, run `ottla outbox resume NAME --from \
             table` to turn automatic recovery back on."
                .to_owned()
        }
        Code::OutboxUnlimitedWal => {
            "Set max_slot_wal_keep_size in PostgreSQL. An outbox that deletes its rows recovers when its slot \
             exceeds that limit."
                .to_owned()
        }
        Code::OutboxIgnoredChange => {
            "Only insert into the outbox table. Keep only the offsets of existing partitions and consumer groups in \
             ottla.offsets, and let an outbox read those groups and topics."
                .to_owned()
        }
        Code::OutboxCleanupFails => "Remove what prevents the deletion, such as a foreign key or a trigger. The relay keeps trying.".to_owned(),
        Code::OutboxUnpublishedRows => "To publish them, run `ottla outbox resume NAME --from table`. Otherwise delete them.".to_owned(),
        Code::OutboxUnprotected => "Follow the advice in the evidence.".to_owned(),
        Code::OutboxStaleSlot => "Drop the slot on that server with pg_drop_replication_slot.".to_owned(),
        Code::OutboxInputWithheld => "Follow the advice in the evidence. The topic is served again as soon as the positions match.".to_owned(),
        Code::ReadUncommitted => {
            let setting = setting(library, [
                "isolation.level=read_committed",
                "kgo.FetchIsolationLevel(kgo.ReadCommitted())",
                "Consumer.IsolationLevel = sarama.ReadCommitted",
                "isolation_level=\"read_committed\"",
                "readUncommitted: false",
            ]);
            format!("Set {setting} on the consumer, unless it is meant to see aborted records.")
        }
        Code::SharedTransactionalId => format!(
            "Give each running producer its own {}, for example by including the instance name.",
            transactional_id(library)
        ),
        Code::TransactionalIdPerTransaction => format!(
            "Reuse one producer for all of an instance's transactions, with a {} that stays the same across \
             restarts.",
            transactional_id(library)
        ),
        Code::SlowTransactionSteps => slow_steps(library),
        Code::TransactionTimeout => {
            let setting = setting(library, [
                "transaction.timeout.ms",
                "kgo.TransactionTimeout",
                "Producer.Transaction.Timeout",
                "transaction_timeout_ms",
                "transactionTimeout",
            ]);
            format!("Process fewer records per transaction, or raise {setting} on the producer.")
        }
    }
}

/// The sentence with the command that skips the record at an offset.
pub(crate) fn skip(group: &str, topic: &str, partition: i32, offset: i64) -> String {
    // A finding has no control characters, and a command with an escaped name would address another group.
    let group = if group.contains(char::is_control) { "GROUP".to_owned() } else { shell_word(group) };
    format!(
        " To skip exactly this record, stop the consumers and run `ottla group skip --topic={} \
         --partition={partition} --offset={offset} -- {group}`.",
        shell_word(topic)
    )
}

fn fence_former_owner(library: Library) -> String {
    let id_per_partition = format!(
        "one {} per input partition, such as GROUP-TOPIC-PARTITION. When a partition is assigned, start its \
         producer first, and then seek to the committed offset.",
        transactional_id(library)
    );
    match library {
        Library::Java => {
            "Subscribe to the input, and pass consumer.groupMetadata() to sendOffsetsToTransaction."
                .to_owned()
        }
        Library::Librdkafka => {
            "Subscribe to the input, and pass consumer_group_metadata() to send_offsets_to_transaction."
                .to_owned()
        }
        Library::FranzGo => {
            "Use a GroupTransactSession, which sends its member id with the offsets.".to_owned()
        }
        Library::Aiokafka | Library::KafkaJs => {
            format!("This library sends no member id with offsets, so use {id_per_partition}")
        }
        Library::Sarama | Library::KafkaPython | Library::Other => format!(
            "Give each instance one producer with a stable id of its own, and send the consumer's group metadata \
             with the offsets. If the library cannot send that, use {id_per_partition}"
        ),
    }
}

fn slow_steps(library: Library) -> String {
    match library {
        Library::Java | Library::Librdkafka | Library::FranzGo => {
            "Add this id to the broker's ottla.transactions.early.ack.pattern, so that its steps don't wait for the \
             log. If several nodes crash together, a commit can then fail, and the application must rewind."
        }
        Library::Sarama | Library::KafkaPython | Library::Aiokafka | Library::KafkaJs | Library::Other => {
            "Process more records per transaction, or give the cluster a WAL."
        }
    }
    .to_owned()
}

fn auto_commit(library: Library) -> String {
    let setting = setting(
        library,
        [
            "enable.auto.commit=false",
            "kgo.DisableAutoCommit()",
            "Consumer.Offsets.AutoCommit.Enable = false",
            "enable_auto_commit=False",
            "autoCommit: false",
        ],
    );
    let method = match library {
        Library::Java => "sendOffsetsToTransaction",
        Library::Librdkafka | Library::KafkaPython | Library::Aiokafka => "send_offsets_to_transaction",
        Library::KafkaJs => "transaction.sendOffsets",
        Library::FranzGo => "GroupTransactSession.End",
        Library::Sarama => "AddMessageToTxn",
        Library::Other => "the producer's transaction",
    };
    format!(
        "Set {setting} on the consumer, remove its own commit calls, and commit offsets only through {method}."
    )
}

fn next_offset(library: Library) -> String {
    let source = match library {
        Library::Java => "record.offset() + 1, or ConsumerRecords.nextOffsets()",
        Library::Librdkafka => "the message's offset + 1, or the consumer's position()",
        Library::KafkaJs => "(BigInt(message.offset) + 1n).toString(), because offsets are strings",
        Library::Other => "the last record's offset + 1, added as numbers and not as strings",
        Library::FranzGo | Library::Sarama | Library::KafkaPython | Library::Aiokafka => {
            "the last record's offset + 1"
        }
    };
    format!("Commit the offset of the next record to read: {source}.")
}

fn no_rewind(library: Library) -> String {
    let action = match library {
        Library::Java => {
            "After abortTransaction(), seek() each partition to its first record in the aborted batch"
        }
        Library::Librdkafka | Library::KafkaPython | Library::Aiokafka => {
            "After abort_transaction(), seek() each partition to its first record in the aborted batch"
        }
        Library::FranzGo => "Use a GroupTransactSession, which rewinds after an abort",
        Library::Sarama => {
            "After AbortTxn(), end the consumer group session so that it restarts at the committed offsets"
        }
        Library::KafkaJs | Library::Other => {
            "After an abort, seek() each partition to its first record in the aborted batch"
        }
    };
    format!("{action}. No change is needed if the application retried those records from memory.")
}
