//! How to fix each mistake, in the terms of the client's library.

use crate::finding::Code;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Library {
    Java,
    /// With all its bindings.
    Librdkafka,
    FranzGo,
    Sarama,
    /// kafka-python and aiokafka.
    Python,
    Other,
}

impl Library {
    /// `software` is the name and the version that the client has sent in ApiVersions.
    fn of(software: &str) -> Library {
        let names = [
            ("apache-kafka-java", Library::Java),
            ("rdkafka", Library::Librdkafka),
            ("confluent-kafka", Library::Librdkafka),
            ("kgo", Library::FranzGo),
            ("sarama", Library::Sarama),
            ("kafka-python", Library::Python),
            ("aiokafka", Library::Python),
        ];
        names.iter().find(|(name, _)| software.contains(name)).map_or(Library::Other, |(_, library)| *library)
    }

    /// The library's spelling of a setting, from those of Java, franz-go, Sarama and Python.
    fn setting(self, [java, franz_go, sarama, python]: [&'static str; 4]) -> &'static str {
        match self {
            Library::Java | Library::Librdkafka | Library::Other => java,
            Library::FranzGo => franz_go,
            Library::Sarama => sarama,
            Library::Python => python,
        }
    }

    fn transactional_id(self) -> &'static str {
        self.setting([
            "transactional.id",
            "kgo.TransactionalID",
            "Producer.Transaction.ID",
            "transactional_id",
        ])
    }
}

pub(crate) fn fix(code: Code, software: Option<&str>) -> String {
    let library = Library::of(software.unwrap_or_default());
    match code {
        Code::AutoCommit => auto_commit(library),
        Code::OffsetOffByOne => off_by_one(library),
        Code::NoRewind => no_rewind(library),
        Code::ReadUncommitted => {
            let setting = library.setting([
                "isolation.level=read_committed",
                "kgo.FetchIsolationLevel(kgo.ReadCommitted())",
                "Consumer.IsolationLevel = sarama.ReadCommitted",
                "isolation_level=\"read_committed\"",
            ]);
            format!("Set {setting} on the consumer, unless it is meant to see aborted records.")
        }
        Code::SharedTransactionalId => format!(
            "Give each running producer its own {}, for example by including the instance name.",
            library.transactional_id()
        ),
        Code::TransactionalIdPerTransaction => format!(
            "Reuse one producer for all of an instance's transactions, with a {} that stays the same across \
             restarts.",
            library.transactional_id()
        ),
        Code::SlowTransactionSteps => slow_steps(library),
        Code::TransactionTimeout => {
            let setting = library.setting([
                "transaction.timeout.ms",
                "kgo.TransactionTimeout",
                "Producer.Transaction.Timeout",
                "transaction_timeout_ms",
            ]);
            format!("Process fewer records per transaction, or raise {setting} on the producer.")
        }
    }
}

fn slow_steps(library: Library) -> String {
    match library {
        Library::Java | Library::Librdkafka | Library::FranzGo => {
            "Add this id to the broker's ottla.transactions.early.ack.pattern, so that its steps don't wait. A crash \
             of the leader then aborts its current transaction."
        }
        Library::Sarama | Library::Python | Library::Other => {
            "Process more records per transaction, or give the cluster a WAL."
        }
    }
    .to_owned()
}

fn auto_commit(library: Library) -> String {
    let setting = library.setting([
        "enable.auto.commit=false",
        "kgo.DisableAutoCommit()",
        "Consumer.Offsets.AutoCommit.Enable = false",
        "enable_auto_commit=False",
    ]);
    let method = match library {
        Library::Java => "sendOffsetsToTransaction",
        Library::Librdkafka | Library::Python => "send_offsets_to_transaction",
        Library::FranzGo => "GroupTransactSession.End",
        Library::Sarama => "AddMessageToTxn",
        Library::Other => "the producer's transaction",
    };
    format!(
        "Set {setting} on the consumer, remove its own commit calls, and commit offsets only through {method}."
    )
}

fn off_by_one(library: Library) -> String {
    let source = match library {
        Library::Java => "record.offset() + 1, or ConsumerRecords.nextOffsets()",
        Library::Librdkafka => "the message's offset + 1, or the consumer's position()",
        Library::FranzGo | Library::Sarama | Library::Python | Library::Other => {
            "the last record's offset + 1"
        }
    };
    format!("Commit the offset of the next record to read: {source}.")
}

fn no_rewind(library: Library) -> String {
    let action = match library {
        Library::Java => "After abortTransaction(), seek() each assigned partition to its committed() offset",
        Library::Librdkafka | Library::Python => {
            "After abort_transaction(), seek() each assigned partition to its committed() offset"
        }
        Library::FranzGo => "Use a GroupTransactSession, which rewinds after an abort",
        Library::Sarama => {
            "After AbortTxn(), end the consumer group session so that it restarts at the committed offsets"
        }
        Library::Other => "After an abort, seek each assigned partition to its committed offset",
    };
    format!("{action}. No change is needed if the application retried those records from memory.")
}
