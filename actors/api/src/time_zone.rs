//! Sets a user's time zone, and updates the reminders and the Do Not Disturb schedule that follow it.

use crate::Call;
use actors_context::{Context, items};
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::schedule::recurrence;
use actors_model::time_zone::{self, Zone};
use actors_notifications::prefs::DND_OFFSET;
use actors_slack::failure::Failure;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::ItemKind;
use proto::v1::item_row::What;

/// Fails with this code unless the value is a zone's name or empty.
pub(crate) fn check(code: &'static str, name: &str) -> Result<(), Failure> {
    if name.trim().is_empty() || Zone::named(name.trim()).is_some() {
        return Ok(());
    }
    let why = "tz must be an IANA time zone such as America/New_York, or empty; nothing was changed";
    Err(Failure::validation(code, &[why.to_owned()]))
}

/// Sets the caller's zone.
pub(crate) async fn set(call: &Call, name: String) -> Result<(), Failure> {
    let change =
        Operation::ChangeUser { user: call.user().clone(), fields: vec![(time_zone::FIELD.into(), name)] };
    call.execute(Context::workspace(call.workspace()), Command::by(call.user(), change)).await?;
    Ok(follow(&call.context, call.workspace(), call.user()).await?)
}

/// Applies the zone in a user's profile to their personal recurring reminders and their schedule. A conversation's
/// reminder stays in its zone, because the other members have not moved. A repeated call completes a failed one.
#[cluster::boxed]
pub async fn follow(context: &Context, workspace: &WorkspaceId, user: &UserId) -> Result<(), Refusal> {
    let row = context.store.user(workspace, user).await?.unwrap_or_default();
    let log = Context::user(workspace, user);
    let tz = time_zone::name_of(&row);
    let mut changes = vec![Operation::Drop { kind: ItemKind::Preference, id: DND_OFFSET.to_owned() }];
    for (id, item) in context.all_items(&log, ItemKind::Reminder).await? {
        if let Some(What::Reminder(reminder)) = item.what
            && reminder.channel.is_empty()
            && !["", tz].contains(&reminder.tz.as_str())
        {
            let moved = What::Reminder(recurrence::moved(&reminder, tz));
            changes.push(items::keep(id, moved, PutCondition::Present));
        }
    }
    for change in changes {
        match Box::pin(context.router.execute(log.clone(), Command::by(user, change))).await {
            Ok(_) | Err(Refusal::Named(code::ITEM_NOT_FOUND)) => {}
            Err(refusal) => return Err(refusal),
        }
    }
    actors_notifications::wake(context, workspace, user).await;
    Ok(())
}
