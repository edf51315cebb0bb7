//! Drafts, references, and the text of a schema.

use crate::json::{DRAFT_4, DRAFT_2019, DRAFT_2020, accepts, in_draft, parse, parse_text, parse_with};
use ottla_registry_formats::{SchemaError, Strictness};
use serde_json::json;

#[test]
fn the_text_is_compact_and_the_normalized_text_is_sorted() {
    let text = "\u{feff}{ \"type\": \"object\",\n \"title\": \"\\u0041\", \"properties\": {\"b\": {\"enum\": [2, 1]}, \"a\": true} }";
    let schema = parse_text(text, Strictness::New).unwrap();
    assert_eq!(schema.text(), r#"{"type":"object","title":"A","properties":{"b":{"enum":[2,1]},"a":true}}"#);
    assert_eq!(
        schema.normalized_text(),
        r#"{"properties":{"a":true,"b":{"enum":[2,1]}},"title":"A","type":"object"}"#
    );
    assert_eq!(schema.name().as_deref(), Some("A"));
    assert_eq!(parse_text(" false ", Strictness::New).unwrap().text(), "false");
}

#[test]
fn long_numbers_keep_their_digits() {
    let title = r#""title":"@0:\" 11111111111111111111111, \\""#;
    let maximum = r#""maximum":9999999999999999999999999999.9999999999"#;
    let schema = parse_text(&format!("{{ {title} , {maximum} }}"), Strictness::New).unwrap();
    assert_eq!(schema.text(), format!("{{{title},{maximum}}}"));
    assert_eq!(schema.normalized_text(), format!("{{{maximum},{title}}}"));
}

#[test]
fn the_draft_is_recognized_in_every_spelling() {
    // Each of the three keywords refuses one value, and only in some drafts.
    let schema =
        json!({"propertyNames": false, "if": {"type": "null"}, "then": false, "prefixItems": [false]});
    for (url, refused) in [
        ("http://json-schema.org/draft-04/schema#", 0),
        ("https://json-schema.org/draft-04/schema", 0),
        ("http://json-schema.org/draft-06/schema", 1),
        ("https://json-schema.org/draft-07/schema#", 2),
        ("http://json-schema.org/draft/2019-09/schema#", 2),
        ("http://json-schema.org/draft/2020-12/schema#", 3),
        ("https://json-schema.org/draft-2020-12/schema", 3),
        ("http://json-schema.org/schema#", 3),
        ("urn:own", 3),
    ] {
        let schema = parse(&in_draft(url, schema.clone()));
        let values = [json!({"a": 1}), json!(null), json!([1])];
        assert_eq!(values.iter().filter(|value| !accepts(&schema, value)).count(), refused, "{url}");
    }
}

#[test]
fn a_reference_finds_pointers_anchors_and_ids() {
    let string = |key: &str, value: &str| json!({key: value, "type": "string"});
    let plain = json!({"type": "string"});
    for (case, schema) in [
        json!({"$ref": "#/definitions/a~1b%20c~0", "definitions": {"a/b c~": plain}}),
        json!({"$ref": "#/definitions/Page«Ü 100%»", "definitions": {"Page«Ü 100%»": plain}}),
        json!({"$ref": "#/components/schemas/1", "components": {"schemas": [true, plain]}}),
        json!({"$ref": "#a", "definitions": {"x": string("$id", "#a")}}),
        json!({"$schema": DRAFT_4, "$ref": "#a", "definitions": {"x": string("id", "#a")}}),
        json!({"$schema": DRAFT_2020, "$ref": "#a", "$defs": {"default": string("$anchor", "a")}}),
        json!({"$id": "https://example.com/a/b.json", "$ref": "../c.json", "$defs": {"x": string("$id", "/c.json")}}),
        json!({"$id": "urn:own:a", "$ref": "urn:own:a#/$defs/x", "$defs": {"x": plain}}),
        json!({"$ref": "in.json", "$defs": {"x": {"$id": "in.json", "$ref": "#/$defs/y", "$defs": {"y": plain}}, "y": false}}),
        json!({"allOf": [{"$id": "/properties/a", "$ref": "#/definitions/x"}], "definitions": {"x": plain}}),
    ]
    .iter()
    .enumerate()
    {
        let schema = parse(schema);
        assert!(accepts(&schema, &json!("a")) && !accepts(&schema, &json!(1)), "case {case}");
    }
}

#[test]
fn a_reference_finds_an_import_with_and_without_ids() {
    for name in [
        "customer.json",
        "../shared/customer.json",
        "https://example.com/customer",
        "urn:own:customer",
        "a b",
    ] {
        for order_id in
            [None, Some("https://example.org/orders/order.json"), Some("urn:own:order"), Some("order")]
        {
            for customer_id in [None, Some("https://example.net/c.json"), Some("customer.json")] {
                let mut order =
                    json!({"properties": {"a": {"$ref": name}, "b": {"$ref": format!("{name}#/$defs/id")}}});
                let mut customer =
                    json!({"items": {"$ref": "#/$defs/id"}, "$defs": {"id": {"$ref": "id.json"}}});
                for (schema, id) in [(&mut order, order_id), (&mut customer, customer_id)] {
                    schema.as_object_mut().unwrap().extend(id.map(|id| ("$id".to_owned(), id.into())));
                }
                let schema =
                    parse_with(&order, &[("id.json", json!({"type": "integer"})), (name, customer)]).unwrap();
                let results = [json!({"a": [1], "b": 1}), json!({"a": ["x"]}), json!({"b": "x"})]
                    .map(|value| accepts(&schema, &value));
                assert_eq!(results, [true, false, false], "{name} {order_id:?} {customer_id:?}");
            }
        }
    }
}

#[test]
fn a_reference_and_the_name_of_its_import_may_be_spelled_differently() {
    for (reference, name) in [
        ("customer.json", "https://example.com/customer.json"),
        ("https://example.com/customer.json", "customer.json"),
        ("./customer.json#", "customer.json"),
        ("urn:own:customer", "customer.json"),
    ] {
        let order = json!({"$id": "https://example.com/order.json", "items": {"$ref": reference}});
        let schema =
            parse_with(&order, &[(name, json!({"$id": "urn:own:customer", "type": "null"}))]).unwrap();
        assert!(accepts(&schema, &json!([null])) && !accepts(&schema, &json!([1])), "{reference}");
    }
}

#[test]
fn an_import_keeps_its_own_draft() {
    let pair = in_draft(DRAFT_4, json!({"items": [{"type": "string"}], "additionalItems": false}));
    let schema = parse_with(&in_draft(DRAFT_2020, json!({"$ref": "pair"})), &[("pair", pair)]).unwrap();
    assert!(accepts(&schema, &json!(["a"])) && !accepts(&schema, &json!(["a", "b"])));
}

#[test]
fn a_dynamic_reference_finds_the_outermost_anchor() {
    for (draft, anchor, reference) in [
        (DRAFT_2020, ("$dynamicAnchor", json!("node")), json!({"$dynamicRef": "#node"})),
        (DRAFT_2019, ("$recursiveAnchor", json!(true)), json!({"$recursiveRef": "#"})),
    ] {
        let tree = in_draft(draft, json!({anchor.0: anchor.1, "properties": {"child": reference}}));
        let imports = [("tree", tree)];
        let closed =
            in_draft(draft, json!({anchor.0: anchor.1, "$ref": "tree", "unevaluatedProperties": false}));
        let schema = parse_with(&closed, &imports).unwrap();
        assert!(
            accepts(&schema, &json!({"child": {}})) && !accepts(&schema, &json!({"child": {"other": 1}}))
        );
        let imports = [imports[0].clone(), ("closed", closed)];
        let error = parse_with(&json!({"$ref": "closed"}), &imports).unwrap_err();
        assert!(error.to_string().contains("declare it in the outermost schema"), "{error}");
    }
}

#[test]
fn an_unknown_reference_is_never_fetched() {
    let own_file = format!("file://{}/tests/json/data/pydantic-1.json", env!("CARGO_MANIFEST_DIR"));
    for url in ["customer.json", "https://registry.invalid/customer.json", &own_file] {
        for strictness in [Strictness::New, Strictness::Accepted] {
            let error =
                parse_text(&json!({"properties": {"a": {"$ref": url}}}).to_string(), strictness).unwrap_err();
            let SchemaError::Invalid(message) = error else { panic!("{error}") };
            assert!(message.starts_with("at #/properties/a: "), "{message}");
            assert!(
                message.contains("register that schema") && message.contains("\"references\""),
                "{message}"
            );
        }
    }
}

#[test]
fn what_has_no_meaning_is_always_refused() {
    for (text, expected) in [
        ("", "is not JSON"),
        ("{} {}", "is not JSON"),
        ("\"string\"", "must be a JSON object"),
        (r##"{"$ref": "#/definitions/missing"}"##, "does not point to a subschema"),
        (r##"{"$ref": "#/title", "title": "t"}"##, "does not point to a subschema"),
        (r##"{"$ref": "#"}"##, "validation would never end"),
        (r##"{"anyOf": [{"type": "null"}, {"not": {"$ref": "#"}}]}"##, "validation would never end"),
        (r##"{"dependencies": {"a": {"$ref": "#"}}}"##, "validation would never end"),
    ] {
        for strictness in [Strictness::New, Strictness::Accepted] {
            let error = parse_text(text, strictness).unwrap_err();
            assert!(
                matches!(&error, SchemaError::Invalid(message) if message.contains(expected)),
                "{text}: {error}"
            );
        }
    }
}

#[test]
fn a_malformed_keyword_is_refused_in_a_new_schema_and_ignored_in_an_accepted_one() {
    for (keywords, expected) in [
        (json!({"type": "record"}), "at #: \"type\" must be one of object,"),
        (
            json!({"properties": {"a": {"required": true}}}),
            "at #/properties/a: \"required\" must be an array",
        ),
        (json!({"properties": {"a": "string"}}), "at #/properties/a: a subschema must be"),
        (json!({"minLength": -1}), "\"minLength\" must be a non-negative integer"),
        (json!({"multipleOf": 0}), "\"multipleOf\" must be a number above 0"),
        (json!({"maximum": "5"}), "\"maximum\" must be a number"),
        (json!({"oneOf": []}), "\"oneOf\" must be an array of at least one"),
        (json!({"pattern": "("}), "the pattern \"(\" is not a valid ECMA-262 regular expression"),
        (
            json!({"patternProperties": {"[": false}}),
            "the pattern \"[\" is not a valid ECMA-262 regular expression",
        ),
        (json!({"$schema": DRAFT_2020, "items": [true]}), "\"prefixItems\""),
        (
            json!({"definitions": {"unused": {"$ref": "other.json"}}}),
            "at #/definitions/unused: $ref refers to",
        ),
    ] {
        let mut schema = keywords;
        schema["maxItems"] = json!(1);
        let error = parse_text(&schema.to_string(), Strictness::New).unwrap_err();
        assert!(error.to_string().contains(expected), "{schema}: {error}");
        let accepted = parse_text(&schema.to_string(), Strictness::Accepted).unwrap();
        assert!(
            [json!("a"), json!({"a": 1}), json!([1])].iter().all(|value| accepts(&accepted, value)),
            "{schema}"
        );
        assert!(!accepts(&accepted, &json!([1, 2])), "{schema}");
    }
}

#[test]
fn patterns_as_people_write_them_are_run() {
    let mut wrong = Vec::new();
    for (pattern, matching, other) in [
        (r"^[\w-\.]+@([\w-]+\.)+[\w-]{2,4}$", "a-b@example.com", "a b@example.com"),
        (r"^[a-z\_\-\ ]+\/\:\@\#$", "a_ -/:@#", "A/:@#"),
        (r"^(?=.*\d)(?!.*\s).{4,}$", "abc1", "abcd"),
        (r"^(?<first>a|b)\k<first>\1$", "aaa", "aab"),
        (r"^\p{L}{1,100}$", "Zoë", "Zo3"),
        (r"^[\p{L}\p{M}\p{N} ]{1,255}$", "Zoë 3", "Zoë!"),
        (r"^\p{Alpha}\p{Digit}\p{Alnum}$", "a1b", "1ab"),
        (r"^[^]*x$", "a\nx", "a\n"),
        (r"^{[a-z]+}$", "{ab}", "ab"),
        (r"^\d+$", "12", "١٢"),
        (r"^[\u0020-\u007E]{1,4000}$", "a b", "ä"),
        (r"(?i)^abc$", "ABC", "abd"),
        (r"\bid\b", "an id", "idle"),
    ] {
        match parse_with(&json!({"pattern": pattern}), &[]) {
            Ok(schema) if accepts(&schema, &json!(matching)) && !accepts(&schema, &json!(other)) => {}
            other => wrong.push((pattern, other.err())),
        }
    }
    assert_eq!(wrong, []);
}
