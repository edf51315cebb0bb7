//! The default profile turns `debug-assertions` off, so the standard library's debug assertions would never run.

use super::{Finding, Source};
use syn::visit::{self, Visit};

pub(super) fn check(sources: &[Source]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for source in sources {
        let mut found = DebugAssertions::default();
        found.visit_file(&source.tree);
        findings.extend(found.lines.into_iter().map(|line| Finding {
            place: format!("{}:{line}", source.file),
            what: "this assertion never runs: use `ottla_types::debug_check!` or `assert!`".to_owned(),
        }));
    }
    findings
}

#[derive(Default)]
struct DebugAssertions {
    lines: Vec<usize>,
}

impl Visit<'_> for DebugAssertions {
    fn visit_macro(&mut self, call: &syn::Macro) {
        if let Some(name) = call.path.segments.last()
            && name.ident.to_string().starts_with("debug_assert")
        {
            self.lines.push(name.ident.span().start().line);
        }
        visit::visit_macro(self, call);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_macros_of_the_standard_library_are_reported() {
        let text = "fn f() {\n debug_check!(a);\n debug_assert!(a);\n b.debug_assert();\n std::debug_assert_eq!(a, b);\n}";
        let findings = check(&[Source::parse("a.rs", text.to_owned()).unwrap()]);
        let places: Vec<&str> = findings.iter().map(|finding| finding.place.as_str()).collect();
        assert_eq!(places, ["a.rs:3", "a.rs:5"]);
    }
}
