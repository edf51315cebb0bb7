//! What several APIs share: authorization, rows of requests and responses, and error codes.

pub(super) mod acknowledgements;
pub(super) mod acl_rows;
pub(super) mod authorization;
pub(super) mod committed_rows;
pub(super) mod config_rows;
pub(super) mod declared_replicas;
pub(super) mod diagnosis;
pub(super) mod early_acks;
pub(super) mod group_description;
pub(super) mod group_heartbeat;
pub(super) mod group_member;
pub(super) mod illegal_sasl_state;
pub(super) mod injection;
pub(super) mod leader_epoch;
pub(super) mod linked_groups;
pub(super) mod offset_resets;
pub(super) mod offset_topics;
pub(super) mod packed_rows;
pub(super) mod partition_lists;
pub(super) mod partition_lookup;
pub(super) mod quota_entity;
pub(super) mod raft_voter;
pub(super) mod rewinds;
pub(super) mod subject;
pub(super) mod token_caller;
pub(super) mod topic_error;
