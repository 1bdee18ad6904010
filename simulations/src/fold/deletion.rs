//! Deletions and renames in a workspace log. The fold expects every deletion to be complete.

use super::{WorkspaceFold, invalid_event, unless, user};
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Event, UserRow, WorkspaceRow};

impl WorkspaceFold {
    /// Applies what an event deletes or renames, and checks that it brings nothing back. Returns whether that is all.
    pub(super) fn apply_deletion(&mut self, event: &Event, body: &Body) -> Result<bool, String> {
        let Some(workspace) = &mut self.workspace else { return Ok(false) };
        match body {
            Body::Erased(erased) => {
                if erased.closed {
                    *workspace = WorkspaceRow {
                        created_us: workspace.created_us,
                        deleted: true,
                        ..Default::default()
                    };
                }
                let is_named =
                    self.names.values().any(|channel| erased.closed || channel.as_str() == erased.channel);
                unless(!is_named, event, || "deletes a channel whose name is still in the log".into())?;
                return Ok(true);
            }
            Body::UserChanged(changed) if changed.erased || !workspace.deleted => {
                let who = user(event, &changed.user)?;
                let Some(row) = self.users.get_mut(&who) else { return Ok(false) };
                unless(!row.erased, event, || format!("changes erased user {who}"))?;
                if changed.erased {
                    let name = format!("deleted-{}", changed.user.to_lowercase());
                    let is_blank = row.name == name && row.email.is_empty();
                    unless(is_blank, event, || format!("erases {who}, whose name is still in the log"))?;
                    *row = UserRow { name, real_name: "Deleted user".into(), ..UserRow::default() };
                    row.deactivated = true;
                    row.erased = true;
                    row.updated_us = event.us;
                }
                return Ok(changed.erased);
            }
            Body::ItemDropped(_) => {}
            _ if workspace.deleted => return Err(invalid_event(event, "changes a deleted workspace")),
            Body::ItemKept(kept) if kept.id == "workspace_name" => {
                if let Some(What::Preference(new)) = kept.item.as_ref().and_then(|item| item.what.as_ref()) {
                    let new: serde_json::Value = serde_json::from_str(&new.value).unwrap_or_default();
                    let text = |field: &str| new[field].as_str().unwrap_or_default().to_owned();
                    workspace.name = text("name");
                    workspace.domain = text("domain");
                }
            }
            _ => {}
        }
        Ok(false)
    }
}
