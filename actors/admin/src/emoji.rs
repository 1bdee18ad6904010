//! The commands for a workspace's custom emoji.

use crate::command::Secret;
use crate::manager::{Changed, Manager};
use crate::page::{self, PAGE_ROWS, Page};
use crate::{AdminError, arguments, define_commands, usage};
use actors_api::account::base_url;
use actors_api::items::ITEMS_MAX;
use actors_context::Context;
use actors_files::emoji as images;
use actors_model::command::Operation;
use actors_model::item_table::{ITEM_ID_BYTES_MAX, PutCondition};
use actors_model::names;
use actors_slack::failure::Failure;
use proto::code;
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{Emoji, ItemKind, ItemRow};
use serde::Serialize;
use serde_json::Value;
use std::collections::BTreeMap;

define_commands! {
    pub(crate) const COMMANDS for Context;

    Add {
        verb: "emoji.add",
        words: "emoji add",
        right: ManageWorkspace,
        effect: Change,
        administrators: EditEmoji,
        apply_takes: (Manager),
        output: Changed,
    }
    Rename {
        verb: "emoji.rename",
        words: "emoji rename",
        right: ManageWorkspace,
        effect: Change,
        administrators: EditEmoji,
        apply_takes: (Manager),
        output: Changed,
    }
    Remove {
        verb: "emoji.remove",
        words: "emoji remove",
        right: ManageWorkspace,
        effect: Change,
        administrators: EditEmoji,
        apply_takes: (Manager),
        output: Changed,
    }
    List {
        verb: "emoji.list",
        words: "emoji list",
        right: ManageWorkspace,
        effect: Read,
        administrators: EditEmoji,
        apply_takes: (Manager),
        output: Page<Listed>,
    }
}

arguments! {
    /// Add an emoji and print its name.
    struct Add {
        /// The emoji's name.
        name: String,
        ..workspace,
        /// URL of the emoji's image.
        #[arg(long, required_unless_present_any = ["alias_for", "image"], conflicts_with = "alias_for")]
        url: Option<Secret>,
        /// Make the new emoji an alias for this one.
        #[arg(long, value_name = "EMOJI")]
        alias_for: Option<String>,
        /// A PNG, JPEG or GIF image of at most 512 KiB, which Waggle stores and serves.
        #[arg(long, value_name = "FILE", conflicts_with_all = ["url", "alias_for"])]
        image: Option<Value>,
    }

    /// Rename an emoji and print its new name. Messages and reactions keep the old name.
    struct Rename {
        /// The emoji's name.
        name: String,
        /// The new name.
        new_name: String,
        ..workspace,
    }

    /// Remove an emoji and print its name.
    struct Remove {
        /// The emoji's name.
        name: String,
        ..workspace,
    }

    /// List a workspace's custom emoji.
    struct List {
        ..workspace,
        /// Maximum number of rows in a page.
        #[arg(skip)]
        limit: Option<u64>,
        ..after,
    }
}

impl Add {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let context = manager.context;
        let id = stored_name(&self.name)?;
        let mut url = String::new();
        let mut alias_for = String::new();
        if manager.admin.is_some() && all(manager).await?.len() >= ITEMS_MAX {
            return usage(format!("the workspace has {ITEMS_MAX} emoji; remove one first"));
        }

        match (&self.url, &self.alias_for, &self.image) {
            (Some(given), None, None) => {
                url = given.expose().to_owned();
                if manager.admin.is_some() && !url.starts_with("https://") && !url.starts_with("http://") {
                    return usage("url must start with https:// or http://");
                }
            }
            (None, Some(other), None) => alias_for = names::compose(other.trim_matches(':')),
            (None, None, Some(image)) => {
                let stored = images::add(context, &manager.workspace, image.as_str().unwrap_or_default());
                let path = stored.await.map_err(|failure| image_error(&failure))?;
                url = format!("{}files-pub/{path}", base_url(context));
            }
            _ => {
                let why = "an emoji requires exactly one of url and alias_for, or else an image";
                return usage(why);
            }
        }
        if alias_for == id {
            return usage("an emoji cannot be an alias for itself");
        }

        let added = insert(manager, &id, Emoji { url: url.clone(), alias_for }).await;
        // After an unknown outcome the emoji may exist, so its image must stay.
        if self.image.is_some() && added.as_ref().is_err_and(|refusal| *refusal != Refusal::Unknown) {
            images::remove(context, &manager.workspace, &url).await;
        }
        added?;
        Ok(Changed { id })
    }
}

impl Rename {
    /// The old name is removed last, so an interrupted command can be repeated.
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let old = stored_name(&self.name)?;
        let id = stored_name(&self.new_name)?;
        let known = all(manager).await?;
        if let Some(emoji) = known.get(&old) {
            if old == id || known.get(&id) != Some(emoji) {
                insert(manager, &id, emoji.clone()).await?;
            }
            for (name, other) in &known {
                if other.alias_for == old {
                    let alias = Emoji { url: String::new(), alias_for: id.clone() };
                    manager.put(name, What::Emoji(alias), PutCondition::Either).await?;
                }
            }
        }
        remove(manager, &old).await?;
        Ok(Changed { id })
    }
}

impl Remove {
    async fn apply(self, manager: &Manager<'_>) -> Result<Changed, AdminError> {
        let id = stored_name(&self.name)?;
        let mut known = all(manager).await?;
        remove(manager, &id).await?;
        let url = known.remove(&id).unwrap_or_default().url;
        let blob = images::blob(&manager.workspace, &url);
        if known.values().all(|other| images::blob(&manager.workspace, &other.url) != blob) {
            images::remove(manager.context, &manager.workspace, &url).await;
        }
        Ok(Changed { id })
    }
}

impl List {
    async fn apply(self, manager: &Manager<'_>) -> Result<Page<Listed>, AdminError> {
        let read = |after| manager.context.store.items(&manager.log(), ItemKind::Emoji, after, PAGE_ROWS);
        let (found, next) = page::scan(read, self.after, self.limit, |_: &String, _: &ItemRow| true).await?;
        let rows = found.into_iter().filter_map(|(name, row)| {
            let row = manager.context.public_url(&manager.workspace).item(&row).into_owned();
            let What::Emoji(Emoji { url, alias_for }) = row.what? else { return None };
            Some(Listed { name, url, alias_for, creator: row.creator, created: row.created_us / 1_000_000 })
        });
        Ok(Page::until("emoji", rows.collect(), next))
    }
}

#[derive(Serialize)]
struct Listed {
    name: String,
    url: String,
    alias_for: String,
    creator: String,
    created: u64,
}

async fn all(manager: &Manager<'_>) -> Result<BTreeMap<String, Emoji>, AdminError> {
    let items = manager.items(ItemKind::Emoji).await?.into_iter();
    Ok(items
        .filter_map(|(id, what)| if let What::Emoji(emoji) = what { Some((id, emoji)) } else { None })
        .collect())
}

async fn insert(manager: &Manager<'_>, id: &str, emoji: Emoji) -> Result<(), Refusal> {
    match manager.put(id, What::Emoji(emoji), PutCondition::Absent).await {
        Err(Refusal::Named(code::ITEM_EXISTS)) => Err(Refusal::Named(code::NAME_TAKEN)),
        result => result,
    }
}

async fn remove(manager: &Manager<'_>, id: &str) -> Result<(), AdminError> {
    match manager.execute(Operation::Drop { kind: ItemKind::Emoji, id: id.to_owned() }).await {
        Ok(_) => Ok(()),
        Err(Refusal::Named(code::ITEM_NOT_FOUND)) => {
            Err(AdminError::NotFound { kind: "emoji", name: id.to_owned() })
        }
        Err(refusal) => Err(refusal.into()),
    }
}

fn image_error(failure: &Failure) -> AdminError {
    AdminError::Usage(match failure.code.as_ref() {
        code::BAD_IMAGE => "the image is not a valid PNG, JPEG or GIF file".to_owned(),
        code::TOO_LARGE => {
            format!("the image is too large; use a small one of at most {} KiB", images::BYTES_MAX / 1024)
        }
        _ if failure.is_retryable() => {
            return Refusal::Unavailable("cannot store the image".to_owned()).into();
        }
        code => format!("cannot store the image ({code}); give its URL instead"),
    })
}

/// Returns the emoji's name as reactions use it: lower case, without colons.
pub(crate) fn stored_name(name: &str) -> Result<String, AdminError> {
    let name = names::compose(name.trim_matches(':'));
    if (1..=ITEM_ID_BYTES_MAX).contains(&name.chars().count()) && names::is_plain(&name, "_+-'") {
        Ok(name)
    } else {
        usage(format!(
            "an emoji name may contain only lower-case letters, digits and _+-', 1 to {ITEM_ID_BYTES_MAX} of them"
        ))
    }
}
