//! The terms of the schema registry, under the names of Confluent's REST API.

use std::fmt;

/// Defines an enum whose variants have a name in the REST API and a number in the log.
macro_rules! named {
    ($(#[$doc:meta])* $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $number:literal $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum $name {
            $($(#[$variant_doc])* $variant = $number,)*
        }

        impl $name {
            /// Every value.
            pub const ALL: &[$name] = &[$($name::$variant),*];

            /// Its name in the REST API.
            pub fn name(self) -> &'static str {
                match self {
                    $($name::$variant => $text,)*
                }
            }

            /// The value with this name, in upper or lower case.
            pub fn from_name(name: &str) -> Option<$name> {
                $name::ALL.iter().copied().find(|value| value.name().eq_ignore_ascii_case(name))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

named! {
    /// The language of a schema.
    SchemaType {
        /// Apache Avro.
        #[default]
        Avro = 0 "AVRO",
        /// Protocol Buffers.
        Protobuf = 1 "PROTOBUF",
        /// JSON Schema.
        Json = 2 "JSON",
    }
}

named! {
    /// What a new version of a subject must be compatible with.
    Compatibility {
        /// Anything may follow.
        None = 0 "NONE",
        /// The new version reads the data of the latest one.
        #[default]
        Backward = 1 "BACKWARD",
        /// The new version reads the data of all versions.
        BackwardTransitive = 2 "BACKWARD_TRANSITIVE",
        /// The latest version reads the data of the new one.
        Forward = 3 "FORWARD",
        /// All versions read the data of the new one.
        ForwardTransitive = 4 "FORWARD_TRANSITIVE",
        /// Backward and forward.
        Full = 5 "FULL",
        /// Backward and forward, with all versions.
        FullTransitive = 6 "FULL_TRANSITIVE",
    }
}

named! {
    /// Which changes a subject or a context accepts.
    Mode {
        /// All ordinary changes.
        #[default]
        ReadWrite = 0 "READWRITE",
        /// None.
        ReadOnly = 1 "READONLY",
        /// None, whatever the mode of a subject says.
        ReadOnlyOverride = 2 "READONLY_OVERRIDE",
        /// Schemas with given ids and versions, without a check of compatibility.
        Import = 3 "IMPORT",
    }
}

/// The number of a schema in its context. Records carry it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SchemaId(pub i32);

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The name of a schema in all contexts and registries. A header of a record may carry it in place of the id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SchemaGuid(pub [u8; 16]);

impl SchemaGuid {
    /// Reads 32 hexadecimal digits, with or without hyphens.
    pub fn parse(text: &str) -> Option<SchemaGuid> {
        let digits: String = text.chars().filter(|character| *character != '-').take(33).collect();
        if digits.len() != 32 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
            return None;
        }
        u128::from_str_radix(&digits, 16).ok().map(|number| SchemaGuid(number.to_be_bytes()))
    }
}

impl fmt::Display for SchemaGuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, byte) in self.0.iter().enumerate() {
            let hyphen = if matches!(index, 4 | 6 | 8 | 10) { "-" } else { "" };
            write!(f, "{hyphen}{byte:02x}")?;
        }
        Ok(())
    }
}

/// A version of a subject that a schema uses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SchemaReference {
    /// How the schema names it: Avro's full name, Protobuf's import path, or the URL of a `$ref`.
    pub name: String,
    /// The subject, as the client has written it.
    pub subject: String,
    /// The version.
    pub version: i32,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_guid_is_written_like_a_uuid() {
        let text = "0123abcd-4567-89ef-0011-223344556677";
        assert_eq!(SchemaGuid::parse(text).unwrap().to_string(), text);
        assert_eq!(SchemaGuid::parse("+123abcd-4567-89ef-0011-223344556677"), None);
        assert_eq!(SchemaGuid::parse("0123abcd"), None);
    }
}
