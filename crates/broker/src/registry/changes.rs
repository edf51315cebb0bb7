//! Deletions and changes of settings, on the node that writes the log or through it.

use super::Registry;
use super::errors::refused;
use super::messages::ChangeRequest;
use super::terms::{Deletion, RegistryCode, RegistryError, VersionChoice, Visibility};
use ottla_core::Attributed;
use ottla_core::registry::{ConfigureSubject, DeleteVersions, SettingsChange};
use ottla_types::record::SubjectSettings;

impl Registry {
    fn attributed<C>(&self, command: C) -> Attributed<C> {
        Attributed { author: self.author.clone(), command }
    }

    /// Returns the numbers of the deleted versions.
    pub(super) async fn delete(&self, command: DeleteVersions) -> Result<Vec<i32>, RegistryError> {
        if self.ctx.is_replica() {
            return self.forward_deletion(command).await;
        }
        let mut pieces = Vec::new();
        loop {
            let reply = self.ctx.host.submit(self.attributed(command.clone())).await?;
            let deleted = reply.map_err(|refusal| refused(&command.subject, refusal))?;
            pieces.push(deleted.numbers);
            if !deleted.has_more {
                return Ok(pieces.into_iter().rev().flatten().collect());
            }
        }
    }

    /// The replica decides first what the deletion means. So a repetition cannot delete a second "latest" version, and
    /// can give the answer that was lost.
    async fn forward_deletion(&self, command: DeleteVersions) -> Result<Vec<i32>, RegistryError> {
        let planned = command.clone();
        let plan = self.read(move |schemas| schemas.plan_deletion(&planned)).await?;
        let (subject, range) = plan.map_err(|refusal| refused(&command.subject, refusal))?;
        let number = command.version.map(|_| *range.start());
        let is_soft = command.deletion == Deletion::Soft;
        let expected = match number {
            Some(number) => vec![number],
            None => {
                let visibility = if is_soft { Visibility::Live } else { Visibility::Deleted };
                let unsettled = self.unsettled();
                let versions =
                    unsettled.scan(move |schemas, after| schemas.list_versions(&subject, visibility, after));
                versions.await?.iter().map(|version| version.number).collect()
            }
        };
        let command = DeleteVersions { version: number.map(VersionChoice::Number), ..command };
        let outcome = self.forward(&ChangeRequest::from(command).by(self.author.clone())).await;
        let is_done = |code| {
            use RegistryCode::{NoSubject, NoVersion, SubjectSoftDeleted, VersionSoftDeleted};
            matches!(code, NoSubject | NoVersion | SubjectSoftDeleted | VersionSoftDeleted)
        };
        match outcome.response {
            Err(error) if outcome.is_repeated && is_done(error.code) => Ok(expected),
            // The first attempt may have removed a part.
            Ok(_) if outcome.is_repeated && !is_soft => Ok(expected),
            response => response.map(|response| response.numbers),
        }
    }

    /// Returns the settings of the scope before the change.
    pub(super) async fn configure(
        &self,
        command: ConfigureSubject,
    ) -> Result<SubjectSettings, RegistryError> {
        let scope = command.scope.clone();
        if !self.ctx.is_replica() {
            let reply = self.ctx.host.submit(self.attributed(command)).await?;
            return reply.map_err(|refusal| refused(&scope, refusal));
        }
        // After a repetition the leader would not know them.
        let old = self.read(move |schemas| schemas.settings(&scope)).await?;
        self.forward(&ChangeRequest::from(command).by(self.author.clone())).await.response.map(|_| old)
    }

    pub(super) async fn change_settings(
        &self,
        scope: &str,
        change: SettingsChange,
    ) -> Result<SubjectSettings, RegistryError> {
        self.configure(ConfigureSubject { scope: scope.to_owned(), change }).await
    }
}
