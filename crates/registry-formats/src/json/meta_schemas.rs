//! The drafts' own schemas. A schema that describes schemas refers to one of them, and needs no reference for it.

use referencing::meta;
use serde_json::Value;
use std::collections::BTreeSet;

/// The name of each dialect within a URL, its own URL, and the one with the other scheme, which users also write.
const DIALECTS: [(&str, [&str; 2]); 5] = [
    ("draft-04", ["http://json-schema.org/draft-04/schema", "https://json-schema.org/draft-04/schema"]),
    ("draft-06", ["http://json-schema.org/draft-06/schema", "https://json-schema.org/draft-06/schema"]),
    ("draft-07", ["http://json-schema.org/draft-07/schema", "https://json-schema.org/draft-07/schema"]),
    (
        "draft/2019-09",
        ["https://json-schema.org/draft/2019-09/schema", "http://json-schema.org/draft/2019-09/schema"],
    ),
    (
        "draft/2020-12",
        ["https://json-schema.org/draft/2020-12/schema", "http://json-schema.org/draft/2020-12/schema"],
    ),
];

/// The schema of a dialect, and then its vocabularies.
fn dialect(name: &str) -> Vec<&'static Value> {
    match name {
        "draft-04" => vec![&meta::DRAFT4],
        "draft-06" => vec![&meta::DRAFT6],
        "draft-07" => vec![&meta::DRAFT7],
        "draft/2019-09" => vec![
            &meta::DRAFT201909,
            &meta::DRAFT201909_APPLICATOR,
            &meta::DRAFT201909_CONTENT,
            &meta::DRAFT201909_CORE,
            &meta::DRAFT201909_FORMAT,
            &meta::DRAFT201909_META_DATA,
            &meta::DRAFT201909_VALIDATION,
        ],
        "draft/2020-12" => vec![
            &meta::DRAFT202012,
            &meta::DRAFT202012_APPLICATOR,
            &meta::DRAFT202012_CONTENT,
            &meta::DRAFT202012_CORE,
            &meta::DRAFT202012_FORMAT_ANNOTATION,
            &meta::DRAFT202012_META_DATA,
            &meta::DRAFT202012_UNEVALUATED,
            &meta::DRAFT202012_VALIDATION,
        ],
        _ => Vec::new(),
    }
}

/// Appends the schemas of each dialect that a `$ref` names. A user's import of the same name comes first, and so wins.
pub(super) fn add_referenced(root: &Value, imports: &mut Vec<(&str, Value)>) {
    let mut dialects = BTreeSet::new();
    for document in imports.iter().map(|(_, value)| value).chain([root]) {
        find_dialects(document, &mut dialects);
    }
    for (name, urls) in dialects.into_iter().map(|index| DIALECTS[index]) {
        let documents = dialect(name);
        for (position, document) in documents.iter().enumerate() {
            let mut copy = (*document).clone();
            bind_to_dialect(&mut copy, urls[0]);
            if position == 0 {
                imports.extend(urls.map(|url| (url, copy.clone())));
            } else {
                // It is found by its `$id`.
                imports.push((urls[0], copy));
            }
        }
    }
}

fn find_dialects(value: &Value, found: &mut BTreeSet<usize>) {
    match value {
        Value::Array(elements) => elements.iter().for_each(|element| find_dialects(element, found)),
        Value::Object(members) => {
            let reference = members.get("$ref").and_then(Value::as_str).unwrap_or_default();
            if let Some((_, path)) = reference.split_once("://json-schema.org/") {
                found.extend(DIALECTS.iter().position(|(name, _)| path.starts_with(name)));
            }
            members.values().for_each(|member| find_dialects(member, found));
        }
        _ => {}
    }
}

/// Makes the dynamic references of a vocabulary name the whole dialect, which they do unless a schema extends it.
fn bind_to_dialect(value: &mut Value, url: &str) {
    match value {
        Value::Array(elements) => elements.iter_mut().for_each(|element| bind_to_dialect(element, url)),
        Value::Object(members) => {
            for keyword in ["$dynamicRef", "$recursiveRef"] {
                if members.get(keyword).is_some_and(Value::is_string) {
                    members.remove(keyword);
                    members.insert("$ref".to_owned(), url.into());
                }
            }
            members.values_mut().for_each(|member| bind_to_dialect(member, url));
        }
        _ => {}
    }
}
