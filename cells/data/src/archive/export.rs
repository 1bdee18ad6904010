//! `waggle admin export`: writes the users, the conversation lists, and then one file per conversation and day.

mod day;

use super::{AdminClient, ArchiveError, ArchiveSummary};
use actors_admin::archive_commands::{self as commands};
use actors_admin::command::Command;
use actors_model::archive::{ConversationList, USERS, days};
use day::Day;
use proto::ts;
use serde_json::{Value, json};
use std::{
    cmp::Reverse,
    collections::BinaryHeap,
    fs::File,
    io::{BufWriter, Write},
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};
use zip::{ZipWriter, write::SimpleFileOptions};

/// Exports a workspace's public channels, or all its conversations. Reports progress through the callback.
pub fn export(
    file: &Path,
    client: AdminClient<'_>,
    all: bool,
    progress: &mut dyn FnMut(String),
) -> Result<ArchiveSummary, ArchiveError> {
    // Write to a temporary file, so an older archive of this name survives until the new one is complete. The mode is
    // 0600 because the archive may contain private messages.
    let mut part = file.as_os_str().to_owned();
    part.push(".part");
    let part = PathBuf::from(part);
    let begun = File::options().write(true).create(true).truncate(true).mode(0o600).open(&part)?;
    let day = Day::create(&part.with_extension(format!("day-{}", std::process::id())));
    let written = day.map_err(ArchiveError::from).and_then(|day| write(begun, day, client, all, progress));
    match &written {
        Ok(_) => std::fs::rename(&part, file)?,
        // A partial file is useless. Ignore a failure to remove it and report the export error.
        Err(_) => _ = std::fs::remove_file(&part),
    }
    written
}

fn write(
    file: File,
    day: Day,
    client: AdminClient<'_>,
    all: bool,
    progress: &mut dyn FnMut(String),
) -> Result<ArchiveSummary, ArchiveError> {
    let zip = ZipWriter::new(BufWriter::new(file));
    let mut export = Export { client, zip, day, summary: ArchiveSummary::default(), progress };
    export.list(USERS, "users", |client, after| page(client, commands::ListUsers::VERB, "users", after))?;
    for list in ConversationList::ALL.into_iter().filter(|list| all || *list == ConversationList::Channels) {
        export.list(list.file(), "conversations", |client, after| conversations(client, list, after))?;
    }
    let mut after = Value::Null;
    loop {
        let mut answer =
            client.request(commands::ListConversations::VERB, json!({ "all": all, "after": after }))?;
        for listed in answer["conversations"].as_array().into_iter().flatten() {
            let list = ConversationList::from_name(listed["list"].as_str().unwrap_or_default())
                .unwrap_or(ConversationList::Channels);
            export.conversation(list, &listed["conversation"])?;
        }
        after = answer["next"].take();
        if after.is_null() {
            break;
        }
    }
    export.zip.finish()?.into_inner().map_err(std::io::IntoInnerError::into_error)?.sync_all()?;
    Ok(export.summary)
}

/// One page of a listing, and the cursor for the next page.
type Page = (Vec<Value>, Value);

fn page(client: AdminClient<'_>, verb: &str, name: &str, after: Value) -> Result<Page, ArchiveError> {
    let mut answer = client.request(verb, json!({ "after": after }))?;
    let rows = answer[name].as_array_mut().map(std::mem::take).unwrap_or_default();
    Ok((rows, answer["next"].take()))
}

/// Returns a page of the conversations in `list`, with their members.
fn conversations(
    client: AdminClient<'_>,
    list: ConversationList,
    after: Value,
) -> Result<Page, ArchiveError> {
    let mut answer = client.request(
        commands::ListConversations::VERB,
        json!({ "all": list != ConversationList::Channels, "after": after }),
    )?;
    let mut rows = Vec::new();
    for listed in answer["conversations"].as_array_mut().into_iter().flatten() {
        if listed["list"] != list.name() {
            continue;
        }
        let mut conversation = listed["conversation"].take();
        let (mut members, mut after) = (Vec::new(), Value::Null);
        loop {
            let args = json!({ "channel": conversation["id"], "after": after });
            let mut answer = client.request(commands::ListMembers::VERB, args)?;
            members.extend(answer["members"].as_array_mut().map(std::mem::take).unwrap_or_default());
            after = answer["next"].take();
            if after.is_null() {
                break;
            }
        }
        conversation["members"] = members.into();
        rows.push(conversation);
    }
    Ok((rows, answer["next"].take()))
}

struct Export<'a> {
    client: AdminClient<'a>,
    zip: ZipWriter<BufWriter<File>>,
    day: Day,
    summary: ArchiveSummary,
    progress: &'a mut dyn FnMut(String),
}

impl<'a> Export<'a> {
    /// Writes a file at the root of the archive, page by page.
    fn list(
        &mut self,
        name: &str,
        what: &'static str,
        read: impl Fn(AdminClient<'a>, Value) -> Result<Page, ArchiveError>,
    ) -> Result<(), ArchiveError> {
        self.zip.start_file(name, SimpleFileOptions::default())?;
        let (mut after, mut count) = (Value::Null, 0);
        loop {
            let (rows, next) = read(self.client, after)?;
            for row in rows {
                self.zip.write_all(if count == 0 { b"[\n" } else { b",\n" })?;
                serde_json::to_writer(&mut self.zip, &row).map_err(std::io::Error::from)?;
                count += 1;
            }
            after = next;
            if after.is_null() {
                break;
            }
        }
        self.zip.write_all(if count == 0 { b"[]\n" } else { b"\n]\n" })?;
        self.summary.add(what, (count, 0));
        Ok(())
    }

    /// Writes one file per day of a conversation, including that day's thread replies. A thread is queried again when
    /// the export reaches the day of its next reply.
    fn conversation(&mut self, list: ConversationList, conversation: &Value) -> Result<(), ArchiveError> {
        let (id, folder) = (&conversation["id"], conversation[list.folder()].as_str().unwrap_or_default());
        // A min-heap of (next timestamp, thread parent). Parent 0 stands for the conversation's main timeline.
        let mut cursors = BinaryHeap::from([Reverse((0, 0))]);
        let mut count = 0;
        while let Some(Reverse((first, _))) = cursors.peek().copied() {
            let end = days::end(first);
            while cursors.peek().is_some_and(|Reverse((from, _))| *from <= end) {
                let Some(Reverse((from, parent))) = cursors.pop() else { break };
                let thread = (parent != 0).then(|| ts::format(parent));
                let (from, to) = (ts::format(from), ts::format(end));
                let args =
                    json!({ "channel": id, "thread": thread, "from": from, "to": to, "as_text": true });
                let answer = self.client.request(commands::History::VERB, args)?;
                for message in answer["messages"].as_array().into_iter().flatten() {
                    let Some(us) = message["ts"].as_str().and_then(ts::parse) else { continue };
                    if message["reply_count"].as_u64().is_some_and(|count| count > 0) {
                        cursors.push(Reverse((us + 1, us)));
                    }
                    match message["json"].as_str() {
                        Some(json) => self.day.add(us, json)?,
                        // An older node ignores `as_text`.
                        None => self.day.add(us, &message.to_string())?,
                    }
                }
                cursors
                    .extend(answer["next"].as_str().and_then(ts::parse).map(|next| Reverse((next, parent))));
            }
            count += self.day.count() as u64;
            if self.day.count() > 0 {
                let name = format!("{folder}/{}.json", days::date(end));
                self.zip.start_file(name, SimpleFileOptions::default())?;
                self.day.drain(&mut self.zip)?;
            }
        }
        self.summary.add("messages", (count, 0));
        (self.progress)(format!("{folder}: {count} messages"));
        Ok(())
    }
}
