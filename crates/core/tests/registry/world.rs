//! A shard with its log, and commands in a few words.

use ottla_core::config::Settings;
use ottla_core::registry::{
    ConfigureSubject, DeleteVersions, DeleteVersionsReply, Deletion, NewVersion, Precondition,
    RegisterSchema, RegisterSchemaReply, Schemas, SettingsChange, VersionChoice,
};
use ottla_core::{Command, Effect, Effects, RecordPosition, Shard, Ticket, TicketId};
use ottla_types::record::{LogRecord, SchemaContent, SchemaDigest};
use ottla_types::registry::{Mode, SchemaReference};
use ottla_types::{LogPosition, Millis};

pub(crate) struct World {
    pub(crate) shard: Shard,
    pub(crate) log: Vec<(RecordPosition, LogRecord)>,
}

pub(crate) fn reference(subject: &str, version: i32) -> SchemaReference {
    SchemaReference { name: subject.to_owned(), subject: subject.to_owned(), version }
}

impl World {
    pub(crate) fn new() -> World {
        World { shard: Shard::new(Settings::default()), log: Vec::new() }
    }

    /// The state after a start from a snapshot.
    pub(crate) fn restored(&self) -> World {
        let mut other = World::new();
        self.shard.snapshot().iter().for_each(|row| other.shard.restore(row));
        other
    }

    pub(crate) fn schemas(&self) -> &Schemas {
        self.shard.registry()
    }

    pub(crate) fn submit<C: Command>(&mut self, command: C) -> C::Reply {
        let ticket = Ticket::new(TicketId(1));
        let mut effects = Effects::default();
        self.shard.step(Millis(0), command.into_input(ticket), &mut effects);
        let mut reply = None;
        for effect in effects.drain() {
            match effect {
                Effect::Append(record) => {
                    let position = LogPosition(self.log.len() as u64);
                    let at = RecordPosition { position, payload: position };
                    self.shard.apply(at, &record);
                    self.log.push((at, record));
                }
                Effect::Reply(one) => reply = ticket.open(one).ok(),
                Effect::Advanced(_) => {}
            }
        }
        reply.unwrap()
    }

    /// A version for the state as it is. Texts that begin with the same 16 bytes have the same digest.
    pub(crate) fn version(&self, subject: &str, text: &str, references: &[SchemaReference]) -> NewVersion {
        let mut digest = [0; 16];
        text.bytes().zip(&mut digest).for_each(|(byte, place)| *place = byte);
        let policy = self.schemas().policy(subject);
        let revision = Some(self.schemas().revision(subject));
        NewVersion {
            subject: subject.to_owned(),
            content: SchemaContent {
                text: text.into(),
                references: references.to_vec(),
                ..Default::default()
            },
            digest: SchemaDigest(digest),
            id: None,
            version: None,
            guid: None,
            precondition: Precondition { policy, revision, ..Precondition::default() },
        }
    }

    pub(crate) fn add(&mut self, new: NewVersion) -> RegisterSchemaReply {
        self.submit(RegisterSchema(Box::new(new)))
    }

    pub(crate) fn register(&mut self, subject: &str, text: &str) -> RegisterSchemaReply {
        self.add(self.version(subject, text, &[]))
    }

    pub(crate) fn delete(
        &mut self,
        subject: &str,
        number: Option<i32>,
        deletion: Deletion,
    ) -> DeleteVersionsReply {
        let version = number.map(VersionChoice::Number);
        self.submit(DeleteVersions { subject: subject.to_owned(), version, deletion })
    }

    pub(crate) fn set_mode(&mut self, scope: &str, mode: Mode) {
        let change = SettingsChange::SetMode { mode, force: true };
        self.submit(ConfigureSubject { scope: scope.to_owned(), change }).unwrap();
    }
}
