//! The broker goes back to an earlier copy while the programs keep running. Each must then copy the input that has
//! survived or came later exactly once.

use super::run::Run;
use super::topics;
use crate::recoveries::RecoveryKind;
use std::thread::sleep;
use std::time::Duration;

/// Longer than a heartbeat and a rebalance.
const REJOIN_TIME: Duration = Duration::from_secs(15);
/// Records per partition that keep the programs working for a while.
const BACKLOG: i32 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Situation {
    /// The copy is complete, and the consumers have rejoined before the next record arrives
    Idle,
    /// The copy lacks input and output, and the programs are working when the broker dies
    Busy,
    /// As `busy`, but the copy is older than the programs, and knows neither their groups nor their producers
    Unknown,
}

pub(super) fn check(run: &mut Run, kind: RecoveryKind, situation: Situation) -> Result<(), String> {
    if situation == Situation::Unknown {
        topics::create_changelog(&run.brokers.bootstrap())?;
        run.input.write_to_all(1)?;
    } else {
        run.start_programs()?;
    }
    let recovery = kind.copy(&run.brokers.deployment)?;
    if situation == Situation::Unknown {
        run.start_programs()?;
    }
    if situation != Situation::Idle {
        run.copy_more()?;
        run.input.write_to_all(BACKLOG)?;
        sleep(Duration::from_millis(fastrand::u64(20..100)));
    }
    run.brokers.deployment.nodes[0].kill();
    recovery.run(&mut run.brokers.deployment)?;
    run.continue_after_recovery()?;
    match situation {
        Situation::Idle => sleep(REJOIN_TIME),
        // The new input goes beyond the old positions, which are then valid again.
        Situation::Busy | Situation::Unknown => run.input.write_to_all(2 * BACKLOG)?,
    }
    run.copy_more()?;
    run.check_outputs()
}
