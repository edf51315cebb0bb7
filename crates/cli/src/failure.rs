//! Why a command failed: one sentence, and what to do about it where that is known.

use ottla_client::{ClientError, SecurityError};
use ottla_import::{Cause, ImportFailure};
use ottla_salvage::{OpenError, SalvageError};
use ottla_wire::ErrorCode;
use std::fmt;
use std::io;
use std::sync::OnceLock;

/// Why a command failed.
#[derive(Debug)]
pub(crate) struct Failure {
    what: String,
    remedy: Option<String>,
    code: Option<ErrorCode>,
    quiet: bool,
    is_outage: bool,
    status: u8,
}

/// The exit status of a command that failed.
const FAILED: u8 = 1;
/// The exit status that clap uses for wrong flags.
const WRONG_USAGE: u8 = 2;
/// The exit status of a command that found faults in its input.
const FOUND_FAULTS: u8 = 3;
/// The exit status of a command that found its data damaged.
const DAMAGED: u8 = 1;
/// The exit status of a command that could not read its data.
const UNREADABLE: u8 = 2;

impl Failure {
    pub(crate) fn new(what: impl Into<String>) -> Failure {
        Failure {
            what: what.into(),
            remedy: None,
            code: None,
            quiet: false,
            is_outage: false,
            status: FAILED,
        }
    }

    /// The command found faults in its input.
    pub(crate) fn faults(what: impl Into<String>) -> Failure {
        Failure { status: FOUND_FAULTS, ..Failure::new(what) }
    }

    /// The flags contradict each other.
    pub(crate) fn usage(what: impl Into<String>) -> Failure {
        Failure { status: WRONG_USAGE, ..Failure::new(what) }
    }

    /// The data is damaged.
    pub(crate) fn damaged(what: impl Into<String>) -> Failure {
        Failure { status: DAMAGED, ..Failure::new(what) }
    }

    /// The data cannot be read at all.
    pub(crate) fn unreadable(what: impl Into<String>) -> Failure {
        Failure { status: UNREADABLE, ..Failure::new(what) }
    }

    /// Changes the exit status to 2, for commands that use status 1 to report findings.
    pub(crate) fn into_unreadable(self) -> Failure {
        Failure { status: UNREADABLE, ..self }
    }

    /// The exit status of the command.
    pub(crate) fn status(&self) -> u8 {
        self.status
    }

    /// Adds a sentence that says what to do.
    pub(crate) fn remedy(mut self, remedy: impl Into<String>) -> Failure {
        self.remedy = Some(remedy.into());
        self
    }

    /// Drops advice that is meant for another command.
    pub(crate) fn without_remedy(self) -> Failure {
        Failure { remedy: None, ..self }
    }

    /// Adds a sentence after the remedy.
    pub(crate) fn also(mut self, sentence: &str) -> Failure {
        let first = self.remedy.take().map(|remedy| remedy + " ").unwrap_or_default();
        self.remedy(first + sentence)
    }

    /// Replaces the remedy with the known name that is closest to `name`, if one is close enough for a typo.
    pub(crate) fn suggest(self, name: &str, known: impl IntoIterator<Item = impl AsRef<str>>) -> Failure {
        let name = name.to_lowercase();
        let limit = (name.chars().count() / 3).clamp(1, 4);
        let distances = known
            .into_iter()
            .map(|known| (strsim::osa_distance(&name, &known.as_ref().to_lowercase()), known));
        match distances.min_by_key(|(distance, _)| *distance) {
            Some((distance, known)) if distance <= limit => {
                self.remedy(format!("Did you mean {:?}?", known.as_ref()))
            }
            _ => self,
        }
    }

    /// Marks the failure as an outage, which may resolve on its own.
    pub(crate) fn into_outage(self) -> Failure {
        Failure { is_outage: true, ..self }
    }

    /// Prefixes the message with where the failure happened.
    pub(crate) fn within(self, place: &str) -> Failure {
        Failure { what: format!("{place}: {}", self.what), ..self }
    }

    /// What failed, without the remedy and the full stop.
    pub(crate) fn what(&self) -> &str {
        self.what.trim_end_matches('.')
    }

    /// Leaves out the error code, for a failure that is only a warning.
    pub(crate) fn without_code(self) -> Failure {
        Failure { code: None, ..self }
    }

    /// The error code, if a broker refused.
    pub(crate) fn code(&self) -> Option<ErrorCode> {
        self.code
    }

    /// True if the reader of the output has closed it: then there is nothing to report.
    pub(crate) fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Whether the cluster, or a part of it, did not answer. The same command may succeed later.
    pub(crate) fn is_outage(&self) -> bool {
        self.is_outage
    }
}

/// Joins an error with one problem per line into a single line, because a failure would show line breaks as `\n`.
pub(crate) fn in_one_line(problems: impl fmt::Display) -> String {
    Vec::from_iter(problems.to_string().lines().map(|line| line.trim().trim_end_matches('.'))).join("; ")
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.what())?;
        match &self.remedy {
            Some(remedy) => write!(f, ". {remedy}")?,
            None => f.write_str(".")?,
        }
        self.code.map_or(Ok(()), |code| write!(f, " [{}]", code.name()))
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        let quiet = error.kind() == io::ErrorKind::BrokenPipe;
        Failure { quiet, ..Failure::new(format!("cannot write the output: {error}")) }
    }
}

impl From<SecurityError> for Failure {
    fn from(error: SecurityError) -> Failure {
        Failure::new(error.to_string())
    }
}

impl From<OpenError> for Failure {
    fn from(error: OpenError) -> Failure {
        Failure::unreadable(error.to_string())
    }
}

impl From<SalvageError> for Failure {
    fn from(error: SalvageError) -> Failure {
        let failure = Failure::unreadable(error.to_string());
        match error {
            SalvageError::NotEmpty { .. } => {
                failure.remedy("Specify a new directory with --to; nothing was written.")
            }
            SalvageError::Open(_)
            | SalvageError::Run(_)
            | SalvageError::Copy { .. }
            | SalvageError::Changed
            | SalvageError::Write(_) => failure,
        }
    }
}

impl From<ImportFailure> for Failure {
    fn from(error: ImportFailure) -> Failure {
        let what = error.what();
        let failure = match *error.cause {
            Cause::Source(error) => error.into(),
            Cause::Outage(_) => Failure::new(what).into_outage(),
            Cause::Usage(_) => Failure::usage(what),
            Cause::UnknownTopic { name, known } => Failure::new(what).suggest(&name, known),
            Cause::Other(_) => Failure::new(what),
        };
        Failure { remedy: error.remedy.or(failure.remedy), ..failure }
    }
}

impl From<Failure> for ImportFailure {
    fn from(failure: Failure) -> ImportFailure {
        let cause = if failure.is_outage { Cause::Outage } else { Cause::Other };
        ImportFailure { cause: Box::new(cause(failure.what().to_owned())), remedy: failure.remedy }
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Failure {
        let is_outage = error.is_retriable()
            || matches!(error, ClientError::Unreachable { .. } | ClientError::Timeout { .. });
        let failure = Failure { code: error.code(), is_outage, ..Failure::new(sentence(&error)) };
        match remedy(&error) {
            Some(remedy) => failure.remedy(remedy),
            None => failure,
        }
    }
}

/// The principal that this process logs in as, used to explain authorization errors that come without a message.
static PRINCIPAL: OnceLock<String> = OnceLock::new();

/// Sets the principal to name in authorization errors.
pub(crate) fn name_principal(principal: String) {
    PRINCIPAL.get_or_init(|| principal);
}

/// The operation that an ACL must grant for a request that was refused with this code.
fn needed_operation(code: ErrorCode, api: &str) -> Option<&'static str> {
    let kinds = [
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    ];
    if !kinds.contains(&code) {
        return None;
    }
    Some(match api {
        "OffsetDelete" if code == ErrorCode::TOPIC_AUTHORIZATION_FAILED => "READ",
        "Fetch" | "OffsetCommit" | "JoinGroup" | "SyncGroup" | "Heartbeat" | "ConsumerGroupHeartbeat" => {
            "READ"
        }
        "AlterShareGroupOffsets" | "DescribeProducers" => "READ",
        "Produce" | "InitProducerId" | "AddPartitionsToTxn" | "EndTxn" => "WRITE",
        "CreateTopics" => "CREATE",
        "DeleteTopics" | "DeleteRecords" | "DeleteGroups" | "OffsetDelete" => "DELETE",
        "CreatePartitions" => "ALTER",
        "DescribeConfigs" => "DESCRIBE_CONFIGS",
        "IncrementalAlterConfigs" => "ALTER_CONFIGS",
        "Metadata" | "ListOffsets" | "OffsetFetch" | "FindCoordinator" | "DescribeGroups" => "DESCRIBE",
        "ConsumerGroupDescribe" | "DescribeTransactions" => "DESCRIBE",
        _ => return None,
    })
}

/// Describes an error without repetition, using the broker's message if it sent one, or else the code's meaning.
fn sentence(error: &ClientError) -> String {
    let ClientError::Kafka { code, api, about, message } = error else { return error.to_string() };
    if let Some(operation) = needed_operation(*code, api) {
        let principal = PRINCIPAL.get().map_or("this client", String::as_str);
        let kind = code.name().trim_end_matches("_AUTHORIZATION_FAILED").replace('_', " ").to_lowercase();
        return format!(
            "{about}: {principal} lacks the {operation} permission on the {kind}; an ACL can grant it"
        );
    }
    let missing = [
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        ErrorCode::GROUP_ID_NOT_FOUND,
        ErrorCode::TRANSACTIONAL_ID_NOT_FOUND,
    ];
    let normalized = |text: &str| text.to_lowercase().replace('"', "'");
    match message {
        Some(message) if normalized(message).contains(&normalized(about)) => message.clone(),
        Some(message) => format!("{about}: {message}"),
        None if missing.contains(code) => format!("{about} does not exist"),
        None => format!("{about}: {}", code.meaning()),
    }
}

fn remedy(error: &ClientError) -> Option<&'static str> {
    match error {
        ClientError::Unreachable { reason }
            if ["closed", "reset"].iter().any(|word| reason.contains(word)) =>
        {
            Some(
                "The broker closed the connection at once. It may be starting, or have reached max.connections or its \
             limit of open files; check its log.",
            )
        }
        ClientError::Unreachable { .. } => {
            Some("Start a broker with `ottla serve`, or point --bootstrap-server HOST:PORT at a running one.")
        }
        ClientError::ConnectionLost { peer, .. } if peer.contains("where broker") => {
            Some("Set the broker's advertised address to one that this machine can reach.")
        }
        ClientError::ConnectionLost { .. } => Some(
            "If the listener requires a login, use --sasl-user and --sasl-password-file, or \
             --command-config. Otherwise, check the broker's log.",
        ),
        ClientError::Timeout { last: Some(last), .. } => {
            remedy(last).or(Some("Try again, or wait longer with --timeout."))
        }
        ClientError::Timeout { .. } => {
            Some("Check whether the broker is overloaded, or wait longer with --timeout.")
        }
        ClientError::Malformed { .. } => {
            Some("Check that the address belongs to a plaintext listener of a Kafka broker.")
        }
        ClientError::Incompatible { .. } => {
            Some("Point --bootstrap-server at a Kafka listener; if it uses TLS, check --tls-ca.")
        }
        ClientError::Unsupported { .. } => Some("This requires Ottla, or Apache Kafka 4.0 or later."),
        ClientError::Kafka { code, .. } => remedy_for_code(*code),
        ClientError::Misuse(_) => None,
    }
}

fn remedy_for_code(code: ErrorCode) -> Option<&'static str> {
    Some(match code {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => "Run `ottla topic list` to see the topics.",
        ErrorCode::TOPIC_ALREADY_EXISTS => "Use --if-not-exists to keep it as it is, or choose another name.",
        ErrorCode::INVALID_REPLICATION_FACTOR => {
            "Use a --replication-factor no larger than the number of brokers."
        }
        ErrorCode::OFFSET_OUT_OF_RANGE => {
            "Run `ottla topic offsets TOPIC` to see where each partition begins and ends."
        }
        ErrorCode::GROUP_ID_NOT_FOUND => "Run `ottla group list` to see the groups.",
        ErrorCode::NON_EMPTY_GROUP => "Run `ottla group describe GROUP` to see which members to stop.",
        ErrorCode::TRANSACTIONAL_ID_NOT_FOUND => "Run `ottla txn list` to see the transactional ids.",
        ErrorCode::PRODUCER_FENCED | ErrorCode::INVALID_PRODUCER_EPOCH => {
            "Another producer has taken over this transactional id, or the transaction timed out."
        }
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED => {
            "Log in as a user with an ACL on the cluster; `ottla acl add --cluster --principal User:NAME --operation OPERATION` creates one."
        }
        ErrorCode::SECURITY_DISABLED => "Start the broker with authorizer.class.name to use ACLs.",
        ErrorCode::MESSAGE_TOO_LARGE => {
            "Run `ottla topic alter TOPIC --config max.message.bytes=SIZE`, or send smaller records."
        }
        _ => return None,
    })
}

/// Turns an error code of a response into a failure. `about` names the resource; `message` is that of the response.
pub(crate) fn refused(
    code: i16,
    api: &'static str,
    about: impl FnOnce() -> String,
    message: Option<&str>,
) -> Result<(), Failure> {
    let code = ErrorCode(code);
    if code.is_none() {
        return Ok(());
    }
    let message = message.filter(|text| !text.is_empty()).map(str::to_owned);
    Err(ClientError::Kafka { code, api, about: about(), message }.into())
}
