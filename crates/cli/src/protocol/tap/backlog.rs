//! The frames that are relayed and not yet printed. They stay in order while the records of one are decoded. If too
//! many wait, the oldest is printed without its records, so that the relay never waits for a registry.

use super::inspect::Inspection;
use super::records::{FrameRecords, RecordWorker};
use crate::output::terminal::say;
use ottla_tap::RelayedFrame;
use std::collections::VecDeque;
use tokio::sync::oneshot;

const MAX_FRAMES: usize = 10_000;
const MAX_BYTES: usize = 64 << 20;

pub(super) struct Backlog {
    /// None if records are not decoded.
    worker: Option<RecordWorker>,
    entries: VecDeque<Entry>,
    bytes: usize,
    has_skipped: bool,
}

struct Entry {
    frame: RelayedFrame,
    inspection: Inspection,
    bytes: usize,
    /// None if the frame has no batches.
    records: Option<oneshot::Receiver<FrameRecords>>,
}

impl Backlog {
    pub(super) fn new(worker: Option<RecordWorker>) -> Backlog {
        Backlog { worker, entries: VecDeque::new(), bytes: 0, has_skipped: false }
    }

    pub(super) fn push(&mut self, frame: RelayedFrame, mut inspection: Inspection) {
        let batches = std::mem::take(&mut inspection.batches);
        let worker = self.worker.as_ref().filter(|_| !batches.is_empty());
        let records = worker.map(|worker| worker.submit(batches, frame.bytes.len(), !frame.is_request));
        let bytes = frame.bytes.len() + inspection.tree.as_ref().map_or(0, String::len);
        self.bytes += bytes;
        self.entries.push_back(Entry { frame, inspection, bytes, records });
    }

    /// The oldest frame, when its records are decoded or it may wait no longer; none if there is no frame. Cancelling
    /// the call loses nothing.
    pub(super) async fn next(&mut self) -> Option<(RelayedFrame, Inspection)> {
        let is_full = self.entries.len() > MAX_FRAMES || (self.bytes > MAX_BYTES && self.entries.len() > 1);
        let oldest = self.entries.front_mut()?;
        if !is_full
            && let Some(receiver) = &mut oldest.records
            && let Ok(records) = receiver.await
        {
            oldest.inspection.records = records;
            oldest.records = None;
        }
        self.next_without_waiting()
    }

    pub(super) fn next_without_waiting(&mut self) -> Option<(RelayedFrame, Inspection)> {
        let Entry { frame, mut inspection, bytes, records } = self.entries.pop_front()?;
        self.bytes -= bytes;
        match records.map(|mut receiver| receiver.try_recv()) {
            Some(Ok(records)) => inspection.records = records,
            Some(Err(_)) if !std::mem::replace(&mut self.has_skipped, true) => {
                say(
                    "some frames are shown without their records, because decoding them would hold up the traffic",
                );
            }
            _ => {}
        }
        Some((frame, inspection))
    }
}
