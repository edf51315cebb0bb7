//! One file for each Kafka API, what they share in `common`, and the dispatch table with a row for each.
//!
//! Each API has a file whose `answer(ctx, session, request, version)` returns the response, an [`Outcome`], or a
//! `Result` whose error closes the connection. To serve another API, write its file and add its row. [`dispatch`]
//! serves requests by the table.

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod add_raft_voter;
mod alter_client_quotas;
mod alter_configs;
mod alter_partition_reassignments;
mod alter_replica_log_dirs;
mod alter_share_group_offsets;
mod alter_user_scram_credentials;
mod api_versions;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod create_acls;
mod create_delegation_token;
mod create_partitions;
mod create_topics;
mod delete_acls;
mod delete_groups;
mod delete_records;
mod delete_share_group_offsets;
mod delete_topics;
mod describe_acls;
mod describe_client_quotas;
mod describe_cluster;
mod describe_configs;
mod describe_delegation_token;
mod describe_groups;
mod describe_log_dirs;
mod describe_producers;
mod describe_quorum;
mod describe_share_group_offsets;
mod describe_topic_partitions;
mod describe_transactions;
mod describe_user_scram_credentials;
mod elect_leaders;
mod end_txn;
mod expire_delegation_token;
mod fetch;
mod find_coordinator;
mod get_telemetry_subscriptions;
mod heartbeat;
mod incremental_alter_configs;
mod init_producer_id;
mod join_group;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_offsets;
mod list_partition_reassignments;
mod list_transactions;
mod metadata;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offset_for_leader_epoch;
mod produce;
mod push_telemetry;
mod remove_raft_voter;
mod renew_delegation_token;
mod sasl_authenticate;
mod sasl_handshake;
mod share_acknowledge;
mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
mod streams_group_describe;
mod streams_group_heartbeat;
mod streams_group_topology_description_update;
mod sync_group;
mod txn_offset_commit;
mod unregister_broker;
mod unregister_controller;
mod update_features;
mod write_txn_markers;

mod common;
mod dispatch;
#[cfg(test)]
mod tests;

pub(crate) use api_versions::LEVEL_FEATURE;
pub(crate) use dispatch::Dispatch;
pub use dispatch::{LocalRequestError, answer_locally};
pub(crate) use produce::{OwnBatchError, check_own_batch};

use crate::context::Context;
use crate::host::HostError;
use crate::host::randomness::NoRandomness;
use crate::net::ResponseCharge;
use crate::quota::Mutations;
use crate::session::Session;
use common::authorization::Authorization;
use common::packed_rows::PackedRows;
use dispatch::ApiRow;
use ottla_core::partitions::Isolation;
use ottla_wire::{ApiKey, Request, Response, Versions, messages};
use std::collections::BTreeMap;
use std::time::Duration;

/// What an API does with a request.
#[derive(Debug)]
pub(crate) enum Outcome<T> {
    /// It sends this response.
    Send(T),
    /// It sends this response, whose memory is charged to the response budget already.
    Charged(T, ResponseCharge),
    /// It sends this response, with these rows in front of its own.
    Packed(T, Box<PackedRows>),
    /// It sends nothing (Produce with acks 0).
    Nothing,
    /// It closes the connection. The text gives the reason and goes to the log.
    Close(String),
    /// It sends this response and closes the connection. The text gives the reason and goes to the log.
    SendAndClose(T, String),
    /// Applies the inner outcome, then mutes the connection for this long. A response with a throttle time mutes its
    /// connection even without this wrapper.
    Muted(Box<Outcome<T>>, Duration),
}

impl<T: Response> From<T> for Outcome<T> {
    fn from(response: T) -> Outcome<T> {
        Outcome::Send(response)
    }
}

impl<T: Response, E: std::fmt::Display> From<Result<T, E>> for Outcome<T> {
    fn from(result: Result<T, E>) -> Outcome<T> {
        match result {
            Ok(response) => Outcome::Send(response),
            Err(error) => Outcome::Close(error.to_string()),
        }
    }
}

impl<T: Response> From<Result<Outcome<T>, AnswerError>> for Outcome<T> {
    fn from(result: Result<Outcome<T>, AnswerError>) -> Outcome<T> {
        result.unwrap_or_else(|error| Outcome::Close(error.to_string()))
    }
}

/// Why a request gets no response. None of these is a client error.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AnswerError {
    /// The host gives no answer.
    #[error(transparent)]
    Host(#[from] HostError),
    /// A random id could not be generated.
    #[error(transparent)]
    NoRandomness(#[from] NoRandomness),
    /// The connection has ended.
    #[error("the client has disconnected")]
    ClientLeft,
}

/// A reader's isolation level. Unknown values are treated as 0, `read_uncommitted`.
fn isolation(level: i8) -> Isolation {
    if level == 1 { Isolation::Committed } else { Isolation::Uncommitted }
}

/// Whether a request may be answered a second time if its first response does not fit into the memory budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Repeat {
    /// The request changes nothing, so it may.
    Repeats,
    /// The request changes something, or has charged its response already.
    Once,
}

/// When a request may begin on its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Order {
    /// After the response to the previous request.
    InOrder,
    /// While earlier requests of the same API are pending. Responses keep the order of the requests. The API must
    /// submit its command with its first poll, or keep the commands in order itself.
    Overlaps,
}

/// What a node does with a request if another node writes the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnReplica {
    /// It answers from what it has replayed, also while there is no leader (C-20).
    Local,
    /// It answers when it has replayed everything that was acknowledged before the request (C-18). Some
    /// Metadata requests are [forwarded](metadata::on_replica) nevertheless.
    Current,
    /// It sends the request to the leader, and the leader's response to the client.
    Forwarded,
    /// It sends the request to the leader, which does not respond (Produce with acks 0).
    ForwardedOneWay,
    /// It answers NOT_COORDINATOR.
    Coordinator,
    /// It answers with an empty list, because clients merge the lists from all brokers.
    Empty,
}

/// An API that is served. Implemented for its request by the table below.
pub(crate) trait Api: Request<Response: Send> + Send + 'static {
    const REPEAT: Repeat;
    const ORDER: Order;
    /// Who may use the API.
    const AUTHORIZATION: Authorization<Self, Self::Response>;

    /// What a replica does with the request.
    fn on_replica(&self) -> OnReplica;

    /// Answers a request.
    fn answer(
        self,
        ctx: &Context,
        session: &Session,
        version: i16,
    ) -> impl Future<Output = Outcome<Self::Response>> + Send;
}

/// Makes a row for each API and implements [`Api`] for its request.
macro_rules! apis {
    ($($file:ident $request:ident $repeat:ident $order:ident $who:ident $replica:ident;)*) => {
        /// The APIs that are served, in the order of their numbers.
        static APIS: &[ApiRow] = &[$(ApiRow::of::<messages::$request>()),*];

        $(impl Api for messages::$request {
            const REPEAT: Repeat = Repeat::$repeat;
            const ORDER: Order = Order::$order;
            const AUTHORIZATION: Authorization<Self, Self::Response> = apis!(@who $who $file);

            fn on_replica(&self) -> OnReplica {
                apis!(@replica $replica $file self)
            }

            async fn answer(self, ctx: &Context, session: &Session, version: i16) -> Outcome<Self::Response> {
                $file::answer(ctx, session, self, version).await.into()
            }
        })*
    };
    (@replica ByRequest $file:ident $request:ident) => { $file::on_replica($request) };
    (@replica $action:ident $file:ident $request:ident) => { OnReplica::$action };
    (@who Everyone $file:ident) => { Authorization::Everyone };
    (@who Filtered $file:ident) => { Authorization::Filtered };
    (@who Checked $file:ident) => { Authorization::Checked($file::authorize) };
}

// The `who` column says who may use the API: `Everyone`; everyone, but with the response `Filtered` to what the client
// may see; or, if `Checked`, the clients that the file's `authorize` function admits. The last column is an
// [`OnReplica`], or `ByRequest` if the file's `on_replica` function chooses one.
//
// file                             request                             repeat  order    who      on a replica
apis! {
    produce                         ProduceRequest                      Once    Overlaps Checked  ByRequest;
    fetch                           FetchRequest                        Once    InOrder  Filtered Local;
    list_offsets                    ListOffsetsRequest                  Repeats InOrder  Checked  Current;
    metadata                        MetadataRequest                     Repeats InOrder  Checked  Current;
    offset_commit                   OffsetCommitRequest                 Once    Overlaps Checked  Coordinator;
    offset_fetch                    OffsetFetchRequest                  Repeats InOrder  Checked  Coordinator;
    find_coordinator                FindCoordinatorRequest              Repeats InOrder  Checked  Current;
    join_group                      JoinGroupRequest                    Once    InOrder  Checked  Coordinator;
    heartbeat                       HeartbeatRequest                    Once    InOrder  Checked  Coordinator;
    leave_group                     LeaveGroupRequest                   Once    InOrder  Checked  Coordinator;
    sync_group                      SyncGroupRequest                    Once    InOrder  Checked  Coordinator;
    describe_groups                 DescribeGroupsRequest               Repeats InOrder  Checked  Coordinator;
    list_groups                     ListGroupsRequest                   Repeats InOrder  Filtered Empty;
    sasl_handshake                  SaslHandshakeRequest                Once    InOrder  Everyone Current;
    api_versions                    ApiVersionsRequest                  Repeats InOrder  Everyone Local;
    create_topics                   CreateTopicsRequest                 Once    InOrder  Checked  Forwarded;
    delete_topics                   DeleteTopicsRequest                 Once    InOrder  Checked  Forwarded;
    delete_records                  DeleteRecordsRequest                Once    InOrder  Checked  Forwarded;
    init_producer_id                InitProducerIdRequest               Once    InOrder  Checked  Forwarded;
    offset_for_leader_epoch         OffsetForLeaderEpochRequest         Repeats InOrder  Checked  Current;
    add_partitions_to_txn           AddPartitionsToTxnRequest           Once    InOrder  Checked  Coordinator;
    add_offsets_to_txn              AddOffsetsToTxnRequest              Once    InOrder  Checked  Coordinator;
    end_txn                         EndTxnRequest                       Once    InOrder  Checked  Coordinator;
    write_txn_markers               WriteTxnMarkersRequest              Once    InOrder  Checked  Forwarded;
    txn_offset_commit               TxnOffsetCommitRequest              Once    InOrder  Checked  Coordinator;
    describe_acls                   DescribeAclsRequest                 Repeats InOrder  Checked  Current;
    create_acls                     CreateAclsRequest                   Once    InOrder  Checked  Forwarded;
    delete_acls                     DeleteAclsRequest                   Once    InOrder  Checked  Forwarded;
    describe_configs                DescribeConfigsRequest              Repeats InOrder  Checked  ByRequest;
    alter_configs                   AlterConfigsRequest                 Once    InOrder  Checked  Forwarded;
    alter_replica_log_dirs          AlterReplicaLogDirsRequest          Once    InOrder  Checked  Forwarded;
    describe_log_dirs               DescribeLogDirsRequest              Repeats InOrder  Checked  Current;
    sasl_authenticate               SaslAuthenticateRequest             Once    InOrder  Everyone Local;
    create_partitions               CreatePartitionsRequest             Once    InOrder  Checked  Forwarded;
    create_delegation_token         CreateDelegationTokenRequest        Once    InOrder  Filtered Forwarded;
    renew_delegation_token          RenewDelegationTokenRequest         Once    InOrder  Filtered Forwarded;
    expire_delegation_token         ExpireDelegationTokenRequest        Once    InOrder  Filtered Forwarded;
    describe_delegation_token       DescribeDelegationTokenRequest      Repeats InOrder  Filtered Forwarded;
    delete_groups                   DeleteGroupsRequest                 Once    InOrder  Checked  Coordinator;
    elect_leaders                   ElectLeadersRequest                 Once    InOrder  Checked  Forwarded;
    incremental_alter_configs       IncrementalAlterConfigsRequest      Once    InOrder  Checked  ByRequest;
    alter_partition_reassignments   AlterPartitionReassignmentsRequest  Once    InOrder  Checked  Forwarded;
    list_partition_reassignments    ListPartitionReassignmentsRequest   Repeats InOrder  Checked  Forwarded;
    offset_delete                   OffsetDeleteRequest                 Once    InOrder  Checked  Coordinator;
    describe_client_quotas          DescribeClientQuotasRequest         Repeats InOrder  Checked  Current;
    alter_client_quotas             AlterClientQuotasRequest            Once    InOrder  Checked  Forwarded;
    describe_user_scram_credentials DescribeUserScramCredentialsRequest Repeats InOrder  Checked  Current;
    alter_user_scram_credentials    AlterUserScramCredentialsRequest    Once    InOrder  Checked  Forwarded;
    describe_quorum                 DescribeQuorumRequest               Repeats InOrder  Checked  Forwarded;
    update_features                 UpdateFeaturesRequest               Once    InOrder  Checked  Forwarded;
    describe_cluster                DescribeClusterRequest              Repeats InOrder  Everyone Current;
    describe_producers              DescribeProducersRequest            Repeats InOrder  Checked  Current;
    unregister_broker               UnregisterBrokerRequest             Once    InOrder  Checked  Forwarded;
    describe_transactions           DescribeTransactionsRequest         Repeats InOrder  Checked  Coordinator;
    list_transactions               ListTransactionsRequest             Repeats InOrder  Filtered Empty;
    consumer_group_heartbeat        ConsumerGroupHeartbeatRequest       Once    InOrder  Checked  Coordinator;
    consumer_group_describe         ConsumerGroupDescribeRequest        Repeats InOrder  Checked  Coordinator;
    get_telemetry_subscriptions     GetTelemetrySubscriptionsRequest    Once    InOrder  Everyone Local;
    push_telemetry                  PushTelemetryRequest                Once    InOrder  Everyone Local;
    list_config_resources           ListConfigResourcesRequest          Repeats InOrder  Checked  Current;
    describe_topic_partitions       DescribeTopicPartitionsRequest      Repeats InOrder  Checked  Current;
    share_group_heartbeat           ShareGroupHeartbeatRequest          Once    InOrder  Checked  Coordinator;
    share_group_describe            ShareGroupDescribeRequest           Repeats InOrder  Checked  Coordinator;
    share_fetch                     ShareFetchRequest                   Once    InOrder  Checked  Forwarded;
    share_acknowledge               ShareAcknowledgeRequest             Once    InOrder  Checked  Forwarded;
    add_raft_voter                  AddRaftVoterRequest                 Once    InOrder  Checked  Forwarded;
    remove_raft_voter               RemoveRaftVoterRequest              Once    InOrder  Checked  Forwarded;
    streams_group_heartbeat         StreamsGroupHeartbeatRequest        Once    InOrder  Checked  Coordinator;
    streams_group_describe          StreamsGroupDescribeRequest         Repeats InOrder  Checked  Coordinator;
    describe_share_group_offsets    DescribeShareGroupOffsetsRequest    Repeats InOrder  Filtered Forwarded;
    alter_share_group_offsets       AlterShareGroupOffsetsRequest       Once    InOrder  Checked  Forwarded;
    delete_share_group_offsets      DeleteShareGroupOffsetsRequest      Once    InOrder  Checked  Forwarded;
    streams_group_topology_description_update StreamsGroupTopologyDescriptionUpdateRequest Once    InOrder  Checked  Forwarded;
    unregister_controller           UnregisterControllerRequest         Once    InOrder  Checked  Forwarded;
}

/// The versions of an API that this broker serves: all stable ones of Apache Kafka 4.4. None if it does not serve the
/// API.
///
/// ApiVersions shows clients the same range, except for Produce (T-08).
pub fn served_versions(key: ApiKey) -> Option<Versions> {
    ApiRow::find(key).map(ApiRow::served)
}

/// The APIs and versions that ApiVersions shows.
fn advertised() -> impl Iterator<Item = (ApiKey, Versions)> {
    APIS.iter().map(|api| (api.key, api.advertised()))
}

/// Separates the items whose name occurs once from the names that occur more often.
fn named_once<T, K: Ord + Clone>(items: Vec<T>, name: impl Fn(&T) -> K) -> (Vec<T>, Vec<K>) {
    let mut counts: BTreeMap<K, usize> = BTreeMap::new();
    for item in &items {
        *counts.entry(name(item)).or_default() += 1;
    }
    counts.retain(|_, count| *count > 1);
    let once = items.into_iter().filter(|item| !counts.contains_key(&name(item))).collect();
    (once, counts.into_keys().collect())
}

/// Removes the items that exceed the client's partition mutation quota from the parallel lists `asked` and `commands`,
/// and returns those removed from `asked`. `costs` gives each item's partition count.
fn take_over_quota<A, B>(
    mutations: &Mutations<'_>,
    costs: impl Iterator<Item = i64>,
    asked: &mut Vec<A>,
    commands: &mut Vec<B>,
) -> Vec<A> {
    let items = std::mem::take(asked).into_iter().zip(std::mem::take(commands));
    let mut over = Vec::new();
    for ((ask, command), cost) in items.zip(costs) {
        // A topic with zero cost will be rejected for another reason.
        if cost == 0 || mutations.admit(cost) {
            asked.push(ask);
            commands.push(command);
        } else {
            over.push(ask);
        }
    }
    over
}
