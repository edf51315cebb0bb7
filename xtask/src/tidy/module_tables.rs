//! The tables of modules in ARCHITECTURE.md. Each has the order that xtask/tidy.toml declares, and the first sentence
//! of each module's header.
//!
//! A table stands between the lines `<!-- modules of LEVEL -->` and `<!-- end of modules -->`. LEVEL is a key of
//! `layers`: a crate, or `crate::module`.

use super::dependencies::Package;
use super::{Finding, Layers, Source};
use std::collections::BTreeMap;
use std::path::Path;

const PAGE: &str = "ARCHITECTURE.md";
const BEGIN: &str = "<!-- modules of ";
const END: &str = "<!-- end of modules -->";

/// What the tables are made from.
pub(super) struct ModuleTables<'a> {
    pub(super) packages: &'a [Package],
    pub(super) sources: &'a [Source],
    pub(super) layers: &'a BTreeMap<String, Layers>,
}

impl ModuleTables<'_> {
    /// Finds tables that are stale or cannot be made.
    pub(super) fn check(&self, root: &Path) -> Result<Option<Finding>, String> {
        Ok(self.problem(&read(root)?).map(|what| Finding { place: PAGE.to_owned(), what }))
    }

    /// Writes all tables again.
    pub(super) fn write(&self, root: &Path) -> Result<(), String> {
        let page = self.rewrite(&read(root)?).map_err(|why| format!("{PAGE}: {why}"))?;
        std::fs::write(root.join(PAGE), page).map_err(|e| format!("{PAGE}: {e}"))
    }

    fn problem(&self, page: &str) -> Option<String> {
        match self.rewrite(page) {
            Ok(current) if current == page => None,
            Ok(_) => Some("a table of modules is stale: run `cargo xtask tidy --write`".to_owned()),
            Err(why) => Some(why),
        }
    }

    fn rewrite(&self, page: &str) -> Result<String, String> {
        let mut pieces = page.split(BEGIN);
        let mut text = pieces.next().unwrap_or_default().to_owned();
        if text == page {
            return Err(format!("no line `{BEGIN}CRATE -->` begins a table of modules"));
        }
        for piece in pieces {
            let (level, rest) = piece.split_once(" -->").ok_or_else(|| format!("`{BEGIN}` is not closed"))?;
            let (_, after) = rest.split_once(END).ok_or_else(|| format!("{level}: `{END}` is missing"))?;
            text += &format!("{BEGIN}{level} -->\n\n{}\n{END}{after}", self.table(level)?);
        }
        Ok(text)
    }

    fn table(&self, level: &str) -> Result<String, String> {
        let layers =
            self.layers.get(level).ok_or_else(|| format!("xtask/tidy.toml has no order of {level}"))?;
        let name = level.split("::").next().unwrap_or_default();
        let package = self.packages.iter().find(|package| package.name == name);
        let package = package.ok_or_else(|| format!("no crate is named {name}"))?;
        let folder = format!("{}/src{}", package.folder, level[name.len()..].replace("::", "/"));
        let mut table = "| module | content |\n| --- | --- |\n".to_owned();
        for module in &layers.order {
            let file = format!("{folder}/{module}.rs");
            let source = self.sources.iter().find(|source| source.file == file);
            let sentence = source.and_then(|source| first_sentence(&source.text));
            let sentence = sentence.ok_or_else(|| format!("{file} does not begin with a `//!` comment"))?;
            table += &format!("| `{module}` | {} |\n", sentence.replace('|', "\\|"));
        }
        Ok(table)
    }
}

fn read(root: &Path) -> Result<String, String> {
    std::fs::read_to_string(root.join(PAGE)).map_err(|e| format!("{PAGE}: {e}"))
}

/// The first sentence of a file's header, without the brackets of rustdoc's links.
fn first_sentence(text: &str) -> Option<String> {
    let header = text.lines().map_while(|line| line.strip_prefix("//!")).map(str::trim);
    let paragraph = header.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");
    let sentence = paragraph.split_inclusive(". ").next()?.trim_end();
    Some(sentence.replace("[`", "`").replace("`]", "`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const EMPTY: &str = "before\n<!-- modules of x::a -->\n<!-- end of modules -->\nafter\n";

    fn with_tables<T>(header: &str, order: &[&str], test: impl FnOnce(&ModuleTables<'_>) -> T) -> T {
        let source = |file, text: &str| Source::parse(file, text.to_owned()).unwrap();
        let order = order.iter().map(|&name| name.to_owned()).collect();
        test(&ModuleTables {
            packages: &[Package::for_test("x", "crates/x")],
            sources: &[source("crates/x/src/a/b.rs", header), source("crates/x/src/a/c.rs", "//! Low")],
            layers: &BTreeMap::from([("x::a".to_owned(), Layers { order })]),
        })
    }

    #[test]
    fn a_table_has_the_declared_order_and_first_sentences() {
        let header = "//! Reads `log.dirs` into\n//! a [`Folder`], a|b. More.\n//!\n//! Details.\nfn f() {}";
        let page = with_tables(header, &["c", "b"], |tables| tables.rewrite(EMPTY)).unwrap();
        let expected = "before\n<!-- modules of x::a -->\n\n| module | content |\n| --- | --- |\n| `c` | Low |\n\
            | `b` | Reads `log.dirs` into a `Folder`, a\\|b. |\n\n<!-- end of modules -->\nafter\n";
        assert_eq!(page, expected);
    }

    #[test]
    fn another_header_or_order_makes_a_table_stale() {
        let page = with_tables("//! One.", &["c", "b"], |tables| tables.rewrite(EMPTY)).unwrap();
        let problem = |header, order| with_tables(header, order, |tables| tables.problem(&page));
        assert_eq!(problem("//! One. Two.", &["c", "b"]), None);
        assert!(problem("//! Two.", &["c", "b"]).unwrap().contains("tidy --write"));
        assert!(problem("//! One.", &["b", "c"]).unwrap().contains("tidy --write"));
        assert!(problem("fn f() {}", &["c", "b"]).unwrap().contains("crates/x/src/a/b.rs"));
    }

    #[test]
    fn a_page_without_its_marks_is_refused() {
        let problem = |page| with_tables("//! One.", &["b"], |tables| tables.problem(page)).unwrap();
        assert!(problem("text").contains("no line"));
        assert!(problem("<!-- modules of x::a -->").contains("is missing"));
        assert!(problem("<!-- modules of y -->\n<!-- end of modules -->").contains("no order of y"));
    }
}
