//! Files attached to messages. The conversation's file list follows the posts, edits and deletions of its
//! messages. If the owner deletes a file, the message remains and shows the file as deleted.

pub mod links;
pub mod references;

use super::message_cache::MessageLookup;
use super::{Conversation, append_silent};
use crate::aggregate::{Decision, EventEffects, MissingRow};
use crate::command::{Command, EventContext};
use actors_store::{ViewWrite, erasure};
use proto::code;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{
    Content, Edited, Event, File, FileScan, ItemDropped, ItemKept, ItemKind, ItemRow, MessageRow, SharedFile,
};

/// Maximum number of files in one message: one for each of its blocks.
pub const FILES_MAX: usize = 50;
/// Maximum number of conversations that a file is shared in.
pub const CONVERSATIONS_MAX: usize = 100;

/// Returns the copy of a file's metadata that messages carry.
pub fn message_copy(file: &File) -> File {
    File { sha256: String::new(), stored_under: String::new(), ..file.clone() }
}

/// Returns what a message keeps of a deleted file.
pub fn tombstone(file: &File) -> File {
    File { id: file.id.clone(), deleted: true, referenced: file.referenced, ..File::default() }
}

/// Returns the id under which a conversation lists a file that is attached to one of its messages.
pub fn share_id(file: &str, us: Micros) -> String {
    format!("{file}:{us}")
}

/// Splits a share id into the file id and the message time.
pub fn parse_share_id(id: &str) -> Option<(&str, Micros)> {
    let (file, us) = id.split_once(':')?;
    Some((file, us.parse().ok()?))
}

/// Returns the writes that add a new message's files to the list.
pub(super) fn shared(row: &MessageRow) -> impl Iterator<Item = ViewWrite> {
    files(row).map(|file| share(row, file))
}

/// Returns the writes that remove a deleted message's files from the list.
pub(super) fn unshared(row: &MessageRow) -> impl Iterator<Item = ViewWrite> {
    files(row).map(|file| unshare(row, file))
}

/// Returns the writes for the files that an author's edit has added or removed.
pub(super) fn edited(before: &MessageRow, after: &MessageRow) -> Vec<ViewWrite> {
    let added = only_in(after, before).map(|file| share(after, file));
    added.chain(only_in(before, after).map(|file| unshare(before, file))).collect()
}

/// Returns the files that one version of a message has and another lacks.
pub fn only_in<'a>(row: &'a MessageRow, other: &'a MessageRow) -> impl Iterator<Item = &'a File> {
    files(row).filter(move |file| files(other).all(|known| known.id != file.id))
}

fn share(message: &MessageRow, file: &File) -> ViewWrite {
    let filetype = file.filetype.clone();
    let snippet = file.snippet;
    let thread_us = message.thread_us;
    let what = Some(What::SharedFile(SharedFile { filetype, snippet, thread_us, ..Default::default() }));
    let creator = message.sender.clone();
    let updater = message.sender.clone();
    let row = ItemRow { creator, created_us: message.us, updater, updated_us: message.us, what };
    ViewWrite::Item { id: share_id(&file.id, message.us), row }
}

fn unshare(message: &MessageRow, file: &File) -> ViewWrite {
    ViewWrite::ItemGone { kind: ItemKind::SharedFile, id: share_id(&file.id, message.us) }
}

/// Returns whether the content names a file by a `slack_file` object, or by a link outside code with any address.
pub fn is_named(content: &Content, id: &str) -> bool {
    references::at_any_address(content).contains(id)
}

/// Removes the referenced files that the content no longer names.
pub fn remove_unnamed(content: &mut Content) {
    if content.files.iter().any(|file| file.referenced) {
        let named = references::at_any_address(content);
        content.files.retain(|file| !file.referenced || named.contains(&file.id));
    }
}

/// Makes an imported message name the stored copy of a file instead of its original.
fn replace_references(content: &mut Content, old: &File, new: &File) {
    let [old_base, new_base] = [old, new].map(|file| {
        let (base, _) = file.url.rsplit_once('/')?;
        // Replacing these characters could damage the JSON of blocks.
        (base.ends_with(&file.id) && !base.contains(['"', '\\'])).then_some(base)
    });
    for part in [&mut content.text, &mut content.blocks, &mut content.attachments] {
        if let (Some(from), Some(to)) = (old_base, new_base) {
            *part = part.replace(from, to);
        }
        *part = part.replace(&old.id, &new.id);
    }
}

/// Adds files to an edited message, and removes the referenced ones that it no longer names. A file that the message
/// already has keeps its copy, which may be newer than the sender's.
pub(super) fn follow_edit(content: &mut Content, added: &[File]) -> Result<(), Refusal> {
    let count = |files: &[File]| files.iter().filter(|file| !file.deleted).count();
    // An imported message may have more.
    let limit = FILES_MAX.max(count(&content.files));
    for file in added.iter().filter(|file| !file.deleted) {
        match content.files.iter_mut().find(|known| known.id == file.id) {
            Some(known) => known.referenced &= file.referenced,
            None => content.files.push(file.clone()),
        }
    }
    remove_unnamed(content);
    // The sender may have read the message before one of its files was deleted.
    let deleted = content.files.iter().filter(|file| file.deleted);
    for id in Vec::from_iter(deleted.map(|file| file.id.clone())) {
        links::remove_name(content, &id);
    }
    if count(&content.files) > limit { Err(Refusal::Named(code::TOO_MANY_FILES)) } else { Ok(()) }
}

/// Returns a message's files, excluding deleted ones.
pub(super) fn files(row: &MessageRow) -> impl Iterator<Item = &File> {
    let files = row.content.iter().flat_map(|content| &content.files);
    files.filter(|file| !file.deleted)
}

/// Returns whether storing this item updates a message's file. Only the system may do that.
pub(super) fn is_update(command: &Command, item: &ItemRow) -> bool {
    command.sender.is_none() && matches!(item.what, Some(What::SharedFile(_)))
}

impl Conversation {
    /// Decides an update of a message's file. An item with metadata replaces the message's copy, without marking the
    /// message as edited. Any other item lists the file in the conversation.
    pub(super) fn update_file(&self, id: &str, item: &ItemRow) -> Decision {
        let (Some((file, us)), Some(What::SharedFile(update))) = (parse_share_id(id), &item.what) else {
            return Decision::refuse(code::ITEM_NOT_FOUND);
        };
        let row = match self.rows.find(us) {
            MessageLookup::Unknown => return Decision::Need(MissingRow::Message(us)),
            MessageLookup::Absent => return Decision::refuse(code::ITEM_NOT_FOUND),
            MessageLookup::Row(row) => row,
        };
        let Some(shown) = files(&row).find(|shown| shown.id == file) else {
            return Decision::refuse(code::ITEM_NOT_FOUND);
        };

        let Some(new) = &update.file else {
            let filetype = shown.filetype.clone();
            let snippet = shown.snippet;
            let has_text = update.has_text;
            let shared = SharedFile { filetype, snippet, thread_us: row.thread_us, file: None, has_text };
            let item = Some(ItemRow { what: Some(What::SharedFile(shared)), ..ItemRow::default() });
            return append_silent(Body::ItemKept(ItemKept {
                id: id.to_owned(),
                item,
                ..ItemKept::default()
            }));
        };

        let new = &File { referenced: shown.referenced, ..new.clone() };
        if new == shown || (new.id == shown.id && new.scan() == FileScan::Pending) {
            return Decision::Nothing(None);
        }

        let mut content = row.content.clone().unwrap_or_default();
        if shown.referenced && new.id != shown.id {
            replace_references(&mut content, shown, new);
        }
        for shown in content.files.iter_mut().filter(|shown| shown.id == file) {
            shown.clone_from(new);
        }
        append_silent(Body::Edited(Edited {
            target_us: us,
            content: Some(content),
            unfurled: true,
            edited_us: 0,
        }))
    }

    /// Decides a file deletion. Only the system may send this command, after it has checked who owns the file.
    pub(super) fn drop_file(&self, command: &Command, id: &str) -> Decision {
        if command.sender.is_some() {
            return Decision::refuse(code::NO_PERMISSION);
        }
        let Some((file, us)) = parse_share_id(id) else { return Decision::refuse(code::ITEM_NOT_FOUND) };
        match self.rows.find(us) {
            MessageLookup::Unknown => Decision::Need(MissingRow::Message(us)),
            MessageLookup::Row(row) if files(&row).any(|shown| shown.id == file) => {
                let kind = ItemKind::SharedFile.into();
                append_silent(Body::ItemDropped(ItemDropped { kind, id: id.to_owned() }))
            }
            MessageLookup::Row(_) | MessageLookup::Absent => Decision::refuse(code::ITEM_NOT_FOUND),
        }
    }

    /// Marks the file as deleted in the message, and in the events that hold the message's content.
    pub(super) fn file_dropped(&mut self, event: &Event, id: &str) -> EventEffects {
        let gone = ViewWrite::ItemGone { kind: ItemKind::SharedFile, id: id.to_owned() };
        let found = parse_share_id(id).and_then(|(file, us)| Some((file, self.rows.get(us)?)));
        let Some((file, previous)) = found else {
            return EventEffects { views: vec![gone], aside: EventContext::default() };
        };
        let mut row = previous.as_ref().clone();
        if let Some(content) = &mut row.content {
            for shown in content.files.iter_mut().filter(|shown| shown.id == file) {
                *shown = tombstone(shown);
            }
            links::remove_name(content, file);
        }
        row.body_seqs = erasure::needed_seqs(&row);
        let mut views = vec![gone, super::apply::redaction(&previous)];
        super::apply::push_message_views(&row, &mut views);
        let message = Some(self.rows.put(row, event.seq));
        EventEffects { views, aside: EventContext { message, previous: Some(previous), parent: None } }
    }
}
