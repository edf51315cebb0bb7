//! The private messages that carry a change from a replica to the leader, and its outcome back. Enums travel as their
//! names in the REST API.

use super::terms::{
    Contract, Deletion, RegisteredSchema, Registration, RegistryCode, RegistryError, SchemaBody,
    SubjectVersion, VersionChoice,
};
use ottla_core::Author;
use ottla_core::registry::{ConfigureSubject, DeleteVersions, SettingsChange};
use ottla_types::record::SubjectSettings;
use ottla_types::registry::{Compatibility, Mode, SchemaGuid, SchemaId, SchemaReference, SchemaType};

/// What a [`ChangeRequest`] means.
#[derive(Debug, PartialEq)]
pub(super) enum Change {
    Register(String, Registration),
    Delete(DeleteVersions),
    Configure(ConfigureSubject),
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct ChangeRequest {
    #[prost(string, tag = "1")]
    subject: String,
    #[prost(oneof = "ChangeKind", tags = "2, 3, 4, 5, 6, 7, 9")]
    kind: Option<ChangeKind>,
    #[prost(message, optional, tag = "8")]
    author: Option<AuthorMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct AuthorMessage {
    #[prost(string, tag = "1")]
    principal: String,
    #[prost(string, tag = "2")]
    host: String,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum ChangeKind {
    #[prost(message, boxed, tag = "2")]
    Register(Box<VersionMessage>),
    #[prost(message, tag = "3")]
    Delete(DeleteMessage),
    /// Only a replica of 0.1.1 sends this.
    #[prost(message, tag = "4")]
    SetConfig(ConfigMessage),
    #[prost(message, tag = "5")]
    RemoveConfig(()),
    #[prost(message, tag = "6")]
    SetMode(ModeMessage),
    #[prost(message, tag = "7")]
    RemoveMode(()),
    #[prost(message, boxed, tag = "9")]
    SetContract(Box<ContractMessage>),
}

/// A registration, or the version that it has led to.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct VersionMessage {
    #[prost(string, tag = "1")]
    schema_type: String,
    #[prost(string, tag = "2")]
    text: String,
    #[prost(message, repeated, tag = "3")]
    references: Vec<ReferenceMessage>,
    #[prost(string, optional, tag = "4")]
    metadata: Option<String>,
    #[prost(string, optional, tag = "5")]
    rule_set: Option<String>,
    #[prost(bool, tag = "6")]
    normalize: bool,
    #[prost(int32, optional, tag = "7")]
    id: Option<i32>,
    #[prost(int32, optional, tag = "8")]
    version: Option<i32>,
    #[prost(string, optional, tag = "9")]
    guid: Option<String>,
    /// In a response: the subject after its alias.
    #[prost(string, tag = "10")]
    subject: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ReferenceMessage {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "2")]
    subject: String,
    #[prost(int32, tag = "3")]
    version: i32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct DeleteMessage {
    /// None for all versions, and -1 for the latest.
    #[prost(int32, optional, tag = "1")]
    version: Option<i32>,
    #[prost(bool, tag = "2")]
    is_permanent: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ConfigMessage {
    #[prost(string, optional, tag = "1")]
    compatibility: Option<String>,
    #[prost(bool, optional, tag = "2")]
    normalize: Option<bool>,
    #[prost(string, optional, tag = "3")]
    alias: Option<String>,
}

impl From<SubjectSettings> for ConfigMessage {
    fn from(SubjectSettings { compatibility, normalize, alias, .. }: SubjectSettings) -> ConfigMessage {
        ConfigMessage { compatibility: compatibility.map(|level| level.to_string()), normalize, alias }
    }
}

impl ConfigMessage {
    fn into_settings(self) -> Option<SubjectSettings> {
        let compatibility = match self.compatibility {
            Some(name) => Some(Compatibility::from_name(&name)?),
            None => None,
        };
        Some(SubjectSettings { compatibility, normalize: self.normalize, alias: self.alias, mode: None })
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct ContractMessage {
    #[prost(message, required, tag = "1")]
    config: ConfigMessage,
    #[prost(string, optional, tag = "2")]
    compatibility_group: Option<String>,
    #[prost(string, optional, tag = "3")]
    default_metadata: Option<String>,
    #[prost(string, optional, tag = "4")]
    override_metadata: Option<String>,
    #[prost(string, optional, tag = "5")]
    default_rule_set: Option<String>,
    #[prost(string, optional, tag = "6")]
    override_rule_set: Option<String>,
    #[prost(bool, optional, tag = "7")]
    validate_fields: Option<bool>,
}

impl ContractMessage {
    fn new(settings: SubjectSettings, contract: Contract) -> ContractMessage {
        ContractMessage {
            config: settings.into(),
            compatibility_group: contract.compatibility_group,
            default_metadata: contract.default_metadata,
            override_metadata: contract.override_metadata,
            default_rule_set: contract.default_rule_set,
            override_rule_set: contract.override_rule_set,
            validate_fields: contract.validate_fields,
        }
    }

    fn into_change(self) -> Option<SettingsChange> {
        let contract = Contract {
            compatibility_group: self.compatibility_group,
            default_metadata: self.default_metadata,
            override_metadata: self.override_metadata,
            default_rule_set: self.default_rule_set,
            override_rule_set: self.override_rule_set,
            validate_fields: self.validate_fields,
        };
        Some(SettingsChange::SetConfig(self.config.into_settings()?, Box::new(contract)))
    }
}

#[derive(Clone, PartialEq, prost::Message)]
struct ModeMessage {
    #[prost(string, tag = "1")]
    mode: String,
    #[prost(bool, tag = "2")]
    force: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct ChangeResponse {
    /// 0 for success.
    #[prost(uint32, tag = "1")]
    code: u32,
    #[prost(string, tag = "2")]
    message: String,
    /// Of a registration.
    #[prost(message, optional, tag = "3")]
    pub(super) version: Option<VersionMessage>,
    /// Of a deletion.
    #[prost(int32, repeated, tag = "4")]
    pub(super) numbers: Vec<i32>,
}

impl From<Registration> for VersionMessage {
    fn from(Registration { body, normalize, id, version, guid }: Registration) -> VersionMessage {
        let reference =
            |SchemaReference { name, subject, version }| ReferenceMessage { name, subject, version };
        VersionMessage {
            schema_type: body.schema_type.to_string(),
            text: body.text.to_string(),
            references: body.references.into_iter().map(reference).collect(),
            metadata: body.metadata,
            rule_set: body.rule_set,
            normalize,
            id: id.map(|id| id.0),
            version,
            guid: guid.map(|guid| guid.to_string()),
            subject: String::new(),
        }
    }
}

impl From<SubjectVersion> for VersionMessage {
    fn from(SubjectVersion { subject, version, schema, .. }: SubjectVersion) -> VersionMessage {
        let RegisteredSchema { id, guid, body, .. } = schema;
        let named =
            Registration { body, normalize: false, id: Some(id), version: Some(version), guid: Some(guid) };
        VersionMessage { subject, ..named.into() }
    }
}

impl VersionMessage {
    fn into_registration(self) -> Option<Registration> {
        let reference =
            |ReferenceMessage { name, subject, version }| SchemaReference { name, subject, version };
        let body = SchemaBody {
            schema_type: SchemaType::from_name(&self.schema_type)?,
            text: self.text.into(),
            references: self.references.into_iter().map(reference).collect(),
            metadata: self.metadata,
            rule_set: self.rule_set,
        };
        let guid = self.guid.as_deref().and_then(SchemaGuid::parse);
        Some(Registration {
            body,
            normalize: self.normalize,
            id: self.id.map(SchemaId),
            version: self.version,
            guid,
        })
    }

    pub(super) fn into_version(mut self) -> Option<SubjectVersion> {
        let subject = std::mem::take(&mut self.subject);
        let Registration { body, id, version, guid, .. } = self.into_registration()?;
        let context = ottla_core::registry::names::context_of(&subject).to_owned();
        let schema = RegisteredSchema { context, id: id?, guid: guid?, body };
        Some(SubjectVersion { subject, version: version?, is_deleted: false, schema })
    }
}

impl From<DeleteVersions> for ChangeRequest {
    fn from(DeleteVersions { subject, version, deletion }: DeleteVersions) -> ChangeRequest {
        let version = version.map(|choice| match choice {
            VersionChoice::Latest => -1,
            VersionChoice::Number(number) => number,
        });
        let delete = DeleteMessage { version, is_permanent: deletion == Deletion::Permanent };
        ChangeRequest { subject, author: None, kind: Some(ChangeKind::Delete(delete)) }
    }
}

impl From<ConfigureSubject> for ChangeRequest {
    fn from(ConfigureSubject { scope, change }: ConfigureSubject) -> ChangeRequest {
        let kind = match change {
            SettingsChange::SetConfig(settings, contract) => {
                ChangeKind::SetContract(Box::new(ContractMessage::new(settings, *contract)))
            }
            SettingsChange::RemoveConfig => ChangeKind::RemoveConfig(()),
            SettingsChange::SetMode { mode, force } => {
                ChangeKind::SetMode(ModeMessage { mode: mode.to_string(), force })
            }
            SettingsChange::RemoveMode => ChangeKind::RemoveMode(()),
        };
        ChangeRequest { subject: scope, author: None, kind: Some(kind) }
    }
}

impl ChangeRequest {
    pub(super) fn by(self, author: Option<Author>) -> ChangeRequest {
        let author = author.map(|Author { principal, host }| AuthorMessage { principal, host });
        ChangeRequest { author, ..self }
    }

    pub(super) fn author(&self) -> Option<Author> {
        self.author.clone().map(|AuthorMessage { principal, host }| Author { principal, host })
    }

    pub(super) fn register(subject: &str, request: Registration) -> ChangeRequest {
        ChangeRequest {
            subject: subject.to_owned(),
            author: None,
            kind: Some(ChangeKind::Register(Box::new(request.into()))),
        }
    }

    /// None if it names something that this version does not know.
    pub(super) fn into_change(self) -> Option<Change> {
        let ChangeRequest { subject, kind, .. } = self;
        let change = match kind? {
            ChangeKind::Register(message) => {
                return Some(Change::Register(subject, message.into_registration()?));
            }
            ChangeKind::Delete(DeleteMessage { version, is_permanent }) => {
                let choice =
                    |number| if number < 0 { VersionChoice::Latest } else { VersionChoice::Number(number) };
                let deletion = if is_permanent { Deletion::Permanent } else { Deletion::Soft };
                return Some(Change::Delete(DeleteVersions {
                    subject,
                    version: version.map(choice),
                    deletion,
                }));
            }
            ChangeKind::SetConfig(config) => {
                SettingsChange::SetConfig(config.into_settings()?, Box::default())
            }
            ChangeKind::SetContract(contract) => contract.into_change()?,
            ChangeKind::RemoveConfig(()) => SettingsChange::RemoveConfig,
            ChangeKind::SetMode(ModeMessage { mode, force }) => {
                SettingsChange::SetMode { mode: Mode::from_name(&mode)?, force }
            }
            ChangeKind::RemoveMode(()) => SettingsChange::RemoveMode,
        };
        Some(Change::Configure(ConfigureSubject { scope: subject, change }))
    }
}

impl From<RegistryError> for ChangeResponse {
    fn from(RegistryError { code, message }: RegistryError) -> ChangeResponse {
        ChangeResponse { code: code as u32, message, ..ChangeResponse::default() }
    }
}

impl ChangeResponse {
    pub(super) fn into_result(self) -> Result<ChangeResponse, RegistryError> {
        if self.code == 0 {
            return Ok(self);
        }
        let code = RegistryCode::ALL.into_iter().find(|code| *code as u32 == self.code);
        Err(code.unwrap_or(RegistryCode::Forwarding).because(self.message))
    }
}
