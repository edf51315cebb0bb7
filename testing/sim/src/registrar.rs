//! Clients of the schema registry, which call any node. A version that was acknowledged must keep its id and its text,
//! and no id may ever stand for two schemas.

use crate::lock::hold;
use crate::random::Random;
use crate::world::{World, count, rest};
use ottla_broker::registry::{
    Deletion, Registration, Registry, RegistryCode, RegistryError, SchemaBody, SubjectVersion, VersionChoice,
    Visibility,
};
use ottla_registry_formats::framing::SchemaKey;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const CALL_TIMEOUT: Duration = Duration::from_secs(20);
/// How often the audit repeats a read that no node answers.
const AUDIT_ATTEMPTS: usize = 100;

/// Calls the registry of any node. None if the outcome is unknown.
async fn call<T: Send + 'static, F: Future<Output = Result<T, RegistryError>> + Send + 'static>(
    world: &World,
    random: &mut Random,
    call: impl FnOnce(Registry) -> F,
) -> Option<Result<T, RegistryError>> {
    use RegistryCode::{Forwarding, NoLeader, Store, Timeout};
    let task = world.spawn_on_broker(random, |context| call(Registry::new(context)))?;
    let result = timeout(CALL_TIMEOUT, task).await.ok()?.ok()?;
    let is_unknown = |error: &RegistryError| matches!(error.code, Store | Timeout | Forwarding | NoLeader);
    (!result.as_ref().is_err_and(is_unknown)).then_some(result)
}

/// Performs its operations. All its schemas are compatible with each other, and some are those of other clients.
pub(crate) async fn run(world: Arc<World>, number: u64, mut random: Random) {
    for _ in 0..3 * world.plan.crew.ops {
        rest(&mut random, 300).await;
        if random.per_mille(600) {
            let subject = format!("kept-{}", random.within(0..3));
            let default = if random.per_mille(500) { random.within(0..4) } else { 4 + world.fresh() };
            let version = register(&world, &mut random, subject, default).await;
            hold(&world.registrations).kept.extend(version);
        } else {
            // It has the highest id for a while, which then no schema has.
            let subject = format!("deleted-{number}");
            register(&world, &mut random, subject.clone(), 4 + world.fresh()).await;
            for deletion in [Deletion::Soft, Deletion::Permanent] {
                let subject = subject.clone();
                call(&world, &mut random, |registry| async move {
                    registry.delete_subject(&subject, deletion).await
                })
                .await;
            }
        }
    }
}

async fn register(
    world: &World,
    random: &mut Random,
    subject: String,
    default: u64,
) -> Option<SubjectVersion> {
    let field = format!(r#"{{"name": "a", "type": "long", "default": {default}}}"#);
    let text = format!(r#"{{"type": "record", "name": "R", "fields": [{field}]}}"#).into();
    let request =
        Registration { body: SchemaBody { text, ..SchemaBody::default() }, ..Registration::default() };
    let answer =
        call(world, random, |registry| async move { registry.register(&subject, request).await }).await?;
    let version =
        answer.inspect_err(|error| world.find(format!("a registration was refused: {error}"))).ok()?;
    let SubjectVersion { subject, schema, .. } = &version;
    world.say(format_args!("version {} of {subject} has id {}", version.version, schema.id));
    count(&world.figures.registrations);
    let former = hold(&world.registrations).texts.insert(schema.id, Arc::clone(&schema.body.text));
    if let Some(former) = former.filter(|former| *former != schema.body.text) {
        world.find(format!("schema id {} was given to {former} and to {}", schema.id, schema.body.text));
    }
    if subject.starts_with("kept") && !world.plan.has_recoveries() {
        check(world, random, &version).await;
    }
    Some(version)
}

/// Reads a version and its id at any node. False if that gives no answer.
async fn check(world: &World, random: &mut Random, expected: &SubjectVersion) -> bool {
    let subject = expected.subject.clone();
    let number = VersionChoice::Number(expected.version);
    let id = SchemaKey::Id(expected.schema.id);
    let read = |registry: Registry| async move {
        let schema = registry.schema(id, "").await?;
        Ok((registry.version(&subject, number, Visibility::Live).await?, schema))
    };
    let Some(found) = call(world, random, read).await else { return false };
    if !found.as_ref().is_ok_and(|(version, schema)| version == expected && *schema == expected.schema) {
        world.find(format!("the registry has acknowledged {expected:?}, and then answers {found:?}"));
    }
    true
}

/// Reads all acknowledged versions when the faults have ended.
pub(crate) async fn audit(world: &World, random: &mut Random) {
    let kept = std::mem::take(&mut hold(&world.registrations).kept);
    for expected in &kept {
        let mut attempts = 1;
        while !check(world, random, expected).await {
            if attempts == AUDIT_ATTEMPTS {
                return world.find("the registry does not answer after the last fault".to_owned());
            }
            attempts += 1;
            sleep(Duration::from_millis(500)).await;
        }
    }
}
