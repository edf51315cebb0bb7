//! Upgrades the nodes one by one while the pipeline runs.

use super::Pipeline;
use std::path::Path;
use std::time::{Duration, Instant};

impl Pipeline<'_> {
    /// Upgrades a cluster as its guide says. The rollback in between is promised too, and it makes each version follow
    /// a leader of the other, and take over from it.
    pub(crate) fn upgrade(&mut self, old: &Path, new: &Path) -> Result<(), String> {
        self.await_early_acks("before the upgrade")?;
        self.replace_nodes(new, "upgrade")?;
        self.replace_nodes(old, "rollback")?;
        self.replace_nodes(new, "second upgrade")?;
        let event = self.broker.cluster()?.raise_level()?;
        println!("eos: all nodes were upgraded, rolled back and upgraded again, followed by {event}");
        self.recover_from(event)?;
        self.await_early_acks("after the upgrade")
    }

    /// With `--early-acks`, keeps the pipeline moving until the leader acknowledges a step early.
    fn await_early_acks(&mut self, moment: &str) -> Result<(), String> {
        let deadline = Instant::now() + Duration::from_secs(self.options.stall_after);
        while self.options.early_acks && !self.broker.cluster()?.has_early_acks()? {
            if Instant::now() > deadline {
                return Err(format!("no step is acknowledged early {moment}"));
            }
            self.progress(1)?;
        }
        Ok(())
    }

    /// Restarts the replicas one by one with another binary, and then the leader.
    fn replace_nodes(&mut self, binary: &Path, purpose: &str) -> Result<(), String> {
        self.wait_for_all_nodes()?;
        for index in self.broker.cluster()?.begin_upgrade(binary) {
            self.progress(self.options.gap)?;
            let event = self.broker.cluster()?.stop(index);
            self.recover_from(format!("{event} for its {purpose}"))?;
            self.broker.restart()?;
            self.wait_for_all_nodes()?;
        }
        Ok(())
    }

    fn wait_for_all_nodes(&mut self) -> Result<(), String> {
        while !self.broker.cluster()?.have_all_joined()? {
            self.progress(1)?;
        }
        Ok(())
    }
}
