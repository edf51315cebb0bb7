//! Finds or creates the streams group that a heartbeat names (G-151).

use crate::groups::Groups;
use crate::groups::command::streams::{StreamsHeartbeatReply, StreamsRequest};
use crate::groups::group::Group;
use crate::groups::membership::MembershipError;
use crate::groups::streams::{StreamsGroup, check_topology};
use crate::groups::turn::Turn;

impl Groups {
    /// The streams group with this id.
    pub fn streams(&self, group_id: &str) -> Option<&StreamsGroup> {
        let Group::Streams(group) = self.groups.get(group_id)? else { return None };
        Some(group)
    }

    pub(in crate::groups) fn streams_heartbeat(
        &mut self,
        request: StreamsRequest,
        turn: &mut Turn,
    ) -> StreamsHeartbeatReply {
        let proposal = match self.groups.get_mut(&request.group_id) {
            Some(Group::Streams(group)) => group.heartbeat(&request, turn)?,
            Some(Group::Classic(classic)) if classic.is_empty() => {
                return self.create_streams_group(request, turn);
            }
            None => return self.create_streams_group(request, turn),
            Some(_) => return Err(MembershipError::UnknownGroup.by("G-05")),
        };
        let added_bytes = proposal.added_bytes;
        let group_id = request.group_id.clone();
        let response = self.adopt(&group_id, proposal, MembershipError::NoMemory, turn.out)?;
        self.with(&group_id, |group| {
            if let Group::Streams(group) = group {
                group.heartbeat_accepted(request, turn);
            }
        });
        // The progress of its tasks is volatile, and has no record.
        if added_bytes > 0 {
            self.note_change(&group_id, added_bytes);
        }
        Ok(response)
    }

    fn create_streams_group(&mut self, request: StreamsRequest, turn: &mut Turn) -> StreamsHeartbeatReply {
        let unknown = match self.may_lack_groups {
            true => MembershipError::UnknownMember.by("C-51"),
            false => MembershipError::UnknownGroup.by("G-151"),
        };
        let topology = request.topology.as_ref().ok_or(unknown)?;
        check_topology(topology).map_err(|why| MembershipError::InvalidTopology(why).by("G-157"))?;
        let mut group = StreamsGroup::new(&request.group_id, topology);
        let mut proposal = group.heartbeat(&request, turn)?;
        proposal.added_bytes += group.bytes();
        let response = self.adopt(&request.group_id, proposal, MembershipError::NoMemory, turn.out)?;
        group.heartbeat_accepted(request, turn);
        self.successor = Some(Group::Streams(group));
        Ok(response)
    }
}
