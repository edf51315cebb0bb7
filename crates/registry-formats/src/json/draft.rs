//! The drafts and their keywords.

use serde_json::Value;

/// A version of JSON Schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Draft {
    V4,
    V6,
    V7,
    /// Without `$schema`: draft 7, and also `prefixItems`, which pydantic writes for tuples.
    #[default]
    Undeclared,
    V2019,
    V2020,
}

impl Draft {
    /// The draft that `$schema` names, however the URL is spelled.
    pub(super) fn declared_by(schema: &Value) -> Option<Draft> {
        let (_, version) = schema.get("$schema")?.as_str()?.rsplit_once("draft")?;
        let mut digits =
            version.trim_start_matches(['-', '/', '0']).split(|next: char| !next.is_ascii_digit());
        match digits.next()? {
            "3" | "4" => Some(Draft::V4),
            "6" => Some(Draft::V6),
            "7" => Some(Draft::V7),
            "2019" => Some(Draft::V2019),
            "2020" => Some(Draft::V2020),
            _ => None,
        }
    }

    /// Whether a keyword restricts values in this draft. All others are annotations.
    pub(super) fn validates(self, keyword: &str) -> bool {
        match keyword {
            "$ref" | "type" | "enum" | "allOf" | "anyOf" | "oneOf" | "not" => true,
            "minimum" | "maximum" | "exclusiveMinimum" | "exclusiveMaximum" | "multipleOf" => true,
            "minLength" | "maxLength" | "pattern" | "items" | "minItems" | "maxItems" | "uniqueItems" => true,
            "properties" | "patternProperties" | "additionalProperties" => true,
            "required" | "minProperties" | "maxProperties" => true,
            "const" | "contains" | "propertyNames" => self >= Draft::V6,
            "if" => self >= Draft::V7,
            "dependencies" => self < Draft::V2019,
            "dependentRequired" | "dependentSchemas" | "minContains" | "maxContains" => self >= Draft::V2019,
            "unevaluatedItems" | "unevaluatedProperties" => self >= Draft::V2019,
            "$recursiveRef" => self == Draft::V2019,
            "prefixItems" => matches!(self, Draft::Undeclared | Draft::V2020),
            "$dynamicRef" => self == Draft::V2020,
            _ => false,
        }
    }

    /// Whether `$ref` hides the keywords next to it.
    pub(super) fn ignores_siblings_of_ref(self) -> bool {
        self < Draft::V2019
    }

    /// The URL or the anchor that a subschema gives itself.
    pub(super) fn id(self, schema: &Value) -> Option<&str> {
        let legacy = || schema.get("id").filter(|_| self == Draft::V4);
        schema.get("$id").or_else(legacy)?.as_str()
    }
}
