//! The decoder, the backlog and the starting decision. `e2e/outbox` checks them against PostgreSQL and Debezium.
#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

use ottla_outbox::start::{Stop, decide, from_slot};
use ottla_outbox::status::State;
use ottla_outbox::*;
use ottla_types::record::{Lsn, OutboxPhase, OutboxPosition, OutboxState, TableContent};
use std::sync::Arc;

const BEGIN: &[u8] = b"B\0\0\0\0\0\0\0\x10\0\0\0\0\0\0\0\0\0\0\0\x07";
/// The table 0 has the text column `i`, and the bytea column `v`.
const RELATION: &[u8] = b"R\0\0\0\0s\0t\0d\0\x02\0i\0\0\0\0\x19\0\0\0\0\0v\0\0\0\0\x11\0\0\0\0";
const INSERT: &[u8] = b"I\0\0\0\0N\0\x02t\0\0\0\x0242t\0\0\0\x08\\x00ff41";

fn config(more: &[(&str, &str)]) -> Arc<OutboxConfig> {
    let usual =
        [("table", "t"), ("topic", "events"), ("column.id", "i"), ("column.key", "i"), ("column.value", "v")];
    let given = usual.iter().chain(more).map(|(key, value)| (key.to_string(), value.to_string()));
    Arc::new(OutboxConfig::read("o", given.collect(), |_| "").unwrap())
}

fn decode(format: &str, insert: &[u8], is_truncated: bool) -> Result<Row, DecodeError> {
    let mut decoder =
        Decoder::new(config(&[("key.format", format), ("value.format", format)]), Table::default());
    let mut events = Vec::new();
    decoder.decode(BEGIN, false, &mut events)?;
    decoder.decode(RELATION, false, &mut events)?;
    decoder.decode(insert, is_truncated, &mut events)?;
    let [Event::Begin(Origin { xid: 7, commit_lsn: Lsn(16), .. }), Event::Row(row)] = &events[..] else {
        panic!("{events:?}")
    };
    Ok(row.clone())
}

#[test]
fn each_format_has_the_bytes_and_the_partition_that_debezium_gives_it() {
    let expected: [(&str, &[u8], i32); 3] = [
        ("raw", b"\0\xffA", 4),
        ("json", br#""AP9B""#, 0),
        ("json-with-schema", br#"{"schema":{"type":"bytes","optional":true},"payload":"AP9B"}"#, 1),
    ];
    for (format, value, partition) in expected {
        let record = decode(format, INSERT, false).unwrap().record.unwrap();
        assert_eq!(record.value.unwrap(), value);
        assert_eq!(ottla_types::partition_of(&record.key.unwrap(), 6), partition);
    }
}

#[test]
fn a_short_message_is_an_error_unless_the_connection_has_truncated_it() {
    for length in 0..INSERT.len() {
        assert!(decode("raw", &INSERT[..length], false).is_err(), "{length}");
    }
    let row = decode("raw", &INSERT[..INSERT.len() - 1], true).unwrap();
    assert!(row.id == "42" && row.record.is_err());
}

#[test]
fn ids_are_stored_exactly_as_they_are_spelled() {
    let uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11";
    let upper = uuid.to_uppercase();
    let ids = [uuid, &upper, "", "7", "日本"].repeat(1000);
    let lists = id_list::pack(ids.iter().copied());
    assert!(lists.len() > 1 && !id_list::has_only_uuids(&lists[0]));
    assert_eq!(Vec::from_iter(lists.iter().flat_map(|list| id_list::unpack(list))), ids);
    let uuids = &id_list::pack([uuid; 2])[0];
    assert!(uuids.len() == 34 && id_list::has_only_uuids(uuids));
    assert_eq!(id_list::pack(["7"]), [&b"\x01\x01\x007"[..]]);
}

#[test]
fn visibility_survives_the_wraparound_of_transaction_ids() {
    let snapshot = Snapshot::parse("4294967290:4294967301:4294967290,4294967299").unwrap();
    assert_eq!(
        [u32::MAX - 5, u32::MAX, 3, 4, 5].map(|xid| snapshot.shows(xid)),
        [false, true, false, true, false]
    );
}

fn end_of(number: u32) -> OutboxPosition {
    OutboxPosition { lsn: Lsn(u64::from(number) + 1), commit_micros: Some(0) }
}

fn transaction(number: u32, rows: usize) -> Vec<Event> {
    let begin = Event::Begin(Origin { xid: number, commit_lsn: Lsn(number.into()), commit_micros: 0 });
    let row = Event::Row(Row { id: String::new(), record: Ok(Record::default()) });
    [vec![begin], vec![row; rows], vec![Event::Commit(end_of(number))]].concat()
}

#[test]
fn a_slot_must_show_the_stored_commit_before_anything_new() {
    let new_rows = |start| -> Result<Vec<usize>, Divergence> {
        let mut backlog = Backlog::of_slot(1 << 20, Lsn(0), start, None);
        [transaction(1, 1), transaction(3, 3), transaction(4, 0), transaction(5, 5)]
            .concat()
            .into_iter()
            .try_for_each(|event| backlog.push(event))?;
        Ok(backlog.ready().iter().map(|one| one.rows.len()).collect())
    };
    assert_eq!(new_rows(end_of(1)), Ok(vec![3, 5]));
    assert_eq!(new_rows(end_of(2)), Err(Divergence));
    assert_eq!(new_rows(OutboxPosition { commit_micros: Some(9), ..end_of(1) }), Err(Divergence));
}

#[test]
fn the_pieces_of_a_large_transaction_share_no_commit_with_another() {
    let mut backlog = Backlog::of_slot(1, Lsn(0), OutboxPosition::default(), None);
    let mut rounds = Vec::new();
    let events = [transaction(1, 1), transaction(2, 3), transaction(3, 1), transaction(4, 1)].concat();
    for arrival in [&events[..6], &events[6..]] {
        arrival.iter().for_each(|event| backlog.push(event.clone()).unwrap());
        while let ready @ [_, ..] = &backlog.ready().to_vec()[..] {
            rounds.push(Vec::from_iter(ready.iter().map(|one| (one.rows.len(), one.continues))));
            backlog.remove(ready.len());
        }
    }
    assert_eq!(rounds, [vec![(1, false)], vec![(2, true)], vec![(1, false)], vec![(1, false); 2]]);
    assert!(backlog.is_idle());
}

#[test]
fn a_relay_continues_only_where_that_is_exact() {
    use OutboxPhase::{Recovering, Streaming};
    let start = |change: fn(&mut OutboxState, &mut Inspection)| {
        let history = ServerHistory { timeline: 1, end: Lsn(30), ..ServerHistory::default() };
        let mut found = Inspection {
            history,
            slot: Some(Slot { confirmed: Lsn(10), ..Slot::default() }),
            ..Inspection::default()
        };
        found.history.forks.insert(0, Lsn(20));
        found.table.is_cleaned = true;
        let mut stored =
            OutboxState { table: TableContent::Exact, horizon: Lsn(20), ..from_slot(None, &found, Lsn(10)) };
        change(&mut stored, &mut found);
        decide(&config(&[]), Some(&stored), &found).map(|state| state.phase)
    };
    assert_eq!(start(|_, _| ()), Ok(Streaming));
    assert_eq!(start(|stored, _| stored.timeline = 0), Ok(Streaming));
    assert_eq!(start(|_, found| found.slot = None), Ok(Recovering));
    assert_eq!(start(|_, found| found.table.publication.push('x')), Ok(Recovering));
    assert_eq!(start(|stored, _| stored.position.lsn = Lsn(9)), Err(Stop::SlotAhead));
    assert_eq!(start(|stored, _| stored.timeline = 2), Err(Stop::Forked));
    assert_eq!(start(|_, found| found.history.end = Lsn(19)), Err(Stop::Diverged));
    assert_eq!(start(|_, found| found.history.system_id = 1), Err(Stop::OtherSystem));
    assert_eq!(start(|_, found| found.table.id_column = 2), Err(Stop::OtherTable));
    let lost_deletion = start(|stored, _| {
        stored.timeline = 0;
        stored.horizon = Lsn(21);
    });
    assert_eq!(lost_deletion, Err(Stop::Forked));
}

#[test]
fn a_recovery_that_deletes_cannot_finish_without_deleting() {
    let mut found = Inspection::default();
    found.table.is_cleaned = true;
    let begun = decide(&config(&[]), None, &found).unwrap();
    found.table.is_cleaned = false;
    assert_eq!(decide(&config(&[]), Some(&begun), &found), Err(Stop::RecoveryNeedsDelete));
}

#[test]
fn an_outbox_that_is_created_again_asks_before_it_repeats_the_rows_of_its_table() {
    let start = |first_start, has_rows, oid| {
        let found =
            Inspection { has_rows, table: Table { oid, ..Table::default() }, ..Inspection::default() };
        let deleted = OutboxState { phase: OutboxPhase::Deleted, first_id_list: 7, ..OutboxState::default() };
        decide(&config(&[("start", first_start)]), Some(&deleted), &found).map(|state| state.first_id_list)
    };
    assert_eq!(start("auto", true, 0), Err(Stop::Recreated));
    assert_eq!([start("auto", false, 0), start("auto", true, 1), start("table", true, 0)], [Ok(7); 3]);
}

#[test]
fn the_command_for_the_sql_has_the_settings_that_change_it_and_no_secret() {
    let config =
        config(&[("table", "my orders"), ("password", "hunter2"), ("url", "hunter2"), ("slot", "s")]);
    let flags =
        "--config 'column.id=i' --config 'column.key=i' --config 'column.value=v' --config 'table=my orders'";
    assert_eq!(
        sql::command(&config, "relay"),
        format!("ottla outbox sql o --role relay {flags} --config 'topic=events'")
    );
    assert!(!format!("{config:?}").contains("hunter2"));
}

#[test]
fn each_state_has_its_own_name() {
    for (state, _) in State::ALL {
        assert_eq!(state.name(), format!("{state:?}").to_lowercase());
    }
}
