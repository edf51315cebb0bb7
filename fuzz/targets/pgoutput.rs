//! A byte of options, and then messages of `pgoutput`, each after a byte with its length.

#![no_main]

use libfuzzer_sys::fuzz_target;
use ottla_outbox::{Backlog, Decoder, Event, OutboxConfig, Row, Table, id_list};
use ottla_types::record::{Lsn, OutboxPosition};
use std::sync::Arc;

fuzz_target!(|data: &[u8]| {
    id_list::unpack(data).for_each(drop);
    let Some((&options, mut rest)) = data.split_first() else { return };
    let mut decoder = Decoder::new(config(options), Table::default());
    let mut events = Vec::new();
    while let Some(message) = rest.split_off_first().and_then(|length| rest.split_off(..usize::from(*length)))
    {
        if decoder.decode(message, options >= 128, &mut events).is_err() {
            break;
        }
    }
    let mut backlog = Backlog::of_slot(400, Lsn(0), OutboxPosition::default(), None);
    let mut received = Vec::new();
    let mut published: Vec<Row> = Vec::new();
    for event in events {
        if let Event::Row(row) = &event {
            received.push(row.clone());
        }
        let is_commit = matches!(event, Event::Commit(_));
        backlog.push(event).unwrap();
        while let Some(transaction) = backlog.ready().first() {
            assert_eq!(transaction.continues, !is_commit);
            published.extend_from_slice(&transaction.rows);
            backlog.remove(1);
        }
        assert!(!is_commit || published == received);
    }
    let ids = || received.iter().map(|row| row.id.as_str());
    assert!(id_list::pack(ids()).iter().flat_map(|list| id_list::unpack(list)).eq(ids()));
});

fn config(options: u8) -> Arc<OutboxConfig> {
    let format = ["raw", "json", "json-with-schema"][usize::from(options % 3)];
    let given = [
        ("table", "i"),
        ("topic", "{}"),
        ("column.id", "i"),
        ("column.route", "i"),
        ("column.key", "i"),
        ("column.value", "v"),
        ("headers", "v"),
        ("key.format", format),
        ("value.format", format),
    ];
    let given = given.map(|(key, value)| (key.to_owned(), value.to_owned()));
    Arc::new(OutboxConfig::read("o", given.into(), |_| "").unwrap())
}
