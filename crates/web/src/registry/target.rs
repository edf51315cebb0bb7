//! What the address of a request says: the segments of its path, what they name, and the query.

use super::error::ApiError;
use ottla_broker::registry::{Deletion, RegistryCode, SubjectFilter, VersionChoice, Visibility};
use ottla_core::registry::names;
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::registry::{SchemaGuid, SchemaId};
use percent_encoding::percent_decode_str;
use std::borrow::Cow;

/// The prefix of subjects that stands for every context.
pub(super) const ALL_CONTEXTS: &str = ":*:";
/// More than any route has, with the prefix of a context.
const MAX_SEGMENTS: usize = 8;

/// A path, decoded.
pub(super) struct Path<'a> {
    /// The context of the prefix `/contexts/NAME`.
    pub(super) context: Option<String>,
    /// Those after that prefix. None is empty.
    pub(super) segments: Vec<Cow<'a, str>>,
}

impl Path<'_> {
    pub(super) fn parse(path: &str) -> Result<Path<'_>, ApiError> {
        let segments = path.split('/').filter(|segment| !segment.is_empty()).take(MAX_SEGMENTS);
        let mut segments: Vec<_> = segments.map(decode).collect::<Option<_>>().ok_or_else(|| {
            ApiError::bad_request("the path is not valid percent-encoded UTF-8; write a literal % as %25")
        })?;
        let context = match &segments[..] {
            [first, name, _, ..] if first == "contexts" => Some(context_name(name)?),
            _ => None,
        };
        if context.is_some() {
            segments.drain(..2);
        }
        Ok(Path { context, segments })
    }
}

fn decode(segment: &str) -> Option<Cow<'_, str>> {
    let decoded = percent_decode_str(segment).decode_utf8().ok()?;
    // The decoder keeps a malformed escape, and shortens the text by two bytes for each other one.
    (decoded.len() + 2 * segment.matches('%').count() == segment.len()).then_some(decoded)
}

/// `.staging` for `staging`, `.staging` and `:.staging:`.
fn context_name(given: &str) -> Result<String, ApiError> {
    let name = given.trim_matches(':');
    if name.contains(':') {
        let why = format!("a context name cannot contain a colon: {given:?}");
        return Err(ApiError::of(RegistryCode::InvalidSubject, why));
    }
    Ok(format!(".{}", name.strip_prefix('.').unwrap_or(name)))
}

/// The name that stands for a whole context.
pub(super) fn scope_of(context: &str) -> String {
    format!(":{context}:")
}

/// What the parameters of a path name.
#[derive(Default)]
pub(super) struct Target {
    /// None if the path names no context.
    pub(super) context: Option<String>,
    /// With the context of the path. Without a subject in the path, it is that context alone, or empty.
    pub(super) subject: String,
    /// Whether the path names a subject.
    pub(super) has_subject: bool,
    pub(super) version: Option<VersionChoice>,
    pub(super) key: Option<SchemaKey>,
}

impl Target {
    /// `pattern` has the segments of the route that the path matches.
    pub(super) fn of(path: &Path<'_>, pattern: &[&str]) -> Result<Target, ApiError> {
        let mut target = Target { context: path.context.clone(), ..Target::default() };
        target.subject = names::canonical(&target.qualify(""));
        for (parameter, text) in pattern.iter().zip(&path.segments) {
            let no_schema = |form| ApiError::of(RegistryCode::NoSchema, format!("{text:?} is not {form}"));
            match *parameter {
                "{subject}" => {
                    target.subject = names::canonical(&target.qualify(text));
                    target.has_subject = true;
                }
                "{context}" => target.context = Some(context_name(text)?),
                "{version}" => target.version = Some(version(text)?),
                "{id}" => {
                    let id = text.parse().map_err(|_| no_schema("a schema id, which must be a number"))?;
                    target.key = Some(SchemaKey::Id(SchemaId(id)));
                }
                "{guid}" => {
                    let guid = SchemaGuid::parse(text)
                        .ok_or_else(|| no_schema("a GUID of 32 hexadecimal digits"))?;
                    target.key = Some(SchemaKey::Guid(guid));
                }
                _ => {}
            }
        }
        Ok(target)
    }

    /// The name of a subject in the context of the path, unless the name has a context of its own.
    pub(super) fn qualify(&self, subject: &str) -> String {
        match &self.context {
            Some(context) if !subject.starts_with(":.") && !subject.starts_with(ALL_CONTEXTS) => {
                scope_of(context) + subject
            }
            _ => subject.to_owned(),
        }
    }
}

fn version(text: &str) -> Result<VersionChoice, ApiError> {
    match text.parse() {
        Ok(number @ 1..) => Ok(VersionChoice::Number(number)),
        Ok(-1) => Ok(VersionChoice::Latest),
        _ if text.eq_ignore_ascii_case("latest") => Ok(VersionChoice::Latest),
        _ => {
            let why = format!("{text:?} is not a version: use a number from 1 to {}, latest or -1", i32::MAX);
            Err(ApiError::of(RegistryCode::InvalidVersion, why))
        }
    }
}

/// The parameters of a query. Unknown ones are ignored.
pub(super) struct Query(Vec<(String, String)>);

impl Query {
    /// More than any client sends.
    const MAX_PARAMETERS: usize = 256;

    pub(super) fn parse(query: &str) -> Query {
        Query(form_urlencoded::parse(query.as_bytes()).take(Query::MAX_PARAMETERS).map(own).collect())
    }

    pub(super) fn all(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.0.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    pub(super) fn text(&self, name: &'static str) -> Option<&str> {
        self.all(name).next()
    }

    /// Python writes `True`.
    pub(super) fn is_true(&self, name: &'static str) -> bool {
        self.text(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// For one version or schema.
    pub(super) fn visibility(&self) -> Visibility {
        if self.is_true("deleted") { Visibility::All } else { Visibility::Live }
    }

    /// For a list. Python's client has its own name of `deletedOnly`.
    pub(super) fn list_visibility(&self) -> Visibility {
        if self.is_true("deletedOnly") || self.is_true("deleted_only") {
            return Visibility::Deleted;
        }
        self.visibility()
    }

    pub(super) fn deletion(&self) -> Deletion {
        if self.is_true("permanent") { Deletion::Permanent } else { Deletion::Soft }
    }

    /// `default_prefix` applies if neither the query nor the path narrows the list.
    pub(super) fn filter(&self, target: &Target, default_prefix: &str) -> SubjectFilter {
        let default_prefix = if target.context.is_some() { "" } else { default_prefix };
        let prefix = target.qualify(self.text("subjectPrefix").unwrap_or(default_prefix));
        SubjectFilter { prefix, visibility: self.list_visibility() }
    }

    /// The items from `offset` on, and at most `limit` if that is positive.
    pub(super) fn page<T>(&self, items: impl IntoIterator<Item = T>) -> Result<Vec<T>, ApiError> {
        let offset = self.count("offset")?;
        let limit = Some(self.count("limit")?).filter(|limit| *limit > 0).unwrap_or(usize::MAX);
        let mut page: Vec<T> = items.into_iter().skip(offset).take(limit).collect();
        // The page may have taken over the memory of the whole list.
        page.shrink_to_fit();
        Ok(page)
    }

    /// 0 for a number that is absent or negative.
    fn count(&self, name: &'static str) -> Result<usize, ApiError> {
        let Some(text) = self.text(name).filter(|text| !text.is_empty()) else { return Ok(0) };
        let number: i64 =
            text.parse().map_err(|_| ApiError::bad_request(format!("{name} is not a number: {text:?}")))?;
        Ok(usize::try_from(number).unwrap_or(0))
    }
}

fn own((name, value): (Cow<'_, str>, Cow<'_, str>)) -> (String, String) {
    (name.into_owned(), value.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_is_decoded_once_and_a_plus_stays() {
        assert_eq!(decode("a%2Fb+c%252F%C3%A9").unwrap(), "a/b+c%2Fé");
        for bad in ["%", "a%2", "%zz", "%+1", "%-1", "%ff", "%é", "%1é", "%%41"] {
            assert_eq!(decode(bad), None, "{bad}");
        }
    }
}
