//! Everything that [`crate::Shard::step`] takes: time, durability, and the commands of each state machine.

use crate::acls::{self, AclCommand};
use crate::author::{Attributed, Author};
use crate::catalog::{self, CatalogCommand};
use crate::delegation_tokens::{self, DelegationTokenCommand};
use crate::effect::Ticket;
use crate::groups::share::{self, ShareCommand};
use crate::groups::{self, GroupCommand};
use crate::import::{self, ImportCommand};
use crate::nodes::{self, NodeCommand};
use crate::offsets::{self, OffsetCommand};
use crate::outboxes::{self, OutboxCommand};
use crate::partitions::{self, PartitionCommand};
use crate::quotas::{self, QuotaCommand};
use crate::registry::{self, RegistryCommand};
use crate::rewinds::{self, RewindCommand};
use crate::transactions::{self, TransactionCommand};
use crate::users::{self, UserCommand};
use ottla_types::LogPosition;

/// One event for [`crate::Shard::step`].
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// [`crate::Shard::deadline`] was reached.
    Tick,
    /// Everything in the log before this position is durable.
    Durable(LogPosition),
    /// See [`Attributed`].
    Attributed(Author, Box<Input>),
    /// A command for the topics and the configuration.
    Catalog(CatalogCommand),
    /// A command for partitions.
    Partitions(PartitionCommand),
    /// A command for transactional ids and producer ids.
    Transactions(TransactionCommand),
    /// A command for consumer groups.
    Groups(GroupCommand),
    /// A command for share groups.
    ShareGroups(ShareCommand),
    /// A command for the offsets of groups.
    Offsets(OffsetCommand),
    /// A command for the rewinds of groups.
    Rewinds(RewindCommand),
    /// A command of an outbox's relay.
    Outboxes(OutboxCommand),
    /// A command for ACLs.
    Acls(AclCommand),
    /// A command for users.
    Users(UserCommand),
    /// A command for client quotas.
    Quotas(QuotaCommand),
    /// A command for delegation tokens.
    DelegationTokens(DelegationTokenCommand),
    /// A command of an import.
    Import(ImportCommand),
    /// A command for the nodes of a cluster.
    Nodes(NodeCommand),
    /// A command for the schema registry.
    Registry(RegistryCommand),
}

/// A command, and the type of the reply that every step with it leads to, at once or later.
pub trait Command: Sized + Send + 'static {
    /// The reply.
    type Reply: Send + 'static;

    /// The input that carries this command; the reply goes to `ticket`.
    fn into_input(self, ticket: Ticket<Self::Reply>) -> Input;
}

impl<C: Command> Command for Attributed<C> {
    type Reply = C::Reply;

    fn into_input(self, ticket: Ticket<C::Reply>) -> Input {
        let input = self.command.into_input(ticket);
        match self.author {
            Some(author) => Input::Attributed(author, Box::new(input)),
            None => input,
        }
    }
}

/// Gives each command its reply and its place in the inputs of its machine.
macro_rules! commands {
    ($($input:ident($machine:ident) { $($module:ident::$command:ident -> $reply:ident,)* })*) => {$($(
        impl Command for $module::$command {
            type Reply = $module::$reply;

            fn into_input(self, ticket: Ticket<Self::Reply>) -> Input {
                Input::$input($machine::$command(self, ticket))
            }
        }
    )*)*};
}

commands! {
    Catalog(CatalogCommand) {
        catalog::CreateTopics -> CreateTopicsReply,
        catalog::CreateOffsetsTopic -> CreateOffsetsTopicReply,
        catalog::DeleteTopics -> DeleteTopicsReply,
        catalog::UndeleteTopic -> UndeleteTopicReply,
        catalog::CreatePartitions -> CreatePartitionsReply,
        catalog::AlterConfigs -> AlterConfigsReply,
    }
    Partitions(PartitionCommand) {
        partitions::Produce -> ProduceReply,
        partitions::WriteTxnMarkers -> WriteTxnMarkersReply,
        partitions::DeleteRecords -> DeleteRecordsReply,
    }
    Transactions(TransactionCommand) {
        transactions::InitProducerId -> InitProducerIdReply,
        transactions::AddPartitionsToTxn -> AddPartitionsToTxnReply,
        transactions::AddOffsetsToTxn -> AddOffsetsToTxnReply,
        transactions::EndTxn -> EndTxnReply,
        transactions::AbortTransaction -> AbortTransactionReply,
    }
    Groups(GroupCommand) {
        groups::JoinGroup -> JoinGroupReply,
        groups::SyncGroup -> SyncGroupReply,
        groups::Heartbeat -> HeartbeatReply,
        groups::ConsumerHeartbeat -> ConsumerHeartbeatReply,
        groups::StreamsHeartbeat -> StreamsHeartbeatReply,
        groups::LeaveGroup -> LeaveGroupReply,
        groups::DeleteGroups -> DeleteGroupsReply,
    }
    ShareGroups(ShareCommand) {
        share::ShareHeartbeat -> ShareHeartbeatReply,
        share::Acquire -> AcquireReply,
        share::Acknowledge -> AcknowledgeReply,
        share::ArchiveDeadLetters -> ArchiveDeadLettersReply,
        share::SetStartOffsets -> SetStartOffsetsReply,
        share::DeleteShareOffsets -> DeleteShareOffsetsReply,
    }
    Offsets(OffsetCommand) {
        offsets::CommitOffsets -> CommitOffsetsReply,
        offsets::StageOffsets -> StageOffsetsReply,
        offsets::DeleteOffsets -> DeleteOffsetsReply,
    }
    Rewinds(RewindCommand) {
        rewinds::RewindGroups -> RewindGroupsReply,
        rewinds::NoteReload -> NoteReloadReply,
    }
    Outboxes(OutboxCommand) {
        outboxes::ClaimOutbox -> OutboxReply,
        outboxes::AdvanceOutbox -> OutboxReply,
        outboxes::DeclareOutbox -> DeclareReply,
        outboxes::PauseOutbox -> OutboxChangeReply,
        outboxes::LinkInputs -> OutboxChangeReply,
        outboxes::ChangeLink -> OutboxChangeReply,
    }
    Acls(AclCommand) {
        acls::CreateAcls -> CreateAclsReply,
        acls::DeleteAcls -> DeleteAclsReply,
    }
    Users(UserCommand) {
        users::AlterScram -> AlterScramReply,
    }
    Quotas(QuotaCommand) {
        quotas::AlterQuotas -> AlterQuotasReply,
    }
    DelegationTokens(DelegationTokenCommand) {
        delegation_tokens::CreateToken -> CreateTokenReply,
        delegation_tokens::RenewToken -> RenewTokenReply,
        delegation_tokens::ExpireToken -> ExpireTokenReply,
    }
    Import(ImportCommand) {
        import::ImportRecords -> ImportReply,
        import::FinishImport -> ImportReply,
    }
    Nodes(NodeCommand) {
        nodes::DeclareSettings -> DeclareSettingsReply,
        nodes::RegisterNode -> RegisterNodeReply,
        nodes::UnregisterNode -> UnregisterNodeReply,
        nodes::RaiseLevel -> RaiseLevelReply,
        nodes::ReserveObjects -> ReserveObjectsReply,
        nodes::CloseObjects -> CloseObjectsReply,
    }
    Registry(RegistryCommand) {
        registry::RegisterSchema -> RegisterSchemaReply,
        registry::DeleteVersions -> DeleteVersionsReply,
        registry::ConfigureSubject -> ConfigureSubjectReply,
    }
}
