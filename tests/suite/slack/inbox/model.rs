//! What Bob has not seen in one conversation, according to `docs/using/catching-up.md`. It is a list of messages with
//! flags, which uses no code of the server and none of its answers.

use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub(super) enum Author {
    #[default]
    Ann,
    Bob,
    /// The server, in Bob's name.
    BobsTimer,
}

/// Whom a text addresses.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Text {
    pub(super) name: bool,
    pub(super) keyword: bool,
    pub(super) everyone: bool,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Post {
    pub(super) author: Author,
    pub(super) text: Text,
    pub(super) parent: Option<usize>,
    pub(super) in_channel: bool,
}

/// A step of a sequence. Messages are numbered in the order of posting.
#[derive(Debug, Clone, Copy)]
pub(super) enum Step {
    Post(Post),
    Edit(usize, Text),
    Delete(usize),
    /// Bob pins a message, which adds a system message in his name.
    Pin(usize),
    Mark(usize),
    MarkUnread(usize),
    MarkThread(usize),
}

#[derive(Default)]
pub(super) struct Message {
    pub(super) post: Post,
    pub(super) is_deleted: bool,
    text: Text,
    /// Whether any of its versions had Bob's name or keyword.
    was_personal: bool,
    is_marked: bool,
    /// Whether it existed when Bob last moved his mark back.
    is_kept: bool,
    is_seen_in_thread: bool,
    awaits_mail: bool,
}

/// All that tells Bob of unread messages, apart from email.
#[derive(Debug, PartialEq)]
pub(super) struct Badges {
    pub(super) unread: usize,
    pub(super) mentions: usize,
    /// The parents of unread replies, with the number of those.
    pub(super) threads: BTreeSet<(usize, usize)>,
    pub(super) activity: BTreeSet<usize>,
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) is_direct: bool,
    pub(super) messages: Vec<Message>,
    followed: BTreeSet<usize>,
    /// The message that Bob has marked as unread.
    chosen: Option<usize>,
}

impl Model {
    pub(super) fn new(is_direct: bool) -> Self {
        Self { is_direct, ..Self::default() }
    }

    pub(super) fn apply(&mut self, step: Step) {
        match step {
            Step::Post(post) => self.post(post),
            Step::Edit(at, text) => {
                self.messages[at].text = text;
                self.messages[at].was_personal |= text.name || text.keyword;
            }
            Step::Delete(at) => self.messages[at].is_deleted = true,
            Step::Pin(_) => {}
            Step::Mark(at) => {
                let is_back =
                    self.chosen > Some(at) || self.messages[at + 1..].iter().any(|one| one.is_marked);
                self.mark(at + 1, is_back, None);
            }
            Step::MarkUnread(at) => self.mark(at, true, Some(at)),
            Step::MarkThread(at) => {
                for reply in self.replies(self.messages[at].post.parent.unwrap()) {
                    self.messages[reply].is_seen_in_thread = reply <= at;
                }
            }
        }
    }

    fn mark(&mut self, first_unread: usize, is_back: bool, chosen: Option<usize>) {
        self.chosen = chosen;
        for (at, message) in self.messages.iter_mut().enumerate() {
            message.is_marked = at < first_unread;
            message.is_kept |= is_back;
        }
    }

    fn post(&mut self, post: Post) {
        let at = self.messages.len();
        let text = post.text;
        self.messages.push(Message {
            post,
            text,
            was_personal: text.name || text.keyword,
            ..Message::default()
        });
        if let Some(parent) = post.parent {
            let involves_bob = |post: Post| post.author != Author::Ann || post.text.name;
            let joins = (self.is_direct || involves_bob(post) || involves_bob(self.messages[parent].post))
                && self.followed.insert(parent);
            for reply in self.replies(parent) {
                let one = &self.messages[reply];
                let is_addressed =
                    self.is_direct || one.was_personal || (one.post.in_channel && one.text.everyone);
                let is_news = reply == at || (is_addressed && !one.is_seen_in_thread);
                if post.author != Author::Bob && (!joins || is_news) {
                    break;
                }
                self.messages[reply].is_seen_in_thread = true;
            }
        }
        self.messages[at].awaits_mail = self.notifies(&self.messages[at]);
    }

    /// Returns the numbers of the existing messages that meet a condition.
    pub(super) fn find(&self, is_wanted: impl Fn(usize, &Message) -> bool) -> Vec<usize> {
        let all = self.messages.iter().enumerate();
        all.filter(|(at, one)| !one.is_deleted && is_wanted(*at, one)).map(|(at, _)| at).collect()
    }

    fn replies(&self, parent: usize) -> Vec<usize> {
        self.find(|_, one| one.post.parent == Some(parent))
    }

    fn is_seen_in_channel(&self, at: usize) -> bool {
        let answers = self.find(|later, one| {
            later >= at && one.post.author == Author::Bob && one.post.in_channel && !one.is_kept
        });
        self.messages[at].post.in_channel && (self.messages[at].is_marked || !answers.is_empty())
    }

    fn is_unseen(&self, at: usize) -> bool {
        let one = &self.messages[at];
        one.post.author == Author::Ann && !one.is_seen_in_thread && !self.is_seen_in_channel(at)
    }

    fn notifies(&self, Message { post, text, .. }: &Message) -> bool {
        let is_followed = post.parent.is_some_and(|parent| self.followed.contains(&parent));
        self.is_direct || text.name || text.keyword || (text.everyone && post.in_channel) || is_followed
    }

    pub(super) fn badges(&self) -> Badges {
        let unread = self.find(|at, one| {
            let counts = one.post.author != Author::BobsTimer || self.chosen == Some(at);
            counts && one.post.in_channel && !self.is_seen_in_channel(at)
        });
        let is_mention = |Message { post, text, .. }: &Message| {
            let is_for_all = text.everyone && post.text.everyone && post.in_channel;
            post.author == Author::Ann && (text.name || text.keyword || is_for_all)
        };
        let mentions = self.find(|at, one| unread.contains(&at) && (self.is_direct || is_mention(one)));
        let activity = self.find(|at, one| {
            self.is_unseen(at) && (is_mention(one) || (one.was_personal && one.text.everyone))
        });
        let threads = self.followed.iter().map(|&parent| {
            let is_new = |one: &Message| !one.is_seen_in_thread && one.post.author != Author::BobsTimer;
            (parent, self.find(|_, one| one.post.parent == Some(parent) && is_new(one)).len())
        });
        Badges {
            unread: unread.len(),
            mentions: mentions.len(),
            threads: threads.filter(|(_, count)| *count > 0).collect(),
            activity: activity.into_iter().collect(),
        }
    }

    /// Returns the messages that are mailed if Bob stays away now.
    pub(super) fn take_mail(&mut self) -> Vec<usize> {
        let mailed = self.find(|at, one| one.awaits_mail && self.notifies(one) && self.is_unseen(at));
        self.messages.iter_mut().for_each(|one| one.awaits_mail = false);
        mailed
    }
}
