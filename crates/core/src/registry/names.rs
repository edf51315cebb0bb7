//! The names of subjects and contexts. A subject is `:.context:name`, and the bare name in the default context. A
//! *scope* is what has settings: a subject, a context as `:.context:`, or the registry as the empty name.

/// The name of the default context.
pub const DEFAULT_CONTEXT: &str = ".";

/// The context that a subject names, if it names one, and the rest.
pub fn split(subject: &str) -> (Option<&str>, &str) {
    let Some(rest) = subject.strip_prefix(':').filter(|rest| rest.starts_with('.')) else {
        return (None, subject);
    };
    let (context, name) = rest.split_once(':').unwrap_or((rest, ""));
    (Some(context), name)
}

/// The context of a subject.
pub fn context_of(subject: &str) -> &str {
    split(subject).0.unwrap_or(DEFAULT_CONTEXT)
}

/// The subject with a name in a context.
pub fn join(context: &str, name: &str) -> String {
    if context == DEFAULT_CONTEXT { name.to_owned() } else { format!(":{context}:{name}") }
}

/// The subject that a reference or an alias in `context` means.
pub fn relative_to(context: &str, subject: &str) -> String {
    let (named, name) = split(subject);
    join(named.unwrap_or(context), name)
}

/// The one way to write a subject or a scope.
pub fn canonical(subject: &str) -> String {
    relative_to(DEFAULT_CONTEXT, subject)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_context_is_not_written() {
        let given = ["a", ":.:a", ":.:", ":.x:a:b", ":.x", ":x:a"];
        assert_eq!(given.map(canonical), ["a", "a", "", ":.x:a:b", ":.x:", ":x:a"]);
        assert_eq!(["a", ":.:a", ":.y:a"].map(|name| relative_to(".x", name)), [":.x:a", "a", ":.y:a"]);
    }
}
