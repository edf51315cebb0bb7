//! The schema registry.

use super::field::{DecodeError, Field, Reader, fields};
use crate::span::FieldValue;
use ottla_types::record::{
    ContextRestored, Contract, ContractConfigured, SchemaContent, SchemaDigest, SchemaRestored, StoredSchema,
    SubjectConfigured, SubjectSettings, VersionRegistered, VersionsDeleted, VersionsRemoved,
};
use ottla_types::registry::{Compatibility, Mode, SchemaGuid, SchemaId, SchemaReference, SchemaType};

fields! {
    SchemaReference { name, subject, version }
    SchemaContent { schema_type, text, references, metadata, rule_set }
    StoredSchema { context, id, guid, digest, content }
    VersionRegistered { subject, version, id, is_deleted, schema }
    VersionsDeleted { subject, first, last }
    VersionsRemoved { subject, versions, ids }
    SubjectSettings { compatibility, normalize, alias, mode }
    SubjectConfigured { scope, settings }
    Contract {
        compatibility_group, default_metadata, override_metadata, default_rule_set, override_rule_set, validate_fields
    }
    ContractConfigured { scope, contract }
    SchemaRestored { schema }
    ContextRestored { context, max_id }
}

/// Stores an enum as the byte of its discriminant.
macro_rules! named {
    ($($kind:ident $word:literal;)*) => {$(
        impl Field for $kind {
            const WORD: &'static str = $word;
            fn put(&self, out: &mut Vec<u8>) {
                (*self as u8).put(out);
            }
            fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                let pick = |number| $kind::ALL.iter().copied().find(|value| *value as u8 == number);
                let value = input.choice($word, pick)?;
                input.set_value(|| FieldValue::Named(i64::from(value as u8), value.name()));
                Ok(value)
            }
        }
    )*};
}
named! {
    SchemaType "schema type";
    Compatibility "compatibility";
    Mode "mode";
}

/// Stores 16 bytes, which a dump shows like a UUID.
macro_rules! hashes {
    ($($kind:ident $word:literal;)*) => {$(
        impl Field for $kind {
            const WORD: &'static str = $word;
            fn put(&self, out: &mut Vec<u8>) {
                out.extend(self.0);
            }
            fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
                let bytes = input.array()?;
                input.set_value(|| FieldValue::Text(SchemaGuid(bytes).to_string()));
                Ok($kind(bytes))
            }
        }
    )*};
}
hashes! {
    SchemaGuid "guid";
    SchemaDigest "digest";
}

impl Field for SchemaId {
    const WORD: &'static str = "schema id";
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }
    fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        i32::take(input).map(SchemaId)
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::record::generators::{few, round_trip};
    use ottla_types::record::LogRecord;
    use proptest::prelude::*;
    use proptest::{option, sample::select};
    use std::sync::Arc;

    const TEXT: &str = ".{0,8}";

    fn any_id() -> impl Strategy<Value = SchemaId> {
        any::<i32>().prop_map(SchemaId)
    }

    fn any_schema() -> impl Strategy<Value = Arc<StoredSchema>> {
        let reference = (TEXT, TEXT, any::<i32>()).prop_map(|(name, subject, version)| SchemaReference {
            name,
            subject,
            version,
        });
        let content = (select(SchemaType::ALL), TEXT, few(reference), option::of(TEXT), option::of(TEXT))
            .prop_map(|(schema_type, text, references, metadata, rule_set)| SchemaContent {
                schema_type,
                text: text.into(),
                references,
                metadata,
                rule_set,
            });
        let guid = any::<[u8; 16]>().prop_map(SchemaGuid);
        let digest = any::<[u8; 16]>().prop_map(SchemaDigest);
        (TEXT, any_id(), guid, digest, content).prop_map(|(context, id, guid, digest, content)| {
            Arc::new(StoredSchema { context, id, guid, digest, content })
        })
    }

    fn any_settings() -> impl Strategy<Value = SubjectSettings> {
        let compatibility = option::of(select(Compatibility::ALL));
        (compatibility, any::<Option<bool>>(), option::of(TEXT), option::of(select(Mode::ALL))).prop_map(
            |(compatibility, normalize, alias, mode)| SubjectSettings {
                compatibility,
                normalize,
                alias,
                mode,
            },
        )
    }

    fn any_contract() -> impl Strategy<Value = Arc<Contract>> {
        (std::array::from_fn::<_, 5, _>(|_| option::of(TEXT)), any::<Option<bool>>()).prop_map(
            |(texts, validate_fields)| {
                let [
                    compatibility_group,
                    default_metadata,
                    override_metadata,
                    default_rule_set,
                    override_rule_set,
                ] = texts;
                Arc::new(Contract {
                    compatibility_group,
                    default_metadata,
                    override_metadata,
                    default_rule_set,
                    override_rule_set,
                    validate_fields,
                })
            },
        )
    }

    pub(crate) fn any_record() -> impl Strategy<Value = LogRecord> {
        prop_oneof![
            (TEXT, any::<i32>(), any_id(), any::<bool>(), option::of(any_schema())).prop_map(
                |(subject, version, id, is_deleted, schema)| {
                    VersionRegistered { subject, version, id, is_deleted, schema }.into()
                }
            ),
            (TEXT, any::<i32>(), any::<i32>()).prop_map(|(subject, first, last)| VersionsDeleted {
                subject,
                first,
                last
            }
            .into()),
            (TEXT, few(any::<i32>()), few(any_id())).prop_map(|(subject, versions, ids)| VersionsRemoved {
                subject,
                versions,
                ids
            }
            .into()),
            (TEXT, any_settings()).prop_map(|(scope, settings)| SubjectConfigured { scope, settings }.into()),
            (TEXT, any_contract())
                .prop_map(|(scope, contract)| ContractConfigured { scope, contract }.into()),
            any_schema().prop_map(|schema| SchemaRestored { schema }.into()),
            (TEXT, any_id()).prop_map(|(context, max_id)| ContextRestored { context, max_id }.into()),
        ]
    }

    proptest! {
        #[test]
        fn is_read_as_written(record in any_record()) {
            round_trip(&record)?;
        }
    }
}
