//! `--finish` on a finished copy: it succeeds only if the copy has everything that the source has now.
//!
//! A broker may have served the copy, and given the same offsets to other records. So the only thing that is still
//! copied is the offsets of groups that have not committed on the copy.

use super::Importer;
use super::differences::Differences;
use super::groups::OffsetRead;
use super::report::some_of;
use super::verify::Verification;
use crate::failure::{Cause, ImportFailure};
use ottla_node::Config;

const RECORDS_REMEDY: &str = "A client has kept using the source. Stop it, and then mirror its records, or import \
                              again into a new directory or prefix.";

impl Importer {
    /// Also completes an interrupted `--finish`. `in_memory` is the copy's configuration without its storage.
    pub(super) async fn finish_again(
        &mut self,
        in_memory: &Config,
        depth: Verification,
        force: bool,
    ) -> Result<(), ImportFailure> {
        self.close().await?;
        // The groups come first, so that no offset refers to a record that is written after the next check.
        let groups = self.compare_groups(if force { OffsetRead::All } else { OffsetRead::Stable }).await?;
        self.check_records(depth).await?;
        let Differences { mut conflicts, additions } = self.compare_definitions(in_memory).await?;
        self.check_essentials(force)?;
        if !force && !groups.active.is_empty() {
            return Err(ImportFailure::new(format!(
                "the source has active groups: {}",
                some_of(&groups.active)
            ))
            .remedy("Stop its clients and run --finish again, or take their current offsets with --force."));
        }
        self.target.append(groups.commits).await?;
        self.report.active_groups = groups.active;
        self.report.updated_groups = groups.updated;
        self.report.changed_groups = groups.changed;
        self.report.only_in_copy = additions;
        if force {
            self.report.advanced_groups = groups.advanced;
            self.report.differences = conflicts;
            return Ok(());
        }
        conflicts.extend(groups.advanced.iter().map(|id| format!("the offsets of group {id:?}")));
        if conflicts.is_empty() {
            return Ok(());
        }
        Err(ImportFailure::new(format!("the source and the finished copy differ in {}", some_of(&conflicts)))
            .remedy(
                "Start a broker on the copy and repeat the source's changes there, or import again into a new \
                 directory or prefix. If the copy is right, accept the differences with --force.",
            ))
    }

    async fn check_records(&mut self, depth: Verification) -> Result<(), ImportFailure> {
        let written = self.written_topics(|source, copy| source > copy.unwrap_or(0)).await?;
        if !written.is_empty() {
            let what = format!(
                "since the import was finished, the source has received records that the copy lacks, in {}",
                some_of(&written)
            );
            return Err(ImportFailure::new(what).remedy(RECORDS_REMEDY));
        }
        self.verify(depth).await.map_err(|failure| match *failure.cause {
            Cause::Other(_) => failure.remedy(RECORDS_REMEDY),
            _ => failure,
        })
    }
}
