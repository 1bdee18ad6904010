//! A native session's use of the edge cache: lazy start, queries, and profiles that precede messages.

use super::Session;
use actors_edge::edge_cache::directory::Directory;
use actors_edge::edge_cache::{EdgeCache, query};
use actors_edge::first_screen;
use actors_model::login::refusal;
use actors_slack::native;
use proto::id::{ChannelId, ID_BYTES_MAX};
use proto::v1::event::Body;
use proto::v1::server_frame::Frame as Say;
use proto::v1::{DirectoryQuery, DirectoryUser, Event, Profiles};
use std::collections::BTreeSet;
use std::time::Duration;

/// Maximum number of users that a connection remembers having sent. It then forgets them all.
const SENT_MAX: usize = 2048;
/// Maximum number of mentions per text that are considered.
const MENTIONS_MAX: usize = 50;
/// Maximum time for which deliveries wait for profiles.
const WAIT_MAX: Duration = Duration::from_secs(1);
/// After a wait has failed, deliveries do not wait again for this time.
const PAUSE: Duration = Duration::from_secs(30);

/// The users whose profiles a client has, and those that it needs for the frames that are about to be written.
#[derive(Default)]
pub(super) struct ProfilePush {
    sent: BTreeSet<Box<str>>,
    /// Bounded by the events of one mailbox or one catch-up read.
    wanted: BTreeSet<Box<str>>,
    paused_until: Duration,
}

impl ProfilePush {
    /// Notes the users that an event shows. It allocates only for those that are new to the connection.
    pub(super) fn note(&mut self, event: &Event) {
        let content = match &event.body {
            Some(Body::Posted(posted)) => &posted.content,
            Some(Body::Edited(edited)) => &edited.content,
            Some(Body::Whispered(whispered)) => {
                self.want(&whispered.sender);
                &whispered.content
            }
            _ => return,
        };
        self.want(&event.sender);
        let Some(content) = content else { return };
        for text in [&content.text, &content.blocks, &content.attachments] {
            text.split("<@").skip(1).take(MENTIONS_MAX).for_each(|rest| self.want(rest));
        }
        let in_rich_text = content.blocks.split(r#""user_id""#).skip(1).take(MENTIONS_MAX);
        in_rich_text.for_each(|rest| self.want(rest.trim_start_matches([':', ' ', '"'])));
    }

    /// Notes the user id at the start of a text.
    fn want(&mut self, text: &str) {
        let is_part = |byte: &u8| byte.is_ascii_uppercase() || byte.is_ascii_digit();
        let id = &text[..text.bytes().take(ID_BYTES_MAX).take_while(is_part).count()];
        if !id.is_empty() && !self.sent.contains(id) && !self.wanted.contains(id) {
            self.wanted.insert(id.into());
        }
    }

    pub(super) fn is_due(&self) -> bool {
        !self.wanted.is_empty()
    }

    fn record_sent(&mut self, ids: BTreeSet<Box<str>>) {
        if self.sent.len() + ids.len() > SENT_MAX {
            self.sent.clear();
        }
        self.sent.extend(ids.into_iter().take(SENT_MAX));
    }
}

impl Session {
    pub(super) fn lazy_start(&mut self, re: u64, after: String) {
        if re == 0 {
            return;
        }
        let context = self.context().clone();
        let login = self.login.clone();
        let form = self.form;
        self.spawn_request(re, "session start", async move {
            match Box::pin(first_screen::native(&context, &login, &after)).await {
                Ok(mut screen) => {
                    context.public_url(&login.workspace).update_users(&mut screen.users);
                    native::server_frame(re, Say::FirstScreen(screen), form)
                }
                Err(error) => native::refuse(re, &refusal(error), form),
            }
        });
    }

    pub(super) fn query_directory(&mut self, re: u64, query: DirectoryQuery) {
        if re == 0 {
            return;
        }
        let context = self.context().clone();
        let login = self.login.clone();
        let form = self.form;
        self.spawn_request(re, "session query", async move {
            match EdgeCache::of(&context).query(&login, &query).await {
                Ok(mut results) => {
                    context.public_url(&login.workspace).update_users(&mut results.users);
                    native::server_frame(re, Say::Results(results), form)
                }
                Err(refusal) => native::refuse(re, &refusal, form),
            }
        });
    }

    /// Puts the profiles that the buffered frames need in front of those frames.
    ///
    /// A profile is at least as new as the events of the workspace's log that the client has received. The client can
    /// therefore ignore changes of users that it does not know.
    pub(super) async fn push_profiles(&mut self) {
        let Some(push) = self.profiles.as_mut().filter(|push| push.is_due()) else { return };
        let context = self.permit.context();
        let workspace = &self.login.workspace;
        let cache = EdgeCache::of(context);
        let wanted = std::mem::take(&mut push.wanted);
        let viewer = query::viewer(&self.login, context.host.now_us());

        let describe = |directory: &Directory| -> Vec<DirectoryUser> {
            wanted
                .iter()
                .filter_map(|id| directory.user(id))
                .map(|user| query::describe_user(user, viewer))
                .collect()
        };

        let seq = self.cursors.position(&ChannelId::Workspace(workspace.clone())).unwrap_or(u64::MAX);
        let cached = cache.read_at(workspace, seq, |directory| {
            Some(describe(directory)).filter(|all| all.len() == wanted.len())
        });
        let mut users = match cached {
            Some(users) => users,
            None if context.host.monotonic() < push.paused_until => return,
            None => match context.host.timeout(WAIT_MAX, cache.current(workspace)).await {
                Ok(Ok(snapshot)) => snapshot.read(describe),
                _ => {
                    metrics::counter!("waggle_profile_push_failures_total").increment(1);
                    push.paused_until = context.host.monotonic() + PAUSE;
                    return;
                }
            },
        };

        context.public_url(workspace).update_users(&mut users);
        push.record_sent(wanted);
        metrics::counter!("waggle_profiles_pushed_total").increment(users.len() as u64);
        for users in users.chunks(query::RESULTS_MAX) {
            self.out.insert(
                0,
                native::server_frame(0, Say::Profiles(Profiles { users: users.to_vec() }), self.form),
            );
        }
    }
}
