//! Types and signatures as text, without what a caller does not see: layout, names of parameters, paths of modules.

use syn::spanned::Spanned;

/// The source of a piece of syntax.
pub(super) fn text(syntax: &impl Spanned) -> String {
    let source = syntax.span().source_text().unwrap_or_default();
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let mut text = String::new();
    for piece in source.split_whitespace() {
        if text.ends_with(is_word) && piece.starts_with(is_word) {
            text.push(' ');
        }
        text.push_str(piece);
    }
    let mut short = String::new();
    for piece in text.split_inclusive("::") {
        let path = piece.strip_suffix("::").map(|path| path.split_at(path.trim_end_matches(is_word).len()));
        match path {
            Some((before, module)) if module.starts_with(char::is_lowercase) => short.push_str(before),
            _ => short.push_str(piece),
        }
    }
    short.replace(",)", ")").replace(",>", ">").trim_end_matches(',').to_owned()
}

pub(super) fn function(signature: &syn::Signature) -> String {
    let parameters = signature.inputs.iter().map(|input| match input {
        syn::FnArg::Receiver(receiver) => text(receiver).trim_start_matches("mut ").to_owned(),
        syn::FnArg::Typed(parameter) => text(&parameter.ty),
    });
    format!(
        "{}fn{}({}){}{}",
        if signature.asyncness.is_some() { "async " } else { "" },
        text(&signature.generics),
        parameters.collect::<Vec<_>>().join(","),
        text(&signature.output),
        signature
            .generics
            .where_clause
            .as_ref()
            .map_or_else(String::new, |clause| format!(" {}", text(clause))),
    )
}
