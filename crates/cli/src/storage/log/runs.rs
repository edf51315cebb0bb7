//! `ottla log dump`: the runs and the adopted segments, batch by batch.

use super::line::records;
use super::location;
use super::printer::Printer;
use crate::failure::Failure;
use crate::output::out::counted;
use ottla_salvage::{
    AdoptedBatch, AdoptedSegment, Folder, Part, PartBatch, PartItem, adopted_segments, batches, runs,
};
use ottla_types::record::BatchPlace;
use ottla_wire::batch::BatchHeader;
use serde_json::{Value, json};

/// Prints every run and index. The batches of dead parts are left out, because their space may have been freed.
pub(super) fn print_runs(printer: &mut Printer<'_>, folder: &Folder) -> Result<(), Failure> {
    for run in runs(folder)? {
        let run = run?;
        let parts = match run.parts {
            Ok(parts) => parts,
            Err(damage) => {
                printer.damage(&damage)?;
                continue;
            }
        };
        let file = &run.file;
        if !printer.filter.is_set() {
            let object = json!({ "what": "run", "file": file, "offset": 0, "parts": parts.len() });
            printer.show(file, 0, &format!("run with {}", counted(parts.len(), "part")), object)?;
        }
        for part in &parts {
            printer.run_part(folder, file, part)?;
        }
    }
    adopted_segments(folder)?.try_for_each(|segment| printer.adopted_segment(folder, segment?))
}

impl Printer<'_> {
    /// The batches of a segment without holes have already been printed with its groups.
    fn adopted_segment(&mut self, folder: &Folder, segment: AdoptedSegment) -> Result<(), Failure> {
        let AdoptedSegment { index, has_holes, batches } = segment;
        let batches = match batches {
            Ok(batches) => batches,
            Err(damage) => return self.damage(&damage),
        };
        if !self.filter.is_set() {
            let holes = if has_holes { "with" } else { "without" };
            let text =
                format!("index of a segment {holes} holes; live batches and markers: {}", batches.len());
            let object = json!({ "what": "index", "file": index, "offset": 0, "batches": batches.len(), "holes": has_holes });
            self.show(&index, 0, &text, object)?;
        }
        batches.iter().filter(|_| has_holes).try_for_each(|batch| self.adopted_batch(folder, &index, batch))
    }

    fn adopted_batch(&mut self, folder: &Folder, index: &str, batch: &AdoptedBatch) -> Result<(), Failure> {
        let AdoptedBatch { partition: at, stored, .. } = *batch;
        if !self.filter.fits_part(at, stored.last_offset, &self.names) {
            return Ok(());
        }
        let kind = match stored.place {
            BatchPlace::Marker(marker) if marker.commit => "commit marker",
            BatchPlace::Marker(_) => "abort marker",
            BatchPlace::Log { .. } | BatchPlace::Object { .. } => "batch",
        };
        let location = batch.location(folder);
        let (file, offset) = location.as_ref().map_or((index, 0), |found| (&found.file, found.offset));
        let text =
            format!("adopted {kind} of {} at offset {}", self.names.partition(at), stored.base_offset.0);
        let object = json!({
            "what": "adopted", "kind": kind, "file": file, "offset": offset, "name": self.names.topic(at.topic),
            "partition": at.partition, "base_offset": stored.base_offset.0,
        });
        self.show(file, offset, &text, object)?;
        match location.as_ref().map(|location| batch.read(folder, location)).transpose()? {
            Some(Ok(read)) => self.run_batch(file, &read),
            Some(Err(damage)) => self.damage(&damage),
            None => Ok(()),
        }
    }

    fn show(&mut self, file: &str, offset: u64, text: &str, object: Value) -> Result<(), Failure> {
        if self.show.output.is_json() {
            return Ok(self.out.json_line(&object)?);
        }
        Ok(self.out.line(format!("{}  {text}", location(file, offset)))?)
    }

    fn run_part(&mut self, folder: &Folder, file: &str, run_part: &Part) -> Result<(), Failure> {
        let Part { partition: at, part, is_referenced } = run_part;
        if !self.filter.fits_part(*at, part.last_offset, &self.names) {
            return Ok(());
        }
        let text = format!(
            "part {} offsets {} to {}, {} bytes, directory at 0x{:08x}{}",
            self.names.partition(*at),
            part.base_offset.0,
            part.last_offset.0,
            part.bytes,
            part.directory,
            if *is_referenced { "" } else { ", nothing refers to it" },
        );
        let object = json!({
            "what": "part", "file": file, "offset": part.data, "name": self.names.topic(at.topic),
            "partition": at.partition, "base_offset": part.base_offset.0, "last_offset": part.last_offset.0,
            "bytes": part.bytes, "directory": part.directory, "pages": part.pages, "live": is_referenced,
        });
        self.show(file, part.data, &text, object)?;
        if !*is_referenced {
            return Ok(());
        }
        for item in batches(folder, run_part) {
            match item? {
                PartItem::Batch(batch) => {
                    if self.filter.fits_part(*at, batch.last_offset, &self.names) {
                        self.run_batch(file, &batch)?;
                    }
                }
                PartItem::Damage(damage) => self.damage(&damage)?,
            }
        }
        Ok(())
    }

    fn run_batch(&mut self, file: &str, batch: &PartBatch) -> Result<(), Failure> {
        let count = BatchHeader::parse(&batch.bytes).map_or(0, |header| header.record_count);
        let base = batch.base_offset.0;
        let last = batch.last_offset.0;
        let size = batch.bytes.len();
        if self.show.output.is_json() {
            return Ok(self.out.json_line(&json!({
                "what": "batch", "file": file, "base_offset": base, "last_offset": last,
                "records": count, "bytes": size,
            }))?);
        }
        let count = counted(usize::try_from(count).unwrap_or(0), "record");
        let size = counted(size, "byte");
        self.out.line(format!("  offsets {base} to {last}, {count}, {size}"))?;
        if self.show.records {
            for record in records(&batch.bytes) {
                self.out.line(format!("    {record}"))?;
            }
        }
        Ok(())
    }
}
