//! `ottla schema show`: the text of a schema.

use crate::failure::Failure;
use crate::output::out::{Out, wants_colour};
use crate::output::pretty;
use crate::registry::client::{RegistryClient, Request};
use crate::registry::schemas::{Reference, SchemaBody};
use crate::registry::subject::VersionName;
use clap::Args;
use serde_json::{Value, json};
use std::io::{self, IsTerminal};

/// Print a schema. On a terminal, its version, id and references are shown too; redirected output contains only the
/// schema.
#[derive(Args)]
pub(super) struct Show {
    /// The version; defaults to the latest.
    #[arg(value_name = "SUBJECT[:VERSION]", required_unless_present = "id")]
    name: Option<VersionName>,
    /// Print the schema with this id (the id that records carry).
    #[arg(long, value_name = "N", conflicts_with_all = ["name", "deleted"])]
    id: Option<u32>,
    /// Include soft-deleted versions.
    #[arg(long)]
    deleted: bool,
}

impl Show {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        let (mut object, heading, body) = match &self.name {
            Some(name) => {
                let found = client.named_version(name, self.deleted).await?;
                let object = json!({ "subject": found.subject, "version": found.version, "id": found.id, "guid": found.guid });
                (
                    object,
                    format!("subject {}, version {}, id {}", found.subject, found.version, found.id),
                    found.body,
                )
            }
            None => {
                let id = self.id.unwrap_or_default().to_string();
                let body: SchemaBody = client.call(Request::get(&["schemas", "ids", &id])).await?;
                let versions: Option<Value> =
                    client.try_call(Request::get(&["schemas", "ids", &id, "versions"])).await?;
                (json!({ "id": self.id, "versions": versions }), format!("id {id}"), body)
            }
        };
        if json {
            object["type"] = body.type_name().into();
            object["references"] = json!(body.references());
            object["schema"] = body.text.into();
            return Ok(out.json(&object)?);
        }
        if io::stdout().is_terminal() {
            out.line(format!("{heading}, {}", body.type_name()))?;
            body.references().iter().try_for_each(|reference| out.line(reference_line(reference)))?;
            out.line("")?;
        }
        Ok(match pretty::indent(body.text.as_bytes(), wants_colour()) {
            Some(indented) => out.coloured(&(indented + "\n")),
            None => out.text(&lines(&body.text)),
        }?)
    }
}

fn reference_line(reference: &Reference) -> String {
    format!("reference {}={}:{}", reference.name, reference.subject, reference.version)
}

/// The text with `\n` after each line.
pub(super) fn lines(text: &str) -> String {
    text.trim_end().lines().flat_map(|line| [line, "\n"]).collect()
}
