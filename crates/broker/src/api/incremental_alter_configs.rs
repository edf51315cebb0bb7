//! IncrementalAlterConfigs 0-1: changes configurations key by key (KIP-339), and log levels (resource type 8).
//! Left out: the same as in AlterConfigs, whose file implements both.

pub(crate) use super::alter_configs::{answer_incremental as answer, authorize_incremental as authorize};
