//! `ottla demo --mistake`: a worker that leaves auto-commit on loses an order, and the broker says why.

use super::{Scenario, View, Worker, record};
use crate::admin::doctor;
use crate::connection::ClusterAccess;
use crate::failure::Failure;
use crate::output::out::Out;
use serde_json::json;

impl Scenario {
    pub(super) async fn play_mistake(
        &mut self,
        cluster: &ClusterAccess,
        http: Option<&str>,
        out: &mut Out,
    ) -> Result<(), Failure> {
        self.say(
            "A worker writes receipts in transactions, but its consumer still has auto-commit enabled.",
            out,
        )?;
        let mut shop = self.prepare(out).await?;
        shop.send(&self.orders, None, ["apples", "pears"].map(record).to_vec()).await?;
        let mut worker = Worker::start(self).await?;
        worker.handle(2).await?;
        worker.producer.commit().await?;
        let two = ["APPLES", "PEARS"];
        self.step("1. As long as nothing fails, all is well:", View::new(&two, &two, Some(2)), out).await?;

        shop.send(&self.orders, None, vec![record("figs")]).await?;
        worker.handle(1).await?;
        // This is what the timer of auto-commit does.
        worker.member.commit().await?;
        worker.producer.abort().await?;
        worker.member.leave().await?;
        let what = "2. An order for figs came in. Auto-commit committed its offset, and then the transaction was aborted.\n   \
                    The order has no receipt, and the group will never read it again:";
        self.step(what, View::new(&["APPLES", "PEARS", "FIGS"], &two, Some(3)), out).await?;

        let mut findings = doctor::parse(&doctor::read_page(cluster, http).await?)?;
        findings.retain(|finding| finding.group.as_ref() == Some(&self.name));
        if findings.is_empty() {
            return Err(Failure::new("the broker did not report the mistake")
                .remedy("Check whether ottla.findings.silence includes the code auto-commit."));
        }
        let what = "3. The lag is 0 and no request has failed, but `ottla doctor` reports:";
        self.steps.push(json!({ "step": what, "findings": findings }));
        self.say(&format!("\n{what}\n"), out)?;
        if !self.json {
            doctor::print(&findings, out)?;
        }
        self.say("", out)
    }
}
