//! The member epochs with which a heartbeat joins or leaves a consumer, share or streams group.

/// The member joins.
pub const JOIN: i32 = 0;
/// The member leaves.
pub const LEAVE: i32 = -1;
/// A static member leaves, and keeps its assignment until its session expires.
pub const LEAVE_TEMPORARILY: i32 = -2;
