//! `ottla log dump`: everything that a data folder holds.

use super::FolderArgument;
use super::filter::Filter;
use super::printer::{Printer, Show};
use super::runs::print_runs;
use crate::failure::Failure;
use crate::output::out::Out;
use clap::Args;
use ottla_salvage::visit;

/// Show the contents of a data directory: identity, snapshots, segments, groups and every entry.
///
/// By default, each item is one line that starts with its file and offset. Damage is reported and skipped, and the exit
/// status is then 1. The exit status is 2 if the directory cannot be read at all.
#[derive(Args)]
pub(super) struct Dump {
    #[command(flatten)]
    folder: FolderArgument,
    #[command(flatten)]
    filter: Filter,
    #[command(flatten)]
    show: Show,
}

impl Dump {
    pub(super) fn run(self, out: &mut Out) -> Result<(), Failure> {
        out.fail_when_closed();
        let folder = self.folder.open()?;
        let mut printer = Printer::new(out, self.show, self.filter);
        visit(&folder, &mut |item| printer.item(&item))?;
        print_runs(&mut printer, &folder)?;
        match printer.damaged {
            0 => Ok(()),
            1 => Err(Failure::damaged("the directory is damaged in 1 place, see above")),
            many => Err(Failure::damaged(format!("the directory is damaged in {many} places, see above"))),
        }
    }
}
