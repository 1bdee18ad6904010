//! Random histories: users send bursts of commands to one channel, whose actor occasionally panics. Some commands are
//! refused; the accepted ones form the log.

use crate::prelude::in_process::*;
use actors_conversations::create_conversation;
use actors_model::conversation::files::share_id;
use cluster::host::Entropy;
use proto::ts::Micros;
use proto::v1::{Bookmark, File, ItemKind};

/// The refusals that random commands are expected to cause.
const EXPECTED_REFUSALS: [&str; 16] = [
    "already_archived",
    "already_reacted",
    "cant_delete_message",
    "cant_update_message",
    "channel_not_found",
    "edit_window_closed",
    "is_archived",
    "item_exists",
    "item_not_found",
    "message_not_found",
    "name_taken",
    "no_reaction",
    "not_archived",
    "not_in_channel",
    "thread_not_found",
    "too_long",
];
const EMOJI: [&str; 5] = ["tada", "eyes", "wave", "+1", "wave::skin-tone-2"];

pub(super) struct RandomHistory<'a> {
    node: &'a LocalNode,
    rng: Entropy,
    channel: String,
    log: LogId,
    users: Vec<UserId>,
    /// The timestamps and authors of accepted messages and replies, including deleted ones.
    known: Vec<(Micros, UserId)>,
    /// The files attached to accepted messages, by their ids in the conversation.
    files: Vec<String>,
    /// The text of each accepted post and edit, by `seq`.
    pub(super) texts: BTreeMap<u64, String>,
    pub(super) refused: BTreeMap<&'static str, usize>,
    words: u64,
    names: u64,
}

impl<'a> RandomHistory<'a> {
    pub(super) async fn begin(node: &'a LocalNode, seed: u64, user_count: usize) -> Self {
        let names: Vec<String> = (0..user_count).map(|number| format!("p{number}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        node.create_workspace(&node.workspace, &names).await;
        let channel = node.channel_of("team", &names[..user_count / 2]).await;
        Self {
            node,
            rng: Entropy::from_u64(seed),
            log: node.log(&channel),
            channel,
            users: names.into_iter().map(user_id).collect(),
            known: Vec::new(),
            files: Vec::new(),
            texts: BTreeMap::new(),
            refused: BTreeMap::new(),
            words: 0,
            names: 0,
        }
    }
    pub(super) fn log(&self) -> &LogId {
        &self.log
    }
    pub(super) fn people(&self) -> &[UserId] {
        &self.users
    }

    /// Sends up to `most` commands concurrently. The channel's actor may panic during the burst.
    pub(super) async fn burst(&mut self, most: u64) {
        let size = 1 + self.rng.below(most);
        let mut commands: Vec<_> = (0..size).map(|_| self.command()).collect();
        if self.rng.chance(1, 4)
            && let Some(command) = commands.first()
        {
            // A retry that is sent before the first attempt has a response.
            commands.push(command.clone());
        }
        if self.rng.chance(1, 12) {
            self.node.panic(&self.channel);
        }
        let results =
            join_all(commands.iter().map(|one| self.node.context.execute(self.log.clone(), one.clone())));
        for (command, result) in commands.iter().zip(results.await) {
            match result {
                Ok(done) if done.seq > 0 => self.accepted(command, done.seq, done.us),
                Ok(_) => {}
                Err(Refusal::Named(code)) if EXPECTED_REFUSALS.contains(&code) => {
                    *self.refused.entry(code).or_default() += 1;
                }
                Err(refusal) => panic!("{command:?}: {refusal}"),
            }
        }
        if self.rng.chance(1, 40) {
            self.rename().await;
        }
    }

    fn accepted(&mut self, command: &Command, seq: u64, us: Micros) {
        match &*command.verb {
            Operation::Post { content, .. } => {
                self.texts.insert(seq, content.text.clone());
                self.files.extend(content.files.iter().map(|file| share_id(&file.id, us)));
            }
            Operation::Edit { content, .. } => {
                self.texts.insert(seq, content.text.clone());
                return;
            }
            Operation::Join | Operation::Leave => {}
            _ => return,
        }
        self.known.extend(command.sender.clone().map(|sender| (us, sender)));
    }

    async fn rename(&mut self) {
        self.names += 1;
        let name = format!("general-{}", self.names);
        let log = Context::workspace(&self.node.workspace);
        let channel = self.log.channel.conversation().expect("a conversation").clone();
        let done =
            self.node.system(log.clone(), Operation::RenameConversation { channel, name }).await.unwrap();
        create_conversation::run_follow_ups(&self.node.context, log.clone(), done).await.unwrap();
        let user = user_id("ann");
        let fields = vec![("title".to_owned(), format!("title {}", self.names))];
        let change = Command::by(&user, Operation::ChangeUser { user: user.clone(), fields });
        self.node.context.execute(log, change).await.unwrap();
    }

    fn command(&mut self) -> Command {
        let kind = self.rng.below(100);
        if kind < 2 {
            let verb = if kind == 0 { Operation::Archive } else { Operation::Unarchive };
            return self.node.context.router.keyed(Command::system("", verb));
        }
        if kind < 4 && !self.files.is_empty() {
            let id = self.files[self.rng.below(self.files.len() as u64) as usize].clone();
            let verb = Operation::Drop { kind: ItemKind::SharedFile, id };
            return self.node.context.router.keyed(Command::system("", verb));
        }
        let (target_us, author) = self.target();
        let own = self.rng.chance(3, 4) && (40..64).contains(&kind);
        let sender = if own { author } else { self.person() };
        let command = Command::by(&sender, self.verb(kind, target_us));
        self.node.context.router.keyed(command)
    }

    fn verb(&mut self, kind: u64, target_us: Micros) -> Operation {
        match kind {
            ..20 => self.post(0),
            20..36 => self.post(target_us),
            36..40 => self.item(),
            40..54 => Operation::Edit { target_us, content: self.content() },
            54..64 => Operation::Delete { target_us },
            64..78 => Operation::React { target_us, name: self.emoji() },
            78..86 => Operation::Unreact { target_us, name: self.emoji() },
            86..91 => Operation::Join,
            91..94 => Operation::Leave,
            94..96 => Operation::Invite { user: self.person() },
            96..97 => Operation::Kick { user: self.person() },
            97..98 => Operation::SetPurpose { purpose: self.content().text.chars().take(200).collect() },
            98..99 => Operation::Unarchive,
            _ => Operation::SetTopic { topic: self.content().text.chars().take(260).collect() },
        }
    }

    fn post(&mut self, thread_us: Micros) -> Operation {
        let reply_broadcast = self.rng.chance(1, 4);
        let client_msg_id = format!("c{}", self.words);
        Operation::Post { content: self.content(), thread_us, reply_broadcast, client_msg_id }
    }

    /// Adds, changes or removes one of a few bookmarks.
    fn item(&mut self) -> Operation {
        let id = format!("Bk{}", self.rng.below(4));
        let when = match self.rng.below(4) {
            0 => return Operation::Drop { kind: ItemKind::Bookmark, id },
            1 => PutCondition::Absent,
            2 => PutCondition::Present,
            _ => PutCondition::Either,
        };
        let title = format!("title {}", self.rng.below(3));
        keep_op(&id, What::Bookmark(Bookmark { title, ..Bookmark::default() }), when)
    }

    fn content(&mut self) -> Content {
        self.words += 1;
        let mut text = format!("word {}", self.words);
        if self.rng.chance(1, 10) {
            text.push_str(" <!channel>");
        }
        if self.rng.chance(1, 20) {
            text.push_str(&format!(" <@{}>", self.person()));
        }
        if self.rng.chance(1, 30) {
            text.push_str(&"x".repeat(5000));
        }
        let blocks = if self.rng.chance(1, 10) { "[]".to_owned() } else { String::new() };
        let files = if self.rng.chance(1, 10) { 1 + self.rng.below(2) } else { 0 };
        let file = |number| File { id: format!("F{}N{number}", self.words), size: 1, ..File::default() };
        Content { text, blocks, files: (0..files).map(file).collect(), ..Content::default() }
    }

    fn person(&self) -> UserId {
        self.users[self.rng.below(self.users.len() as u64) as usize].clone()
    }
    fn emoji(&self) -> String {
        EMOJI[self.rng.below(EMOJI.len() as u64) as usize].to_owned()
    }
    /// Picks a target message: usually a recent one, sometimes an old one, and rarely one that does not exist.
    fn target(&self) -> (Micros, UserId) {
        let count = self.known.len() as u64;
        if count == 0 || self.rng.chance(1, 50) {
            return (1 + self.rng.below(1_000_000), self.person());
        }
        let reach = if self.rng.chance(2, 3) { count.min(12) } else { count };
        self.known[(count - 1 - self.rng.below(reach)) as usize].clone()
    }
}
