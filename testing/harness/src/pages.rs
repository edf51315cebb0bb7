//! `cargo xtask pages`: the reference and the broker's pages in a real browser, Debian's Chromium driven by Playwright.

use crate::{launch, process};

#[derive(clap::Args)]
pub struct Options {
    /// Run only the checks of double clicks, Back, stale tabs and expired sessions.
    #[arg(long)]
    short: bool,
}

/// Installs what is needed, builds the binary, and runs e2e/pages, which starts its own brokers.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let root = process::root();
    process::install_package("chromium")?;
    process::install_package("openssl")?;
    let folder = root.join("e2e/pages");
    process::run(&folder, &["npm", "ci", "--silent", "--no-audit", "--no-fund"])?;
    let ottla = launch::ottla::build()?;
    let script = if options.short { "short.mjs" } else { "pages.mjs" };
    process::run(
        &folder,
        &["node".as_ref(), script.as_ref(), "/usr/bin/chromium".as_ref(), ottla.as_os_str()],
    )
}
