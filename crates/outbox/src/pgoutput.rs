//! Decodes version 1 of `pgoutput`, in which the server sends whole transactions in commit order.
//!
//! PostgreSQL's manual describes the bytes under "Logical Replication Message Formats".

use crate::config::OutboxConfig;
use crate::database::Table;
use crate::event::{Event, InputOffset, Origin};
use crate::format::ColumnType;
use crate::mapping::{Column, RowMapping};
use ottla_types::record::{Lsn, OutboxPosition};
use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::sync::Arc;

/// The prefix of a heartbeat's logical message. Its content is the name of the slot.
pub const HEARTBEAT_PREFIX: &str = "ottla";
/// PostgreSQL counts time from the year 2000.
const EPOCH_MICROS: i64 = 946_684_800_000_000;

/// A message that PostgreSQL would not send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecodeError {
    /// Its first byte.
    pub tag: u8,
}

impl Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the server sent a malformed or unexpected pgoutput message of type {:?}",
            char::from(self.tag)
        )
    }
}

/// Decodes the messages of one replication connection.
#[derive(Debug)]
pub struct Decoder {
    config: Arc<OutboxConfig>,
    table: Table,
    /// None until the server has described the outbox table.
    mapping: Option<RowMapping>,
    /// The OID of the offsets table, and the indexes of [`InputOffset::COLUMNS`] in it.
    offsets: Option<(u32, [Option<usize>; 4])>,
    /// The base types of the domains in the next table that the server describes.
    domains: BTreeMap<u32, ColumnType>,
    is_in_transaction: bool,
}

impl Decoder {
    /// A decoder for a new connection.
    pub fn new(config: Arc<OutboxConfig>, table: Table) -> Decoder {
        Decoder {
            config,
            table,
            mapping: None,
            offsets: None,
            domains: BTreeMap::new(),
            is_in_transaction: false,
        }
    }

    /// Adds the event of a message, if it has one. With `is_truncated`, the connection has kept only its beginning.
    ///
    /// # Errors
    /// The message is malformed, or out of place.
    pub fn decode(
        &mut self,
        message: &[u8],
        is_truncated: bool,
        events: &mut Vec<Event>,
    ) -> Result<(), DecodeError> {
        let (&tag, rest) = message.split_first().ok_or(DecodeError { tag: 0 })?;
        self.decode_body(tag, &mut Input { rest, is_truncated }, events).ok_or(DecodeError { tag })
    }

    fn decode_body(&mut self, tag: u8, input: &mut Input<'_>, events: &mut Vec<Event>) -> Option<()> {
        match (tag, self.is_in_transaction) {
            (b'B', false) => {
                let commit_lsn = input.lsn()?;
                let commit_micros = input.time()?;
                events.push(Event::Begin(Origin { xid: input.number()?, commit_lsn, commit_micros }));
                self.is_in_transaction = true;
            }
            (b'C', true) => {
                let _flags = input.byte()?;
                let _start = input.lsn()?;
                let lsn = input.lsn()?;
                events.push(Event::Commit(OutboxPosition { lsn, commit_micros: Some(input.time()?) }));
                self.is_in_transaction = false;
            }
            (b'Y', true) => {
                let oid = input.number()?;
                let is_built_in = input.name()?.is_empty();
                let base_type = ColumnType::of_built_in(input.name()?).filter(|_| is_built_in);
                self.domains.extend(base_type.map(|kind| (oid, kind)));
            }
            (b'R', true) => self.relation(input)?,
            (b'I' | b'U', true) => self.change(tag == b'U', input, events)?,
            // Any role can emit messages, so a strange one is no error.
            (b'M', true) if self.is_heartbeat(input) == Some(true) => events.push(Event::Heartbeat),
            (b'M', _) | (b'O' | b'D' | b'T', true) => {}
            _ => return None,
        }
        Some(())
    }

    fn relation(&mut self, input: &mut Input<'_>) -> Option<()> {
        let oid = input.number()?;
        let name = [input.name()?, input.name()?];
        let _replica_identity = input.byte()?;
        let domains = std::mem::take(&mut self.domains);
        let mut columns = Vec::new();
        for _ in 0..input.count()? {
            let _flags = input.byte()?;
            let name = input.name()?.to_owned();
            let type_oid = input.number()?;
            let _type_modifier = input.number()?;
            let kind = domains.get(&type_oid).copied().unwrap_or(ColumnType::of_oid(type_oid));
            columns.push(Column { name, kind });
        }
        if oid == self.table.oid {
            self.mapping = Some(RowMapping::new(&self.config, &self.table, &columns));
        } else if name == ["ottla", "offsets"] {
            let index = |name| columns.iter().position(|column| column.name == name);
            self.offsets = Some((oid, InputOffset::COLUMNS.map(index)));
        }
        Some(())
    }

    fn change(&self, is_update: bool, input: &mut Input<'_>, events: &mut Vec<Event>) -> Option<()> {
        let oid = input.number()?;
        if oid == self.table.oid && is_update {
            events.push(Event::Update);
        } else if oid == self.table.oid {
            events.push(Event::Row(self.mapping.as_ref()?.row(&input.new_row()?, input.is_truncated)));
        } else if let Some((_, indexes)) = self.offsets.filter(|(known, _)| *known == oid) {
            let values = input.new_row()?;
            events.push(InputOffset::event(indexes.map(|index| *values.get(index?)?)));
        }
        Some(())
    }

    fn is_heartbeat(&self, input: &mut Input<'_>) -> Option<bool> {
        let _flags = input.byte()?;
        let _lsn = input.lsn()?;
        Some(input.name()? == HEARTBEAT_PREFIX && input.text()? == self.config.slot)
    }
}

struct Input<'a> {
    rest: &'a [u8],
    is_truncated: bool,
}

impl<'a> Input<'a> {
    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.rest.split_off(..N)?.try_into().ok()
    }

    fn byte(&mut self) -> Option<u8> {
        self.array().map(u8::from_be_bytes)
    }

    fn count(&mut self) -> Option<u16> {
        self.array().map(u16::from_be_bytes)
    }

    fn number(&mut self) -> Option<u32> {
        self.array().map(u32::from_be_bytes)
    }

    fn lsn(&mut self) -> Option<Lsn> {
        self.array().map(u64::from_be_bytes).map(Lsn)
    }

    fn time(&mut self) -> Option<i64> {
        i64::from_be_bytes(self.array()?).checked_add(EPOCH_MICROS)
    }

    fn name(&mut self) -> Option<&'a str> {
        let length = self.rest.iter().position(|byte| *byte == 0)?;
        str::from_utf8(&self.rest.split_off(..=length)?[..length]).ok()
    }

    fn text(&mut self) -> Option<&'a str> {
        let length = self.number()? as usize;
        str::from_utf8(self.rest.split_off(..length)?).ok()
    }

    /// Skips the old row, which an update may have first.
    fn new_row(&mut self) -> Option<Vec<Option<&'a str>>> {
        let mut kind = self.byte()?;
        if matches!(kind, b'K' | b'O') {
            self.values()?;
            kind = self.byte()?;
        }
        self.values().filter(|_| kind == b'N')
    }

    fn values(&mut self) -> Option<Vec<Option<&'a str>>> {
        let count = usize::from(self.count()?);
        let mut values = Vec::with_capacity(count.min(self.rest.len()));
        let value = |_| match self.byte()? {
            b't' => self.text().map(Some),
            // Only an update leaves a value unchanged.
            b'n' | b'u' => Some(None),
            _ => None,
        };
        values.extend((0..count).map_while(value));
        (values.len() == count || self.is_truncated).then_some(values)
    }
}
