//! The filter language for records that are JSON, such as `total>=100 and customer.country=CZ`.
//!
//! A filter that cannot be parsed is an error. It must never look like a valid filter with no matches.

mod documents;
mod number;
mod syntax;

pub use documents::Documents;

use documents::string_in;
use number::ExactNumber;
use serde_json::Value;
use serde_json::value::RawValue;
use std::cmp::Ordering;
use std::str::FromStr;

/// A parsed filter.
#[derive(Clone, Debug)]
pub struct Filter {
    /// A record matches if it meets all conditions of one alternative.
    alternatives: Vec<Vec<Condition>>,
}

#[derive(Clone, Debug)]
struct Condition {
    path: FieldPath,
    operator: Operator,
    operand: Operand,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Less,
    AtMost,
    Greater,
    AtLeast,
}

#[derive(Clone, Debug)]
struct Operand {
    /// The text that string fields are compared with.
    text: String,
    /// None unless it is a number without quotes.
    number: Option<ExactNumber>,
    /// None unless it is `true`, `false`, `null`, an array or an object.
    json: Option<Value>,
}

impl FromStr for Filter {
    type Err = String;

    fn from_str(text: &str) -> Result<Filter, String> {
        syntax::parse(text).map(|alternatives| Filter { alternatives })
    }
}

/// The path of a field, as in a condition.
#[derive(Clone, Debug)]
pub struct FieldPath {
    /// As the user wrote it.
    pub text: String,
    /// Names of fields, and positions in arrays.
    steps: Vec<String>,
}

impl FieldPath {
    /// Reads paths that are separated by commas.
    ///
    /// # Errors
    /// One of them is not a path.
    pub fn parse_list(text: &str) -> Result<Vec<FieldPath>, String> {
        syntax::path_list(text)
    }

    /// The field of a record: a string without its quotes, or else JSON.
    pub fn text_in(&self, documents: &Documents<'_>) -> Option<String> {
        let field = documents.find(&self.steps)?.get();
        Some(serde_json::from_str(field).unwrap_or_else(|_| field.to_owned()))
    }
}

impl Filter {
    /// The fields that its conditions look at.
    pub fn fields(&self) -> impl Iterator<Item = &FieldPath> {
        self.alternatives.iter().flatten().map(|condition| &condition.path)
    }

    /// Whether a record matches. A condition on a missing field is never met.
    pub fn matches(&self, documents: &Documents<'_>) -> bool {
        let is_met = |condition: &Condition| {
            documents.find(&condition.path.steps).is_some_and(|field| condition.accepts(field))
        };
        self.alternatives.iter().any(|conditions| conditions.iter().all(is_met))
    }

    /// The paths of its conditions, as the user wrote them.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        self.fields().map(|path| path.text.as_str())
    }

    /// The subset of [`Filter::paths`] that a record has. A path that no record has is probably mistyped.
    pub fn paths_in(&self, documents: &Documents<'_>) -> Vec<&str> {
        let present = self
            .alternatives
            .iter()
            .flatten()
            .filter(|condition| documents.find(&condition.path.steps).is_some());
        present.map(|condition| condition.path.text.as_str()).collect()
    }
}

impl Condition {
    fn accepts(&self, field: &RawValue) -> bool {
        let order = || self.operand.order_of(field.get());
        match self.operator {
            Operator::Equal => self.operand.equals(field.get()),
            Operator::NotEqual => !self.operand.equals(field.get()),
            Operator::Less => order().is_some_and(Ordering::is_lt),
            Operator::AtMost => order().is_some_and(Ordering::is_le),
            Operator::Greater => order().is_some_and(Ordering::is_gt),
            Operator::AtLeast => order().is_some_and(Ordering::is_ge),
        }
    }
}

impl Operand {
    fn equals(&self, field: &str) -> bool {
        if let Some(text) = string_in(field) {
            return text == self.text;
        }
        match (&self.number, &self.json) {
            (Some(number), _) => ExactNumber::parse(field).as_ref() == Some(number),
            (None, Some(json)) => serde_json::from_str::<Value>(field).is_ok_and(|field| field == *json),
            (None, None) => false,
        }
    }

    /// Compares a field with this operand. Decimals are rendered as strings, so a string can count as a number.
    fn order_of(&self, field: &str) -> Option<Ordering> {
        let text = string_in(field);
        match &self.number {
            Some(number) => Some(ExactNumber::parse(text.as_deref().unwrap_or(field))?.cmp(number)),
            None => Some((*text?).cmp(&self.text)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ORDER: &str = r#" {"id": 7, "big": 123456789012345678901, "rate": 2.0, "price": "12.50", "code": "7",
        "at": "2026-01-31T12:00:00Z", "note": "rock and roll", "paid": true, "gift": null, "a.b": 1, "first name": "it's",
        "customer": {"country": "CZ"}, "items": [{"count": 2}], "tag": "<b>", "empty": "", "url": "/a?b=c"}"#;

    fn matches(filter: &str) -> bool {
        let parsed: Filter = filter.parse().unwrap_or_else(|error| panic!("{filter}: {error}"));
        parsed.matches(&Documents::new(&[ORDER.as_bytes()]))
    }

    #[test]
    fn conditions_are_understood_in_their_usual_spellings() {
        for filter in [
            "id=7",
            "id==7",
            "id == 7.0",
            ".id=7",
            "$.id=7",
            "id!=8",
            "id<>8",
            "id>6",
            "id>=7",
            "id<1e1",
            "id<=7",
            "id>-1",
            "rate=2",
            "code=7",
            "code='7'",
            "price>12.4",
            "price=12.50",
            "big=123456789012345678901",
            "big<123456789012345678902",
            "at>=2026-01-31",
            "note=rock and roll",
            r#"note="rock and roll""#,
            "paid=true",
            "gift=null",
            r#"["a.b"]=1"#,
            "first name=it's",
            "customer.country=CZ",
            "items.0.count=2",
            "items[0].count=2",
            r#"customer={"country":"CZ"}"#,
            "tag=<b>",
            "empty=",
            "note!='a b=c'",
            "code>'1,500'",
            "at<2026-01-31T12:30",
            "url=/a?b=c",
            "id=7 and paid=true",
            "id=8 OR paid=true",
            "id=7 && id=8 || code=7",
        ] {
            assert!(matches(filter), "{filter}");
        }
        for filter in [
            "id=8",
            "id!=7",
            r#"id="7""#,
            "id>7",
            "big=123456789012345678902",
            "missing!=1",
            "note>5",
            "id=7 and paid=false",
            "items[1].count=2",
        ] {
            assert!(!matches(filter), "{filter}");
        }
    }

    #[test]
    fn what_is_not_understood_is_refused() {
        for filter in [
            "",
            "id",
            "=7",
            "id===7",
            "id=>7",
            "id=<7",
            "id!==7",
            "note=~rock",
            "note~=rock",
            "id>",
            "id>true",
            "a..b=1",
            "items[*].count=2",
            "items[].count=2",
            "items.*.count=2",
            "items[-1].count=2",
            "(id=7)",
            "!id=7",
            "id=7 &&",
            "id=7 && paid",
            "id=7 and (a=1 or b=2)",
            r#"note="rock"#,
            r#""id"=7"#,
            "select(.id==7)",
            "not id=7",
            "id=7 and",
            "id=7 rate>1",
            "id=7, rate > 1",
            "id=7;paid=true",
            "price>1,500",
            "price>1.500,00",
            "price<1 500",
            "price>=$15",
            "price>15k",
            "price>.5",
            "price>010",
        ] {
            assert!(filter.parse::<Filter>().is_err(), "{filter}");
        }
    }

    #[test]
    fn the_first_view_that_has_a_field_decides() {
        let views: [&[u8]; 2] = [br#"{"event":{"id":1}}"#, br#"{"event":{"Closed":{"id":1}}}"#];
        let filter: Filter = "event.id=1 and event.Closed.id=1 or evnet=1".parse().unwrap();
        assert!(filter.matches(&Documents::new(&views)) && !filter.matches(&Documents::new(&views[..1])));
        assert_eq!(filter.paths_in(&Documents::new(&views)), ["event.id", "event.Closed.id"]);
    }
}
