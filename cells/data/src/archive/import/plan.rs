//! Reads an archive's lists of conversations, gives each conversation its day files, and reports the files that are
//! left over.

use super::Import;
use super::files::id_in;
use crate::archive::ArchiveError;
use crate::archive::layout::{ConversationIndex, DayFile, Layout};
use crate::archive::reader::ArchiveReader;
use actors_model::archive::{ConversationList, reason, time};
use proto::ts::Micros;
use serde_json::Value;

/// Maximum total size of the lists of conversations, which are held in memory as text.
const LISTS_BYTES_MAX: usize = 1 << 30;
/// Maximum number of unsupported files that are reported by name. The summary counts all of them.
const NAMED_FILES_MAX: usize = 100;

/// A conversation to import.
pub(super) struct PlannedConversation {
    pub(super) list: ConversationList,
    /// The Enterprise Grid team that lists it first, or an empty string.
    pub(super) team: String,
    /// Its entries in the lists, as JSON. A channel that teams share has several.
    entries: Vec<String>,
    /// Its day files, in date order.
    pub(super) days: Vec<DayFile>,
}

impl PlannedConversation {
    /// Returns the first entry without its members, and the members of all entries.
    pub(super) fn metadata(&self) -> (Value, Vec<Value>) {
        let mut first = None;
        let mut members = Vec::new();
        for mut entry in self.entries.iter().filter_map(|entry| serde_json::from_str::<Value>(entry).ok()) {
            match entry.as_object_mut().and_then(|entry| entry.remove("members")) {
                Some(Value::Array(listed)) => members.extend(listed),
                // Older archives list only the other participant.
                _ => members.extend(entry["user"].as_str().map(Value::from)),
            }
            first.get_or_insert(entry);
        }
        (first.unwrap_or_default(), members)
    }
}

/// Returns the start of an archive's first day, and the time of the newest message of its last day.
pub(super) fn period(
    source: &mut ArchiveReader,
    planned: &[PlannedConversation],
) -> Result<(Micros, Micros), ArchiveError> {
    let days = || planned.iter().flat_map(|conversation| &conversation.days);
    let first_day_us = days().map(|day| day.from_us).min().unwrap_or(0);
    let last_day_us = days().map(|day| day.from_us).max().unwrap_or(0);

    let mut newest_us = 0;
    for day in days().filter(|day| day.from_us == last_day_us) {
        // A broken file is reported when its conversation is imported.
        source.each(day.entry, |message| {
            newest_us = newest_us.max(time(&message["ts"]).unwrap_or(0));
            Ok(())
        })?;
    }
    Ok((first_day_us, newest_us))
}

impl Import<'_> {
    /// Returns the archive's conversations in import order. Changes nothing in the workspace.
    pub(super) fn plan(
        &mut self,
        source: &mut ArchiveReader,
        layout: &Layout,
    ) -> Result<Vec<PlannedConversation>, ArchiveError> {
        let (mut planned, index) = self.read_lists(source, layout)?;
        let assigned = index.assign(&layout.folders.keys().collect::<Vec<_>>());
        for ((folder, days), conversation) in layout.folders.iter().zip(assigned) {
            match conversation {
                Ok(at) => planned[at].days.extend(days),
                Err(why) => self.report_folder(source, &folder.name, days, why)?,
            }
        }
        planned.iter_mut().for_each(|conversation| conversation.days.sort_unstable());
        self.taken_channels = index.ids.into_keys().collect();
        self.report_other_files(source, layout);
        Ok(planned)
    }

    fn read_lists(
        &mut self,
        source: &mut ArchiveReader,
        layout: &Layout,
    ) -> Result<(Vec<PlannedConversation>, ConversationIndex), ArchiveError> {
        let mut planned = Vec::<PlannedConversation>::new();
        let mut index = ConversationIndex::default();
        let mut bytes = 0;
        for &(scope, list, entry) in &layout.lists {
            let problem = source.each(entry, |metadata| {
                if !metadata.is_object() {
                    self.summary.skip("conversations: not a JSON object".into(), 1);
                    return Ok(());
                }

                let at = match metadata["id"].as_str().filter(|id| !id.is_empty()) {
                    Some(id) => *index.ids.entry(id.to_owned()).or_insert(planned.len()),
                    None => planned.len(),
                };
                if at == planned.len() {
                    let team = layout.teams[scope].clone();
                    planned.push(PlannedConversation { list, team, entries: Vec::new(), days: Vec::new() });
                } else if planned[at].list == ConversationList::Channels {
                    // A conversation that any list calls private stays private.
                    planned[at].list = list;
                }
                if let Some(name) = metadata["name"].as_str() {
                    index.add_name(scope, name, at);
                }

                let json = metadata.to_string();
                bytes += json.len();
                planned[at].entries.push(json);
                if bytes > LISTS_BYTES_MAX {
                    return Err(ArchiveError::unusable("the lists of conversations exceed 1 GiB"));
                }
                Ok(())
            })?;
            self.report_bad_file(&source.name(entry), problem);
        }
        Ok((planned, index))
    }

    /// Reports the messages of a folder that belongs to no conversation.
    fn report_folder(
        &mut self,
        source: &mut ArchiveReader,
        name: &[u8],
        days: &[DayFile],
        why: &str,
    ) -> Result<(), ArchiveError> {
        let mut count = 0;
        for day in days {
            let problem = source.each(day.entry, |_| {
                count += 1;
                Ok(())
            })?;
            self.report_bad_file(&source.name(day.entry), problem);
        }
        (self.progress)(format!(
            "{}: {count} messages left out: {}",
            String::from_utf8_lossy(name),
            reason(why)
        ));
        if count > 0 {
            self.summary.skip(format!("messages: {why}"), count);
        }
        Ok(())
    }

    fn report_other_files(&mut self, source: &ArchiveReader, layout: &Layout) {
        for (at, entry) in layout.others.iter().enumerate() {
            if at < NAMED_FILES_MAX {
                (self.progress)(format!("{}: left out: {}", source.name(*entry), reason("unknown_file")));
            }
            self.summary.skip("files: unknown_file".into(), 1);
        }
        if layout.others.iter().any(|entry| id_in(&source.name(*entry)).is_some()) {
            (self.progress)(
                "the archive has the content of attached files; --fetch-files imports it".to_owned(),
            );
        }
        if layout.system_files > 0 {
            (self.progress)(format!("ignored {} metadata files of macOS or Windows", layout.system_files));
        }
        if source.has_duplicate_names() {
            self.summary.skip("files: the ZIP archive repeats a path, and only one copy was read".into(), 1);
        }
    }
}
