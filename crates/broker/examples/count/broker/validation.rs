//! Batches that go in turn to topics which validate them, each against a JSON Schema of its own with 100 properties.

use super::{Client, NOW, PRODUCE, produce, produced, whole};
use ottla_broker::Context;
use ottla_broker::registry::{Registration, Registry, SchemaBody};
use ottla_registry_formats::framing::frame;
use ottla_types::registry::{SchemaId, SchemaType};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use std::sync::Arc;

/// Creates the topics of a case `validate-N-topics`, and returns their number; 0 for any other case.
pub(super) async fn prepare(context: &Context, case: &str) -> Result<usize, String> {
    let count = case.strip_prefix("validate-").and_then(|rest| rest.strip_suffix("-topics")?.parse().ok());
    let Some(count) = count else { return Ok(0) };
    let registry = Registry::new(&Arc::new(context.clone()));
    for topic in 0..count {
        let name = format!("t{topic}");
        let created = context.create_topic(&name, 1, &[("ottla.payload.validation", "true")]).await;
        created.map_err(|error| format!("{error:?}"))?;
        let properties: Vec<_> =
            (0..100).map(|number| format!(r#""p{number}":{{"type":"string"}}"#)).collect();
        let text = format!(r#"{{"title":"{name}","properties":{{{}}}}}"#, properties.join(","));
        let body = SchemaBody { schema_type: SchemaType::Json, text: text.into(), ..Default::default() };
        let registration = Registration { body, ..Default::default() };
        registry.register(&format!("{name}-value"), registration).await.map_err(|error| error.to_string())?;
    }
    Ok(count)
}

impl Client {
    /// One round over all topics comes first, and compiles their schemas.
    pub(super) async fn validated(&mut self, topics: usize, times: usize) -> Result<(), String> {
        let mut frames = Vec::new();
        for (topic, id) in (0..topics).zip(1..) {
            let value = frame(SchemaId(id), br#"{"p1":"a","p2":"b"}"#);
            let mut batch = BatchBuilder::new(Compression::None);
            batch.push(&NewRecord { timestamp: NOW.0, key: None, value: Some(&value), headers: &[] });
            let mut request = produce(None, 0..1, &batch.build().map_err(|error| error.to_string())?);
            request.topic_data[0].name = format!("t{topic}").into();
            frames.push(whole(&request, PRODUCE)?);
        }
        for frame in frames.iter().cycle().take(topics + times) {
            produced(&self.exchange(frame).await?)?;
        }
        Ok(())
    }
}
