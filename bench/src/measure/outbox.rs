//! Measures an outbox with the servers and the Debezium of `e2e/outbox`.

use crate::figures::Sample;
use crate::sides::Side;
use ottla_harness::launch::ottla;
use ottla_harness::process;
use std::process::Command;
use std::time::Duration;

/// The first measurement also installs the clients.
const LIMIT: Duration = Duration::from_secs(900);

pub(crate) fn measure(side: Side, millis: u64) -> Result<Sample, String> {
    let relay = if side == Side::Debezium { "debezium" } else { "ottla" };
    let length = Duration::from_millis(millis);
    let mut command = Command::new(process::root().join("e2e/outbox/run"));
    command.args(["bench", relay, &length.as_secs_f64().to_string()]).env("OTTLA_BINARY", ottla::binary());
    Sample::read(&process::output(&mut command, LIMIT + length)?)
}
