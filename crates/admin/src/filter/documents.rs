//! Finds fields in the JSON of a record. Each object or array is parsed at most once for all conditions.

use serde::Deserialize;
use serde_json::value::RawValue;
use std::borrow::Cow;
use std::cell::OnceCell;
use std::collections::BTreeMap;

/// Alternative JSON representations of a record. Each field is taken from the first one that has it.
pub struct Documents<'a>(Vec<Node<'a>>);

/// A value stays raw text, because parsing would round large numbers.
#[derive(Deserialize)]
#[serde(transparent)]
struct Node<'a> {
    #[serde(borrow)]
    raw: &'a RawValue,
    #[serde(skip)]
    children: OnceCell<Box<Children<'a>>>,
}

enum Children<'a> {
    Elements(Vec<Node<'a>>),
    Fields(BTreeMap<JsonString<'a>, Node<'a>>),
}

/// It is copied only if it has an escape.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
struct JsonString<'a>(#[serde(borrow)] Cow<'a, str>);

impl std::borrow::Borrow<str> for JsonString<'_> {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl<'a> Documents<'a> {
    /// Ignores the views that are not JSON.
    pub fn new(views: &[&'a [u8]]) -> Documents<'a> {
        Documents(views.iter().filter_map(|view| serde_json::from_slice(view).ok()).collect())
    }

    /// `steps` are names of fields, and positions in arrays.
    pub(super) fn find(&self, steps: &[String]) -> Option<&'a RawValue> {
        let find = |root| steps.iter().try_fold(root, |parent: &Node<'a>, step| parent.child(step));
        self.0.iter().find_map(find).map(|node| node.raw)
    }
}

impl<'a> Node<'a> {
    fn child(&self, step: &str) -> Option<&Node<'a>> {
        let text = self.raw.get();
        let parse = || match text.starts_with('[') {
            true => Children::Elements(serde_json::from_str(text).unwrap_or_default()),
            false => Children::Fields(serde_json::from_str(text).unwrap_or_default()),
        };
        match &**self.children.get_or_init(|| Box::new(parse())) {
            Children::Elements(elements) => elements.get(step.parse::<usize>().ok()?),
            Children::Fields(fields) => fields.get(step),
        }
    }
}

/// The text of a value that is a JSON string.
pub(super) fn string_in(json: &str) -> Option<Cow<'_, str>> {
    // The error for another type would be formatted, which is slow.
    json.starts_with('"')
        .then(|| serde_json::from_str::<JsonString<'_>>(json).ok())
        .flatten()
        .map(|text| text.0)
}
