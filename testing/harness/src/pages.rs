//! `cargo xtask pages`: the reference and the broker's pages in a real browser, Debian's Chromium driven by Playwright.

use crate::{launch, process};

/// Installs what is needed, builds the binary, and runs e2e/pages, which starts its own brokers.
pub(crate) fn run() -> Result<(), String> {
    let root = process::root();
    process::install_package("chromium")?;
    process::install_package("openssl")?;
    let folder = root.join("e2e/pages");
    process::run(&folder, &["npm", "ci", "--silent", "--no-audit", "--no-fund"])?;
    let ottla = launch::ottla::build()?;
    process::run(
        &folder,
        &["node".as_ref(), "pages.mjs".as_ref(), "/usr/bin/chromium".as_ref(), ottla.as_os_str()],
    )
}
