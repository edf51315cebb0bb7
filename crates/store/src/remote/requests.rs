//! Sends the requests of the state machines in [`ottla_disk_format::slots`].

use ottla_bucket::{Bucket, Client, Creation, Object};
use ottla_disk_format::slots::{Claim, Request, Response, SNAPSHOT_FOLDER, Slot, SlotObject};
use std::io;

/// Makes one attempt. Snapshots at the `damaged` positions are left out.
pub(crate) fn execute(bucket: &dyn Bucket, request: &Request, damaged: &[u64]) -> io::Result<Response> {
    Ok(match request {
        Request::Create(slot, bytes) => match bucket.create_hedged(&slot.key(), bytes)? {
            Creation::Created => Response::Created,
            Creation::Exists => Response::Exists,
        },
        Request::Read(slot) => bucket.get(&slot.key(), None)?.map_or(Response::Absent, Response::Object),
        Request::ListSnapshots => {
            let objects = bucket.list(SNAPSHOT_FOLDER, "")?;
            let positions =
                objects.iter().filter_map(|object| Some(Claim::parse_snapshot_key(&object.key)?.1));
            Response::NewestSnapshot(
                positions.filter(|position| !damaged.contains(position)).max().unwrap_or(0),
            )
        }
    })
}

/// The slots in a folder whose keys sort after `after`, in the order of the log.
pub(crate) fn list_slots(client: &Client, folder: &str, after: &str) -> io::Result<Vec<SlotObject>> {
    Ok(parse_slots(client.list(folder, after)?))
}

pub(super) fn parse_slots(objects: Vec<Object>) -> Vec<SlotObject> {
    let parse = |object: Object| Some(SlotObject { slot: Slot::parse_key(&object.key)?, size: object.size });
    objects.into_iter().filter_map(parse).collect()
}
