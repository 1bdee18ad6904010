//! Compares counts, badges and email with a model, under generated sequences of Web API calls in virtual time.
//!
//! `WAGGLE_UNREAD_SEEDS=N` runs more seeds. A failure prints its seed and steps.

use super::model::{Author, Badges, Model, Post, Step, Text};
use crate::prelude::in_process::*;
use cluster::host::Entropy;

const SEEDS: u64 = 3;
const ROUNDS: usize = 5;
/// Number of steps between emails. One email can quote them all.
const STEPS: usize = 14;
/// The time in which a step's timer fires and the consumer catches up.
const STEP_TIME: Duration = Duration::from_secs(3);
/// Longer than a round, so that no email is sent in the middle of one.
const MAIL_DELAY: Duration = Duration::from_secs(50);
/// Number of activity items that `inbox.counts` lists.
const BADGE_MAX: usize = 10;

/// Returns a step that is possible now. The `parents` of threads are never changed, and Bob's replies never deleted,
/// because that changes who follows a thread.
fn generate(random: &Entropy, model: &Model, parents: &[usize]) -> Step {
    let pick = |from: &[usize]| from.get(random.below(from.len().max(1) as u64) as usize).copied();
    let recent = |from: Vec<usize>| pick(&from[from.len().saturating_sub(5)..]);
    let text =
        Text { name: random.chance(1, 4), keyword: random.chance(1, 5), everyone: random.chance(1, 5) };
    let author = [Author::Ann, Author::Bob, Author::BobsTimer][pick(&[0, 0, 0, 0, 0, 1, 2, 2]).unwrap()];
    let post = Post { author, text, parent: None, in_channel: true };
    let shown = recent(model.find(|_, one| one.post.in_channel));
    let changed = recent(model.find(|at, one| {
        !parents.contains(&at) && (one.post.author == Author::Ann || one.post.parent.is_none())
    }));
    let step = match random.below(20) {
        _ if parents.contains(&model.messages.len()) => None,
        0..6 => Some(Step::Post(Post {
            parent: recent(parents.to_vec()),
            in_channel: random.chance(1, 4),
            ..post
        })),
        6..9 => changed.map(|at| Step::Edit(at, text)),
        9 => changed.map(Step::Delete),
        10 => shown.map(Step::Pin),
        11 | 12 => shown.map(Step::Mark),
        13 => shown.map(Step::MarkUnread),
        14 => recent(model.find(|_, one| one.post.parent.is_some())).map(Step::MarkThread),
        _ => None,
    };
    step.unwrap_or(Step::Post(post))
}

/// A conversation of Ann and Bob on a node, and its model.
struct Run<'a> {
    node: &'a LocalNode,
    ann: SlackUser,
    bob: SlackUser,
    channel: String,
    outbox: Arc<Outbox>,
    /// The `ts` of each message.
    times: Vec<Value>,
    model: Model,
}

fn run(is_direct: bool, test: impl AsyncFnOnce(&mut Run<'_>)) {
    LocalNode::paused(MemoryStore::new(), async |node| {
        node.admin("workspace.create", json!({ "name": "acme" })).await;
        let outbox = Arc::new(Outbox::default());
        start_notifier(&node.context, Some(outbox.clone()), MAIL_DELAY);
        let [ann, bob] = node.people(["ann", "bob"]).await;
        let channel =
            if is_direct { node.direct(&ann, &bob.id).await } else { node.channel(&ann, "tea").await };
        if !is_direct {
            node.ok(&bob, "conversations.join", json!({ "channel": channel })).await;
        }
        node.ok(&bob, "users.prefs.set", json!({ "name": "highlight_words", "value": "oolong" })).await;
        node.context.host.sleep(STEP_TIME).await;
        let mut run =
            Run { node, ann, bob, channel, outbox, times: Vec::new(), model: Model::new(is_direct) };
        Box::pin(test(&mut run)).await;
    });
}

impl Run<'_> {
    async fn call(&self, author: Author, method: &str, args: Value) -> Value {
        let user = if author == Author::Ann { &self.ann } else { &self.bob };
        self.node.ok(user, method, args.with(json!({ "channel": self.channel }))).await
    }

    fn markup(&self, number: usize, text: Text) -> String {
        let name = format!(" <@{}>", self.bob.id);
        let parts = [(text.name, name.as_str()), (text.keyword, " oolong"), (text.everyone, " <!channel>")];
        format!("message{number}{}", parts.map(|(has, part)| if has { part } else { "" }).concat())
    }

    async fn perform(&self, step: Step) {
        let times = &self.times;
        let post_of = |at: usize| self.model.messages[at].post;
        let thread = |post: Post| post.parent.map(|at| &times[at]);
        let (author, method, args) = match step {
            Step::Post(post) => {
                let text = self.markup(times.len(), post.text);
                let args =
                    json!({ "text": text, "thread_ts": thread(post), "reply_broadcast": post.in_channel });
                let soon = json!({ "post_at": self.node.context.host.now_us() / 1_000_000 + 1 });
                match post.author {
                    Author::BobsTimer => (post.author, "chat.scheduleMessage", args.with(soon)),
                    _ => (post.author, "chat.postMessage", args),
                }
            }
            Step::Edit(at, text) => {
                (post_of(at).author, "chat.update", json!({ "ts": times[at], "text": self.markup(at, text) }))
            }
            Step::Delete(at) => (post_of(at).author, "chat.delete", json!({ "ts": times[at] })),
            Step::Pin(at) => {
                self.call(Author::Bob, "pins.add", json!({ "timestamp": times[at] })).await;
                (Author::Bob, "pins.remove", json!({ "timestamp": times[at] }))
            }
            Step::Mark(at) => (Author::Bob, "conversations.mark", json!({ "ts": times[at] })),
            Step::MarkUnread(at) => (Author::Bob, "conversations.markUnread", json!({ "ts": times[at] })),
            Step::MarkThread(at) => {
                let args = json!({ "thread_ts": thread(post_of(at)), "ts": times[at] });
                (Author::Bob, "subscriptions.thread.mark", args)
            }
        };
        self.call(author, method, args).await;
    }

    /// Takes a step on the node and in the model, and compares the badges.
    async fn step(&mut self, step: Step) {
        println!("with {} messages: {step:?}", self.times.len());
        self.perform(step).await;
        self.node.context.host.sleep(STEP_TIME).await;
        if let Step::Post(_) = step {
            let log = Context::conversation(&self.bob.ids().0, &self.channel.parse().unwrap());
            let (_, head) = self.node.store.head(&log).await.unwrap().unwrap();
            self.times.push(proto::ts::format(head.last_us).into());
        }
        self.model.apply(step);
        assert_eq!(self.badges().await, self.model.badges(), "the node (left) differs from the model");
    }

    /// Reads Bob's badges, and checks that the methods which report the same thing agree.
    async fn badges(&self) -> Badges {
        let ask = async |method: &str, args: Value| self.node.ok(&self.bob, method, args).await;
        let number = |ts: &Value| self.times.iter().position(|known| known == ts).unwrap();
        let count = |value: &Value| value.as_u64().unwrap() as usize;
        let counts =
            ask("conversations.counts", json!({ "channels": self.channel })).await["channels"][0].take();
        let threads = ask("subscriptions.thread.list", json!({ "unread_only": true })).await;
        let threads = elements(&threads["threads"])
            .map(|one| (number(&one["root"]["ts"]), count(&one["unread_count"])));
        let activity = ask("activity.list", json!({ "limit": 50 })).await;
        let activity = elements(&activity["items"]).filter(|one| one["is_unread"] == true);
        let badges = Badges {
            unread: count(&counts["unread_count"]),
            mentions: count(&counts["mention_count"]),
            threads: threads.collect(),
            activity: activity.map(|one| number(&one["ts"])).collect(),
        };
        let inbox = ask("inbox.counts", json!({})).await;
        let listed = |name: &str| BTreeSet::from_iter(elements(&inbox[name]).map(|one| number(&one["ts"])));
        assert_eq!(listed("threads"), BTreeSet::from_iter(badges.threads.iter().map(|(parent, _)| *parent)));
        assert_eq!(
            listed("activity"),
            BTreeSet::from_iter(badges.activity.iter().rev().take(BADGE_MAX).copied())
        );
        if self.model.is_direct {
            let info = ask("conversations.info", json!({ "channel": self.channel })).await;
            assert_eq!(info["channel"]["unread_count"], badges.unread, "conversations.info differs");
        }
        badges
    }

    /// Lets Bob stay away, and compares his email. Returns the messages that it quotes.
    async fn mail(&mut self) -> Vec<usize> {
        self.node.context.host.sleep(MAIL_DELAY + STEP_TIME).await;
        let mails = std::mem::take(&mut *self.outbox.0.lock());
        let words = mails
            .iter()
            .filter(|mail| mail.address == "bob@example.org")
            .flat_map(|mail| mail.text.split_whitespace());
        let quoted: Vec<usize> =
            words.filter_map(|word| word.strip_prefix("message")?.parse().ok()).collect();
        assert_eq!(quoted, self.model.take_mail(), "the email (left) differs from the model");
        quoted
    }
}

fn check_seeds(is_direct: bool) {
    #[allow(clippy::disallowed_methods, reason = "the nightly run asks for more seeds")]
    let seeds = std::env::var("WAGGLE_UNREAD_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let mut mailed = 0;
    for seed in (0..seeds).map(|number| 2 * number + u64::from(is_direct)) {
        println!("seed {seed}");
        run(is_direct, async |run| {
            let random = Entropy::from_u64(seed);
            let mut parents = Vec::new();
            for _ in 0..ROUNDS {
                parents.push(run.times.len());
                for _ in 0..STEPS {
                    run.step(generate(&random, &run.model, &parents)).await;
                }
                mailed += run.mail().await.len();
            }
        });
    }
    assert!(mailed > 0, "no sequence caused an email");
}

#[test]
fn a_channel_agrees_with_the_model() {
    check_seeds(false);
}

#[test]
fn a_direct_conversation_agrees_with_the_model() {
    check_seeds(true);
}

#[test]
fn only_an_answer_in_person_cancels_an_email() {
    let cases = [(None, false), (Some(0), true), (Some(0), false)];
    for (parent, name) in cases {
        run(false, async |run| {
            let plain = Post { parent, in_channel: parent.is_none(), ..Post::default() };
            run.step(Step::Post(Post { in_channel: true, ..Post::default() })).await;
            for (author, expected) in [(Author::BobsTimer, vec![1]), (Author::Bob, vec![])] {
                run.step(Step::Post(Post { text: Text { name, keyword: !name, everyone: false }, ..plain }))
                    .await;
                run.step(Step::Post(Post { author, ..plain })).await;
                assert_eq!(run.mail().await, expected);
            }
        });
    }
}
