//! The positions that a group keeps in the database of an outbox.

use crate::failure::Failure;
use crate::output::advice::with_connection;
use crate::output::out::Out;
use ottla_admin::outboxes;
use ottla_client::{Client, Coordinator, Node};
use ottla_outbox::status::InputPosition;
use ottla_wire::ErrorCode;
use serde_json::{Value, json};

/// The positions, or why the broker cannot read them.
pub(super) type Positions = Result<Vec<InputPosition>, String>;

/// A broker without outboxes shows none, and so does one that denies the request.
pub(super) async fn read(client: &Client, group: &str) -> Positions {
    if let Ok(node @ Node::Id(id)) = client.coordinator(Coordinator::Group, group).await
        && client
            .call(node, outboxes::probe(id))
            .await
            .is_ok_and(|response| outboxes::is_unsupported(&response))
    {
        return Ok(Vec::new());
    }
    let response = client.call(Node::Any, outboxes::positions_of_group(group)).await;
    response.map_or(Ok(Vec::new()), |response| outboxes::positions(&response))
}

pub(super) fn add_to(group: &mut Value, positions: &Positions) {
    match positions {
        Ok(positions) if positions.is_empty() => {}
        Ok(positions) => group["database_offsets"] = json!(positions),
        Err(why) => group["database_error"] = json!(why),
    }
}

pub(super) fn print(positions: &Positions, out: &mut Out) -> Result<(), Failure> {
    let positions = match positions {
        Ok(positions) if positions.is_empty() => return Ok(()),
        Ok(positions) => positions,
        Err(why) => {
            out.line("")?;
            return Ok(out.line(format!(
                "The group keeps its positions in ottla.offsets, which cannot be read: {why}."
            ))?);
        }
    };
    out.line("")?;
    out.line("The database has applied everything before these offsets:")?;
    let rows = Vec::from_iter(positions.iter().map(|position| json!(position)));
    out.objects(false, &["outbox", "topic", "partition", "offset"], &rows)?;
    if let Some(ahead) = positions.iter().find(|position| position.lost_from.is_some()) {
        out.line(with_connection(&format!(
            "It has applied records that a restore has lost, so the topic {} is not served. Run `ottla outbox repair {}`.",
            ahead.topic, ahead.outbox
        )))?;
    }
    Ok(())
}

/// Adds the remedy to the refusal of a change that the database has not taken.
pub(super) fn explain(failure: impl Into<Failure>) -> Failure {
    let failure = failure.into();
    if failure.code() != Some(ErrorCode::POLICY_VIOLATION) {
        return failure;
    }
    failure.remedy(
        "The group keeps its positions in ottla.offsets, which must change too. Its outbox must be streaming, and needs \
         the privileges that `ottla outbox sql` grants. The broker's log has the cause.",
    )
}
