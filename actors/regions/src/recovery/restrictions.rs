//! Repeats the orphaned events that take away access or content.

#![deny(clippy::wildcard_enum_match_arm)]

use super::commands::{CONFLICT, DELETED, GRANT, Plan, SUPERSEDED, keep, report, send};
use super::decision::Restriction;
use super::tail::Tail;
use super::{Outcome, Recovery, Result, entries};
use actors_context::app_registry::{APP, UNINSTALLED};
use actors_deletion::Subject;
use actors_model::command::Operation;
use actors_model::follow_ups;
use actors_model::item_table::PutCondition;
use actors_store::live::with_deleted;
use futures::FutureExt;
use proto::code;
use proto::id::{ChannelId, FileId, UserId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{App, Event, ItemKind, ItemRow, KeptFile};

impl Tail<'_> {
    pub(super) async fn restrict(&self, event: &Event, restriction: &Restriction<'_>) -> Result<Plan> {
        let drop = |kind: ItemKind, id: &str| send(event, Operation::Drop { kind, id: id.to_owned() });
        Ok(match *restriction {
            Restriction::RevokeToken(hash) => send(event, Operation::RevokeToken { hash: hash.to_owned() }),
            Restriction::DeleteMessage(us) => {
                self.on_message(event, us, |target_us| Operation::Delete { target_us })
            }
            Restriction::Delete(id) => self.delete(id.unwrap_or(&self.owner())).boxed().await?,
            Restriction::ChangeUser(changed) => self.change_user(event, changed).await?,
            Restriction::FellDue { id, created_us, left } => {
                self.fell_due(event, id, created_us, left).await?
            }
            Restriction::KeepFile { id, file, created_us } => {
                self.keep_file(event, id, file, created_us).boxed().await?
            }
            Restriction::MakePrivate(id, what) => keep(event, id, what.clone(), PutCondition::Either),
            Restriction::Drop { kind, id, is_final: true } => drop(kind, id),
            _ if self.is_superseded(event) => SUPERSEDED,
            _ if self.is_contested(event) => CONFLICT,
            Restriction::Drop { kind, id, is_final: false } => drop(kind, id),
            Restriction::Kick(user) => send(event, Operation::Kick { user: UserId::parse(user)? }),
            Restriction::ReplaceCredential { id, what, must_exist } => {
                self.replace_credential(event, id, what, must_exist).await?
            }
            Restriction::Uninstall(_) if self.app().await?.is_none() => report("no_effect"),
            Restriction::Uninstall(marker) => keep(event, UNINSTALLED, marker.clone(), PutCondition::Either),
            Restriction::ReplaceAppSecrets { signing_secret, client_secret } => {
                let Some(app) = self.app().await? else { return Ok(GRANT) };
                if (app.signing_secret.as_str(), app.client_secret.as_str())
                    == (signing_secret, client_secret)
                {
                    return Ok(report("not_repeatable"));
                }
                let app =
                    App { signing_secret: signing_secret.into(), client_secret: client_secret.into(), ..app };
                keep(event, APP, What::App(app), PutCondition::Present)
            }
        })
    }

    pub(super) async fn complete_restriction(
        &self,
        event: &Event,
        restriction: &Restriction<'_>,
    ) -> Result<Outcome> {
        let Recovery { context, workspace, .. } = *self.recovery;
        match *restriction {
            Restriction::ChangeUser(changed) => return self.complete_user(event, changed).boxed().await,
            Restriction::Drop { kind: ItemKind::File, id, .. } => {
                let Ok(file) = FileId::parse(id) else { return Ok(Outcome::Recovered) };
                let Some(files) = context.files.store() else {
                    return Ok(Outcome::Reported("content_remains"));
                };
                actors_files::content::release(context, files, workspace, &file).await?;
            }
            // The new home may have given the app tokens and channels since the failover.
            Restriction::Uninstall(_) => {
                actors_apps::uninstall::end_access(context, workspace, &UserId::parse(&self.owner())?)
                    .await?;
            }
            Restriction::ReplaceAppSecrets { .. } if !self.has_result(event).await? => {
                return Ok(Outcome::Reported("not_repeatable"));
            }
            Restriction::RevokeToken(_)
            | Restriction::DeleteMessage(_)
            | Restriction::Delete(_)
            | Restriction::Kick(_)
            | Restriction::MakePrivate(..)
            | Restriction::FellDue { .. }
            | Restriction::Drop { .. }
            | Restriction::KeepFile { .. }
            | Restriction::ReplaceCredential { .. }
            | Restriction::ReplaceAppSecrets { .. } => {}
        }
        Ok(Outcome::Recovered)
    }

    /// Returns the stored settings of the app whose bot has this log.
    async fn app(&self) -> Result<Option<App>> {
        let item = self.recovery.context.item(&self.log, ItemKind::App, APP).await?;
        Ok(if let Some(What::App(app)) = item { Some(app) } else { None })
    }

    async fn replace_credential(
        &self,
        event: &Event,
        id: &str,
        what: &What,
        must_exist: bool,
    ) -> Result<Plan> {
        if matches!(self.log.channel, ChannelId::User(_)) && self.is_inactive(&self.owner()).await? {
            return Ok(report(code::ACCOUNT_INACTIVE));
        }
        Ok(match self.recovery.context.store.item(&self.log, ItemKind::Credential, id).await? {
            Some(_) => keep(event, id, what.clone(), PutCondition::Present),
            None if must_exist => GRANT,
            None => keep(event, id, what.clone(), PutCondition::Absent),
        })
    }

    /// The new home fires the timers that it has inherited, under other keys. Their orphaned posts must stay out.
    async fn fell_due(
        &self,
        event: &Event,
        id: &str,
        created_us: Micros,
        left: Option<&ItemRow>,
    ) -> Result<Plan> {
        let Recovery { context, workspace, .. } = *self.recovery;
        if created_us < self.first_us {
            for (_, post) in follow_ups::derive(&self.log, event, |_| false) {
                entries::put(context, workspace, format!("fired:{}", post.key), String::new()).await?;
            }
            return Ok(Outcome::Skipped.into());
        }
        if self.is_superseded(event) {
            return Ok(Outcome::Skipped.into());
        }
        Ok(match left.and_then(|item| item.what.clone()) {
            Some(What::Reminder(reminder)) if self.is_deleted(&reminder.channel).await? => DELETED,
            Some(what) => keep(event, id, what, PutCondition::Either),
            None => Outcome::Skipped.into(),
        })
    }

    /// Repeats an upload, without its public link. Of the changes to an older file, repeats only the end of that link.
    async fn keep_file(
        &self,
        event: &Event,
        id: &str,
        orphaned: &KeptFile,
        created_us: Micros,
    ) -> Result<Plan> {
        let private = |file| What::KeptFile(KeptFile { public: String::new(), ..file });
        Ok(match self.file(id).await? {
            None if (1..self.first_us).contains(&created_us) || self.is_contested(event) => DELETED,
            None if self.is_superseded(event) => SUPERSEDED,
            None if self.is_only_in_deleted(orphaned).await? => DELETED,
            None if self.is_inactive(&self.owner()).await? => report(code::ACCOUNT_INACTIVE),
            None => keep(event, id, private(orphaned.clone()), PutCondition::Absent),
            // A conversation in this list gives no access until its message is recovered too.
            Some(file)
                if event.sender.is_empty()
                    && orphaned.channels.iter().any(|id| !file.channels.contains(id)) =>
            {
                let shared = KeptFile { channels: orphaned.channels.clone(), ..file };
                keep(event, id, What::KeptFile(shared), PutCondition::Present)
            }
            // Otherwise the system changes only what a scan finds, and the new home scans again.
            Some(_) if event.sender.is_empty() => report("no_effect"),
            Some(file) if !file.public.is_empty() && orphaned.public.is_empty() => {
                keep(event, id, private(file), PutCondition::Present)
            }
            Some(_) if self.is_superseded(event) => SUPERSEDED,
            Some(_) => report("not_repeatable"),
        })
    }

    /// Returns whether a file was shared, and only in channels that have been deleted. Their deletion covers it.
    async fn is_only_in_deleted(&self, file: &KeptFile) -> Result<bool> {
        for channel in &file.channels {
            if !self.is_deleted(channel).await? {
                return Ok(false);
            }
        }
        Ok(!file.channels.is_empty())
    }

    /// Starts the old home's deletions of a channel, user or workspace here too.
    async fn delete(&self, id: &str) -> Result<Plan> {
        let Recovery { context, workspace, .. } = *self.recovery;
        let store = with_deleted(&*context.store);
        let mut plan = report("not_repeatable");
        let started = actors_deletion::list(context, Some(workspace)).await?;
        for record in &self.recovery.deletions {
            if record.subject != id && record.subject != record.workspace {
                continue;
            }
            let Some(subject) = Subject::of(record) else { continue };

            let names = if let Subject::Channel(channel) = &subject {
                store.conversation(workspace, channel).await?.map(|row| vec![row.name])
            } else if subject == Subject::Workspace {
                store.workspace(workspace).await?.map(|row| vec![row.name, row.domain])
            } else {
                self.user(id).await?.map(|row| vec![row.name, row.email])
            };
            let Some(names) = names else { return Ok(report("no_effect")) };

            if !started.iter().any(|other| Subject::of(other).as_ref() == Some(&subject)) {
                actors_deletion::start(context, workspace, &subject, names).await?;
            }
            plan = Outcome::Recovered.into();
        }
        Ok(plan)
    }
}
