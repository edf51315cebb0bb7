//! Decoding and then encoding keeps every number.

use crate::json::parse;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn numbers_keep_their_digits(whole in "-?[1-9][0-9]{0,30}", fraction in "(\\.[0-9]{18,30}[1-9])?", name in "[a-z0-9.\"\\\\]{0,30}") {
        let schema = parse(&json!({"additionalProperties": {"items": {"type": "number"}}}));
        let text = format!("{{{}:[{whole}{fraction},1.5]}}", json!(name));
        let payload = schema.encode_text(&text.replace(":[", " : [ "), None).unwrap();
        prop_assert_eq!(&payload, text.as_bytes());
        prop_assert_eq!(schema.decode_text(&payload).unwrap().text, text);
    }
}
