//! `ottla site`: writes the reference as a folder of pages.

use super::schemas::SchemaFiles;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use clap::Args;
use ottla_web::Site;
use serde_json::json;
use std::fs;
use std::path::PathBuf;

/// Write the protocol reference as static HTML pages: every version of every API, error codes and other messages.
///
/// The pages only link to each other, so they work from a local directory or any web server, even without JavaScript. A
/// running broker serves the same pages at its HTTP address.
#[derive(Args)]
pub(crate) struct WriteSite {
    /// The output directory; created if it does not exist. Files with the same names are overwritten, and other files
    /// are kept.
    out: PathBuf,
    #[command(flatten)]
    schemas: SchemaFiles,
    #[command(flatten)]
    output: OutputFlags,
}

impl WriteSite {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let site = Site::new(self.schemas.read()?, ottla_broker::served_versions);
        let mut files = 0;
        let mut bytes = 0;
        for name in site.files() {
            let content = site.file(&name).map_err(|why| Failure::new(format!("{name}: {why}")))?;
            let Some(content) = content else { continue };
            let path = self.out.join(&name);
            let written =
                path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&path, &content));
            written.map_err(|why| {
                Failure::new(format!("{} cannot be written: {why}", path.display()))
                    .remedy("Specify a writable directory.")
            })?;
            files += 1;
            bytes += content.len();
        }
        if self.output.is_json() {
            return Ok(out.json(&json!({ "files": files, "bytes": bytes }))?);
        }
        Ok(out.line(format!(
            "{files} files, {bytes} bytes; start at {}",
            self.out.join("index.html").display()
        ))?)
    }
}
