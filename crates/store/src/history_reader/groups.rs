//! Reads a range of a log group by group, from segment files or from slots, and checks the chain.

use crate::error::OpenError;
use crate::segments::{SegmentFiles, SegmentReader};
use ottla_bucket::Client;
use ottla_disk_format::recover::Chain;
use ottla_disk_format::slots::SlotObject;
use ottla_disk_format::{GROUP_HEADER, Group, Identity, open_group, peek_group};
use std::ops::Range;

/// Slots are downloaded in parallel, for this many bytes of log at a time.
const DOWNLOAD_BYTES: u64 = 32 << 20;

/// Receives a group, and its bytes without padding.
type Visitor<'a> = &'a mut dyn FnMut(&Group<'_>, &[u8]) -> Result<(), OpenError>;

pub(super) enum GroupSource {
    Folder(Box<SegmentFiles>),
    /// With the objects of the log, in order.
    Bucket(Client, Vec<SlotObject>),
}

impl GroupSource {
    /// Visits the groups that begin before the end of a range. The first is in the segment of the byte before the
    /// range, and is not later than the group of that byte. Returns the position at which the chain has ended.
    pub(super) fn read(
        &self,
        identity: Identity,
        range: Range<u64>,
        visit: Visitor<'_>,
    ) -> Result<u64, OpenError> {
        let geometry = identity.geometry;
        let mut chain = Chain::from_segment(identity, geometry.replay_segment(range.start));
        match self {
            GroupSource::Folder(files) => read_segments(files, &mut chain, range.end, visit)?,
            GroupSource::Bucket(client, objects) => {
                let objects = &objects[objects.partition_point(|one| one.end(geometry) < range.start)..];
                let objects = &objects[..objects.partition_point(|one| one.start(geometry) < range.end)];
                if let Some(first) = objects.first().filter(|first| first.start(geometry) < range.start) {
                    chain = Chain::from_place(identity, first.start(geometry));
                }
                read_slots(client, objects, &mut chain, range.end, visit)?;
            }
        }
        Ok(chain.end())
    }
}

fn read_segments(
    files: &SegmentFiles,
    chain: &mut Chain,
    end: u64,
    visit: Visitor<'_>,
) -> Result<(), OpenError> {
    let mut reader = SegmentReader::new(false);
    'groups: loop {
        for place in chain.places().filter(|place| *place < end) {
            if let Ok(header) = peek_group(reader.bytes(files, place, GROUP_HEADER)?)
                && chain.check_header(place, &header).is_ok()
                && accept(chain, reader.bytes(files, place, header.len() as usize)?, end, visit)?.is_some()
            {
                continue 'groups;
            }
        }
        return Ok(());
    }
}

fn read_slots(
    client: &Client,
    objects: &[SlotObject],
    chain: &mut Chain,
    end: u64,
    visit: Visitor<'_>,
) -> Result<(), OpenError> {
    let round = |object: &SlotObject| object.slot.position / DOWNLOAD_BYTES;
    for near in objects.chunk_by(|one, next| round(one) == round(next)) {
        for content in client.in_parallel(near, |object| client.read(&object.slot.key(), None))? {
            let mut rest = &content[..];
            while !rest.is_empty() {
                let Some(len) = accept(chain, rest, end, visit)? else { return Ok(()) };
                rest = rest.get(len..).unwrap_or_default();
            }
        }
    }
    Ok(())
}

/// Visits the group at the start of `bytes`, if it continues the chain before `end`. Returns its padded length.
fn accept(chain: &mut Chain, bytes: &[u8], end: u64, visit: Visitor<'_>) -> Result<Option<usize>, OpenError> {
    let Ok(group) = open_group(bytes) else { return Ok(None) };
    let place = group.header.position;
    if place >= end || !chain.places().any(|next| next == place) || chain.accept(place, &group).is_err() {
        return Ok(None);
    }
    visit(&group, &bytes[..group.header.len() as usize])?;
    Ok(Some(group.header.padded_len() as usize))
}
