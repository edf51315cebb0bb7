//! JSON Schema.

use crate::error::SchemaError;
use crate::language::{Language, Source};

pub(crate) fn parse(_: Source<'_>) -> Result<Box<dyn Language>, SchemaError> {
    Err(SchemaError::Invalid("JSON Schema is not implemented".to_owned()))
}
