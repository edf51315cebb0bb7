//! `cargo xtask public-items`: no cargo feature and no public item of the crates for users may vanish or change its
//! signature, and no exhaustive type may grow (docs/guide/compatibility.md). It reads the sources, so it needs no build
//! and no nightly compiler.

mod listing;
mod modules;
mod signature;

use crate::process;
use modules::Modules;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const FILE: &str = "xtask/data/public-items.txt";
/// Folders below `crates`.
const PUBLIC_CRATES: [&str; 3] = ["ottla", "wire", "client"];

/// What to do.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Add the items of the checkout in this folder to the list, as a release does.
    #[arg(long, value_name = "FOLDER")]
    add: Option<PathBuf>,
}

/// Extends the list if asked to, and checks this checkout against it.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let root = process::root();
    let mut promised: BTreeSet<String> = read(&root.join(FILE))?.lines().map(str::to_owned).collect();
    if let Some(checkout) = &options.add {
        promised.extend(items(checkout)?);
        let text: String = promised.iter().flat_map(|line| [line, "\n"]).collect();
        fs::write(root.join(FILE), text).map_err(|e| format!("{FILE}: {e}"))?;
    }
    let present = items(&root)?;
    let missing: Vec<&str> = promised.difference(&present).map(String::as_str).collect();
    if promised.is_empty() || !missing.is_empty() {
        return Err(format!("{FILE} is empty, or these items are gone or changed:\n{}", missing.join("\n")));
    }
    println!("all {} items of {FILE} exist", promised.len());
    Ok(())
}

fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|e| format!("{}: {e}", path.display()))
}

/// A line for each feature and public item of a checkout.
fn items(root: &Path) -> Result<BTreeSet<String>, String> {
    let modules = Modules::load(root)?;
    let mut lines = listing::list(&modules, &PUBLIC_CRATES.map(modules::crate_name));
    for folder in PUBLIC_CRATES {
        let manifest = read(&root.join(format!("crates/{folder}/Cargo.toml")))?;
        let manifest: toml::Table = toml::from_str(&manifest).map_err(|e| format!("{folder}: {e}"))?;
        for (feature, enables) in
            manifest.get("features").and_then(toml::Value::as_table).into_iter().flatten()
        {
            let line = format!("{} feature {feature}", modules::crate_name(folder));
            let enables = enables.as_array().into_iter().flatten().filter_map(toml::Value::as_str);
            let own_features = enables.filter(|name| !name.contains([':', '/']));
            lines.extend(own_features.map(|name| format!("{line} enables {name}")));
            lines.insert(line);
        }
    }
    Ok(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_promised_feature_and_item_exists() {
        run(&Options { add: None }).unwrap_or_else(|error| panic!("{error}"));
    }

    const SOURCE: &str = "
        mod inner {
            #[derive(Clone)]
            pub struct Broker { pub port: u16, secret: u8 }
            pub enum Http { Off, At(String) }
            pub struct Unexported;
            pub struct Pair { pub left: u8, pub right: u8 }
            #[non_exhaustive]
            pub enum Kind { First }
        }
        mod methods {
            use crate::inner::Broker;
            impl Broker { pub fn stop(self, wait: std::time::Duration) -> bool { true } }
        }
        pub use inner::{Broker, Http};
        pub use inner::{Kind, Pair};
    ";

    fn listed(source: &str) -> BTreeSet<String> {
        listing::list(&Modules::of_source("ottla", source), &["ottla".to_owned()])
    }

    fn lost_by(old: &str, new: &str) -> Vec<String> {
        assert!(SOURCE.contains(old));
        listed(SOURCE).difference(&listed(&SOURCE.replace(old, new))).cloned().collect()
    }

    #[test]
    fn a_removed_or_changed_item_is_missed() {
        let stop = ["ottla::Broker::stop fn(self,Duration)->bool"];
        assert_eq!(lost_by("pub fn stop", "pub(crate) fn stop"), stop);
        assert_eq!(lost_by("-> bool", "-> u8"), stop);
        assert_eq!(lost_by("pub port", "port"), ["ottla::Broker.port u16"]);
        assert_eq!(lost_by("Off, ", ""), ["ottla::Http has exactly {At,Off}", "ottla::Http::Off"]);
        assert_eq!(lost_by("#[derive(Clone)]", ""), ["ottla::Broker impl Clone"]);
        assert_eq!(lost_by("Broker, Http}", "Broker}").len(), 6);
    }

    #[test]
    fn only_a_type_that_says_so_may_grow() {
        assert_eq!(lost_by("Off, ", "Off, Auto, "), ["ottla::Http has exactly {At,Off}"]);
        assert_eq!(lost_by("At(String)", "At(String, u16)"), ["ottla::Http::At has exactly {0}"]);
        for (old, new) in [
            ("pub right: u8", "pub right: u8, pub third: u8"),
            ("pub right: u8", "pub right: u8, hidden: u8"),
            ("pub struct Pair", "#[non_exhaustive] pub struct Pair"),
        ] {
            assert_eq!(lost_by(old, new), ["ottla::Pair has exactly {left,right}"]);
        }
        assert_eq!(lost_by("First", "First, Second"), [] as [String; 0]);
        assert_eq!(lost_by("secret: u8", "secret: u8, pub more: u8"), [] as [String; 0]);
    }

    #[test]
    fn a_change_that_no_caller_sees_is_not_missed() {
        for (old, new) in
            [("inner", "moved"), ("wait: std::time::", "limit: "), ("secret", "x"), ("Unexported", "X")]
        {
            assert_eq!(lost_by(old, new), [] as [String; 0]);
        }
    }
}
