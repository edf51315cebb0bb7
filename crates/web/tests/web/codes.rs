//! The codes that the broker's sources can answer with, as they were gathered for the reference (`cargo xtask apis`).

const ERRORS: &str = include_str!("../../data/errors.tsv");

fn codes(api: &str) -> Vec<&'static str> {
    let row = ERRORS.lines().find_map(|line| line.strip_prefix(api)?.strip_prefix('\t'));
    row.unwrap_or_default().split(' ').collect()
}

#[test]
fn t_43_duplicate_sequence_number_is_never_sent_and_unknown_producer_id_only_by_two_apis() {
    assert!(codes("Produce").contains(&"OUT_OF_ORDER_SEQUENCE_NUMBER"), "the table is what it says");
    assert!(!ERRORS.contains("DUPLICATE_SEQUENCE_NUMBER"));
    assert!(codes("Produce").contains(&"UNKNOWN_PRODUCER_ID"));
    assert!(codes("EndTxn").contains(&"UNKNOWN_PRODUCER_ID"), "for a commit that has lost steps");
    assert_eq!(ERRORS.matches("UNKNOWN_PRODUCER_ID").count(), 2);
}

#[test]
fn t_220_t_283_codes_that_an_api_never_sends() {
    assert!(codes("EndTxn").contains(&"PRODUCER_FENCED"), "the table is what it says");
    // EndTxn sends TRANSACTION_ABORTABLE only for a commit that has lost steps. The tests of T-302 check that the
    // abort then succeeds.
    for api in ["Produce", "TxnOffsetCommit"] {
        assert!(!codes(api).contains(&"PRODUCER_FENCED"), "{api}");
    }
}
