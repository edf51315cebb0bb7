//! Apache Avro.

use crate::error::SchemaError;
use crate::language::{Language, Source};

pub(crate) fn parse(_: Source<'_>) -> Result<Box<dyn Language>, SchemaError> {
    Err(SchemaError::Invalid("Apache Avro is not implemented".to_owned()))
}
