//! Lengths of functions and files, and what each crate says of itself.
//!
//! The lengths are advice. A hard limit invites squeezed code: tuples as parameters, and several assignments on one
//! line.

use super::source::is_test_item;
use super::{Finding, Source};
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

const FUNCTION_LINES: usize = 70;
const ARGUMENTS: usize = 7;
const FILE_LINES: usize = 500;

/// Prints a note for each long file and function. Returns the findings, and a summary of the lengths.
pub(super) fn check(sources: &[Source]) -> (Vec<Finding>, String) {
    let mut findings = Vec::new();
    let mut lengths = Vec::new();
    for Source { file, text, tree } in sources {
        let mut walk = Walk { test: file.contains("/tests/"), functions: Vec::new(), last_line: 0 };
        walk.visit_file(tree);
        if walk.last_line > FILE_LINES {
            println!("{file}: note: {} lines without tests; split it if it has two jobs", walk.last_line);
        }
        for Function { name, lines, arguments } in walk.functions {
            lengths.push(lines);
            if lines > FUNCTION_LINES || arguments > ARGUMENTS {
                println!("{file}: note: {name} has {lines} lines and {arguments} arguments");
            }
        }
        check_opening(file, text, &mut findings);
    }
    lengths.sort_unstable();
    let ninetieth = lengths.get(lengths.len() * 9 / 10).copied().unwrap_or(0);
    (findings, format!("{} functions, nine in ten within {ninetieth} lines", lengths.len()))
}

/// A crate opens with what it is for and what it must not know.
fn check_opening(file: &str, text: &str, findings: &mut Vec<Finding>) {
    let is_root = file.ends_with("/src/lib.rs") || (file.starts_with("xtask/") && file.ends_with("main.rs"));
    let opening: String = text.lines().take_while(|line| line.starts_with("//!")).take(6).collect();
    if is_root && !opening.contains("must not know") {
        let what = "must open with what the crate is for and what it must not know".to_owned();
        findings.push(Finding { place: file.to_owned(), what });
    } else if !text.starts_with("//!") && !file.contains("/tests/") {
        let what = "must open with a //! line that says what the file is for".to_owned();
        findings.push(Finding { place: file.to_owned(), what });
    }
}

struct Function {
    name: String,
    lines: usize,
    arguments: usize,
}

struct Walk {
    test: bool,
    functions: Vec<Function>,
    last_line: usize,
}

impl Walk {
    fn record(&mut self, signature: &syn::Signature, span: proc_macro2::Span) {
        let lines = span.end().line + 1 - signature.span().start().line;
        let arguments = signature.inputs.iter().filter(|input| matches!(input, syn::FnArg::Typed(_))).count();
        self.functions.push(Function { name: signature.ident.to_string(), lines, arguments });
    }
}

impl<'ast> Visit<'ast> for Walk {
    fn visit_item(&mut self, item: &'ast syn::Item) {
        if is_test_item(item) {
            return;
        }
        self.last_line = self.last_line.max(item.span().end().line);
        visit::visit_item(self, item);
    }

    fn visit_item_fn(&mut self, function: &'ast syn::ItemFn) {
        if !self.test {
            self.record(&function.sig, function.span());
        }
        visit::visit_item_fn(self, function);
    }

    fn visit_impl_item_fn(&mut self, function: &'ast syn::ImplItemFn) {
        if !self.test {
            self.record(&function.sig, function.span());
        }
        visit::visit_impl_item_fn(self, function);
    }
}
