//! A schema and its imports, and the target of a reference in them. Nothing else is ever read.

use super::draft::Draft;
use super::text::{pointer_segment, quote, shorten, unescape_segment};
use crate::error::SchemaError;
use jsonschema::uri;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::collections::BTreeMap;

/// The longest URL of a schema, in bytes.
const MAX_URL_BYTES: usize = 1024;
/// The most subschemas with a URL of their own.
const MAX_RESOURCES: usize = 20_000;
/// The URL of a schema without `$id`.
const DEFAULT_URL: &str = "json-schema:///";
/// The name under which `$recursiveAnchor` counts as a dynamic anchor.
const RECURSIVE_ANCHOR: &str = "";

/// A part of a document.
#[derive(Clone, Copy)]
pub(super) struct Place<'a> {
    pub(super) value: &'a Value,
    resource: usize,
}

/// A document, or a subschema with a URL of its own.
struct Resource<'a> {
    root: &'a Value,
    url: String,
    draft: Draft,
    /// The resource that is its whole document.
    document: usize,
    /// The name of the import; none in the schema itself.
    import: Option<&'a str>,
}

#[derive(Default)]
pub(super) struct Documents<'a> {
    /// The schema itself is first.
    resources: Vec<Resource<'a>>,
    by_address: BTreeMap<*const Value, usize>,
    by_url: BTreeMap<String, usize>,
    by_import_name: BTreeMap<&'a str, usize>,
    anchors: BTreeMap<usize, BTreeMap<&'a str, &'a Value>>,
    dynamic_anchors: BTreeMap<&'a str, Vec<Place<'a>>>,
    /// The entries of `definitions` and `$defs` in the schema itself.
    pub(super) definitions: Vec<Place<'a>>,
}

impl<'a> Documents<'a> {
    pub(super) fn new(root: &'a Value, imports: &'a [(&'a str, Value)]) -> Result<Self, SchemaError> {
        let mut documents = Documents::default();
        documents.add_document(root, DEFAULT_URL, None)?;
        for (name, value) in imports {
            let (name, _) = split_fragment(name);
            let url = join(&documents.resources[0].url, name);
            let resource = documents.add_document(value, &url, Some(name))?;
            documents.by_url.entry(url).or_insert(resource);
            documents.by_import_name.entry(name).or_insert(resource);
        }
        Ok(documents)
    }

    fn add_document(
        &mut self,
        root: &'a Value,
        url: &str,
        import: Option<&'a str>,
    ) -> Result<usize, SchemaError> {
        if !root.is_object() && !root.is_boolean() {
            let what =
                import.map_or("the schema".to_owned(), |name| format!("the reference {}", quote(name)));
            return Err(SchemaError::Invalid(format!("{what} must be a JSON object, true or false")));
        }
        let inherited = self.resources.first().map(|schema| schema.draft);
        let draft = Draft::declared_by(root).or(inherited).unwrap_or_default();
        let url = match draft.id(root).map(split_fragment) {
            None | Some(("", _)) => url.to_owned(),
            Some((id, _)) => join(url, id),
        };
        let resource =
            self.add_resource(Resource { root, url, draft, document: self.resources.len(), import })?;
        self.scan(Place { value: root, resource })?;
        Ok(resource)
    }

    fn add_resource(&mut self, resource: Resource<'a>) -> Result<usize, SchemaError> {
        let index = self.resources.len();
        if resource.url.len() > MAX_URL_BYTES {
            let url = quote(&resource.url);
            return Err(SchemaError::TooLarge(format!(
                "the URL {url} exceeds {MAX_URL_BYTES} bytes; shorten it"
            )));
        }
        if index == MAX_RESOURCES {
            let message =
                format!("more than {MAX_RESOURCES} subschemas have an $id; remove those that no $ref uses");
            return Err(SchemaError::TooLarge(message));
        }
        self.by_address.insert(resource.root, index);
        self.by_url.entry(resource.url.clone()).or_insert(index);
        self.resources.push(resource);
        Ok(index)
    }

    /// Finds the ids and anchors. An unknown keyword may contain subschemas, as `components` does in OpenAPI.
    fn scan(&mut self, place: Place<'a>) -> Result<(), SchemaError> {
        if let Value::Array(elements) = place.value {
            return elements.iter().try_for_each(|value| self.scan(Place { value, ..place }));
        }
        let Value::Object(keywords) = place.value else { return Ok(()) };
        let place = self.identify(place)?;
        for (keyword, value) in keywords {
            match (keyword.as_str(), value) {
                ("enum" | "const" | "default" | "examples", _) => {}
                ("$anchor", Value::String(name)) => self.add_anchor(name, place),
                ("$dynamicAnchor", Value::String(name)) => {
                    self.add_anchor(name, place);
                    self.dynamic_anchors.entry(name).or_default().push(place);
                }
                ("$recursiveAnchor", Value::Bool(true)) => {
                    self.dynamic_anchors.entry(RECURSIVE_ANCHOR).or_default().push(place);
                }
                ("definitions" | "$defs", Value::Object(schemas)) => {
                    for value in schemas.values().filter(|value| value.is_object()) {
                        self.scan(Place { value, ..place })?;
                        if !self.is_imported(place) {
                            self.definitions.push(self.child(place, value));
                        }
                    }
                }
                (
                    "properties" | "patternProperties" | "dependencies" | "dependentSchemas",
                    Value::Object(schemas),
                ) => {
                    schemas.values().try_for_each(|value| self.scan(Place { value, ..place }))?;
                }
                _ => self.scan(Place { value, ..place })?,
            }
        }
        Ok(())
    }

    /// Records the `$id` of a subschema, and returns its place in the resource that this begins.
    fn identify(&mut self, mut place: Place<'a>) -> Result<Place<'a>, SchemaError> {
        let enclosing = &self.resources[place.resource];
        let Some((url, anchor)) = enclosing.draft.id(place.value).map(split_fragment) else {
            return Ok(place);
        };
        if !url.is_empty() && !std::ptr::eq(enclosing.root, place.value) {
            let draft = Draft::declared_by(place.value).unwrap_or(enclosing.draft);
            let resource =
                Resource { root: place.value, url: join(&enclosing.url, url), draft, ..*enclosing };
            place.resource = self.add_resource(resource)?;
        }
        if !anchor.is_empty() {
            self.add_anchor(anchor, place);
        }
        Ok(place)
    }

    fn add_anchor(&mut self, name: &'a str, place: Place<'a>) {
        self.anchors.entry(place.resource).or_default().entry(name).or_insert(place.value);
    }

    pub(super) fn root(&self) -> Place<'a> {
        self.root_of(0)
    }

    fn root_of(&self, resource: usize) -> Place<'a> {
        Place { value: self.resources[resource].root, resource }
    }

    /// The place of `value`, which is inside `parent` with no subschema between them.
    pub(super) fn child(&self, parent: Place<'a>, value: &'a Value) -> Place<'a> {
        let resource = self.by_address.get(&std::ptr::from_ref(value)).copied().unwrap_or(parent.resource);
        Place { value, resource }
    }

    pub(super) fn draft(&self, place: Place<'a>) -> Draft {
        self.resources[place.resource].draft
    }

    pub(super) fn is_imported(&self, place: Place<'a>) -> bool {
        self.resources[place.resource].import.is_some()
    }

    /// The target of a `$ref` that stands at `from`.
    pub(super) fn resolve(&self, from: Place<'a>, reference: &str) -> Result<Place<'a>, SchemaError> {
        let (url, fragment) = split_fragment(reference);
        let enclosing = &self.resources[from.resource];
        let target = if url.is_empty() {
            // Generators give subschemas an `$id`, and still mean the document with `#`.
            self.find(from.resource, fragment).or_else(|| self.find(enclosing.document, fragment))
        } else {
            let by_url = || self.by_url.get(&join(&enclosing.url, url));
            let Some(resource) = self.by_import_name.get(url).or_else(by_url) else {
                let url = quote(url);
                let problem = format!(
                    "$ref refers to the unknown schema {url}. URLs and files are never fetched: register \
                     that schema under a subject, and add it to \"references\" with the name {url}"
                );
                return Err(self.invalid(from, &problem));
            };
            self.find(*resource, fragment)
        };
        let problem =
            || format!("$ref {} does not point to a subschema; correct the part after #", quote(reference));
        target.ok_or_else(|| self.invalid(from, &problem()))
    }

    /// The target of a `$dynamicRef` or a `$recursiveRef` with the static target `target`. None if it depends on the
    /// way by which a validation reaches the reference.
    pub(super) fn resolve_dynamic(&self, target: Place<'a>, reference: &str) -> Option<Place<'a>> {
        let (_, name) = split_fragment(reference);
        let is_dynamic = match name {
            RECURSIVE_ANCHOR => target.value.get("$recursiveAnchor") == Some(&Value::Bool(true)),
            _ => target.value.get("$dynamicAnchor").is_some_and(|anchor| anchor == name),
        };
        let Some(anchors) = self.dynamic_anchors.get(name).filter(|_| is_dynamic) else {
            return Some(target);
        };
        // The outermost anchor counts, and every validation begins in the first resource.
        let outermost = anchors.iter().take(64).find(|anchor| anchor.resource == 0);
        outermost.copied().or((anchors.len() == 1).then_some(target))
    }

    fn find(&self, resource: usize, fragment: &str) -> Option<Place<'a>> {
        let fragment = percent_decode(fragment);
        let mut place = self.root_of(resource);
        if !fragment.is_empty() && !fragment.starts_with('/') {
            return Some(Place { value: self.anchors.get(&resource)?.get(fragment.as_str())?, resource });
        }
        for segment in fragment.split('/').skip(1) {
            let value = match place.value {
                Value::Array(elements) => elements.get(segment.parse::<usize>().ok()?),
                other => other.get(unescape_segment(segment)),
            };
            place = self.child(place, value?);
        }
        (place.value.is_object() || place.value.is_boolean()).then_some(place)
    }

    pub(super) fn invalid(&self, place: Place<'a>, problem: &str) -> SchemaError {
        SchemaError::Invalid(format!("at {}: {problem}", self.locate(place)))
    }

    /// A place as a URL with a JSON Pointer.
    pub(super) fn locate(&self, place: Place<'a>) -> String {
        let document = &self.resources[self.resources[place.resource].document];
        let pointer = pointer_to(document.root, place.value).unwrap_or_default();
        shorten(&format!("{}#{pointer}", document.import.unwrap_or_default().escape_debug()), 400)
    }
}

fn pointer_to(from: &Value, target: &Value) -> Option<String> {
    match from {
        _ if std::ptr::eq(from, target) => Some(String::new()),
        Value::Array(elements) => elements
            .iter()
            .enumerate()
            .find_map(|(index, value)| pointer_to(value, target).map(|rest| format!("/{index}{rest}"))),
        Value::Object(properties) => properties.iter().find_map(|(name, value)| {
            pointer_to(value, target).map(|rest| format!("/{}{rest}", pointer_segment(name)))
        }),
        _ => None,
    }
}

fn split_fragment(reference: &str) -> (&str, &str) {
    reference.split_once('#').unwrap_or((reference, ""))
}

/// Resolves a relative URL. A name that is no URL stands for itself.
fn join(base: &str, url: &str) -> String {
    let joined = uri::from_str(base).and_then(|base| uri::resolve_against(&base.borrow(), url));
    joined.map_or_else(|_| url.to_owned(), |joined| joined.as_str().to_owned())
}

fn percent_decode(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}
