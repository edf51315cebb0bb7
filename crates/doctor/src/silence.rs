//! The findings that an operator does not want to see.

use crate::finding::{Client, Code, Finding};

/// A list of `CODE` and `CODE:NAME`. A name is a group, a transactional id, a topic or a client id, and may end in `*`.
#[derive(Clone, Debug, Default)]
pub struct Silences(Vec<(Code, Option<String>)>);

impl Silences {
    /// Reads entries that are separated by commas.
    ///
    /// # Errors
    /// An entry has an unknown code. The text lists the known ones.
    pub fn parse(list: &str) -> Result<Silences, String> {
        let entries = list.split(',').map(str::trim).filter(|entry| !entry.is_empty());
        let parse = |entry: &str| {
            let (name, subject) =
                entry.split_once(':').map_or((entry, None), |(code, name)| (code, Some(name)));
            let code = Code::ALL.iter().find(|code| code.name() == name.trim()).ok_or_else(|| {
                let known: Vec<_> = Code::ALL.iter().map(|code| code.name()).collect();
                format!("{name:?} is not a finding code; use one of {}", known.join(", "))
            })?;
            Ok((*code, subject.map(|subject| subject.trim().to_owned())))
        };
        entries.map(parse).collect::<Result<_, _>>().map(Silences)
    }

    pub(crate) fn covers(&self, finding: &Finding) -> bool {
        let subjects = [&finding.group, &finding.transactional_id, &finding.topic].map(Option::as_deref);
        self.covers_names(finding.code, subjects, &finding.clients)
    }

    /// `subjects` are the group, the transactional id and the topic.
    pub(crate) fn covers_names(&self, code: Code, subjects: [Option<&str>; 3], clients: &[Client]) -> bool {
        let names = || subjects.into_iter().flatten().chain(clients.iter().map(|client| &*client.client_id));
        let matches = |pattern: &str, name: &str| {
            pattern.strip_suffix('*').map_or(name == pattern, |prefix| name.starts_with(prefix))
        };
        self.0.iter().any(|(silenced, pattern)| {
            *silenced == code
                && pattern.as_ref().is_none_or(|pattern| names().any(|name| matches(pattern, name)))
        })
    }
}
