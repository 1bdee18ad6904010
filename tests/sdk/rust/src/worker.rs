//! A simulated user who posts, replies in threads, edits, reacts and shares files, and records what the server
//! acknowledged.

use crate::retry::{back_off, next_page, with_retries};
use crate::{Failure, Slack};
use http_body_util::{BodyExt, Empty};
use hyper::Request;
use hyper::body::Bytes;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use slack_morphism::errors::SlackClientError;
use slack_morphism::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tokio::sync::mpsc::Sender;

/// The size of a shared file.
const FILE_BYTES: usize = 50_000;
const REACTION: &str = "tada";

/// The expected final state of a message.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ExpectedMessage {
    /// The message's text.
    pub text: String,
    /// The ids of its files.
    pub files: Vec<String>,
    /// The name and count of each reaction.
    pub reactions: Vec<(String, usize)>,
}

impl ExpectedMessage {
    /// Extracts the state of a message from the history.
    pub fn of(message: &SlackHistoryMessage) -> Self {
        let content = &message.content;
        let files = content.files.iter().flatten().map(|file| file.id.0.clone());
        let reactions = content.reactions.iter().flatten();
        Self {
            text: content.text.clone().unwrap_or_default(),
            files: files.collect(),
            reactions: reactions.map(|one| (one.name.0.clone(), one.count)).collect(),
        }
    }
}

/// One simulated user.
pub struct Worker {
    slack: Arc<Slack>,
    token: SlackApiToken,
    name: String,
    channel: SlackChannelId,
    /// The acknowledged messages, by timestamp.
    pub posted: BTreeMap<String, ExpectedMessage>,
    /// The acknowledged messages with files. The client does not learn their timestamps.
    pub shared: BTreeSet<ExpectedMessage>,
    /// The texts of posts whose response was lost. Each is stored at most once.
    pub unanswered: BTreeSet<String>,
}

impl Worker {
    /// Creates a worker and joins its channel.
    pub async fn new(slack: Arc<Slack>, token: &str, name: String, channel: &str) -> Result<Self, Failure> {
        let token = SlackApiToken::new(token.into());
        let channel = SlackChannelId::new(channel.to_owned());
        let join = SlackApiConversationsJoinRequest::new(channel.clone());
        let session = slack.open_session(&token);
        with_retries(|| session.conversations_join(&join)).await?;
        Ok(Self {
            slack,
            token,
            name,
            channel,
            posted: Default::default(),
            shared: Default::default(),
            unanswered: Default::default(),
        })
    }

    /// Returns the worker's channel.
    pub fn channel(&self) -> &str {
        &self.channel.0
    }

    /// Performs the given rounds, and signals `done` after each.
    pub async fn work(mut self, rounds: std::ops::Range<usize>, done: Sender<()>) -> Result<Self, Failure> {
        for number in rounds {
            self.round(&format!("{}, {number}", self.name)).await?;
            _ = done.try_send(());
        }
        Ok(self)
    }

    async fn round(&mut self, text: &str) -> Result<(), Failure> {
        let ts = self.post(text, None).await?;
        self.post(&format!("{text}, in its thread"), Some(&ts)).await?;
        let edited = format!("{text}, mended");
        let content = SlackMessageContent::new().with_text(edited.clone()).with_blocks(blocks(&edited));
        let update = SlackApiChatUpdateRequest::new(self.channel.clone(), content, ts.clone());
        let session = self.slack.open_session(&self.token);
        with_retries(|| session.chat_update(&update)).await?;
        self.react(&ts).await?;
        let reactions = vec![(REACTION.to_owned(), 1)];
        self.posted.insert(ts.0, ExpectedMessage { text: edited, reactions, ..ExpectedMessage::default() });
        self.share(&format!("{text}, as a file")).await
    }

    /// Posts with retries. The client has no idempotency keys, and an attempt whose response was lost may have been
    /// stored, so each attempt has its own text.
    async fn post(&mut self, text: &str, thread: Option<&SlackTs>) -> Result<SlackTs, Failure> {
        for attempt in 1.. {
            let text = format!("{text}, attempt {attempt}");
            let content = SlackMessageContent::new().with_text(text.clone()).with_blocks(blocks(&text));
            let post = SlackApiChatPostMessageRequest::new(self.channel.clone(), content)
                .opt_thread_ts(thread.cloned());
            match self.slack.open_session(&self.token).chat_post_message(&post).await {
                Ok(answer) => {
                    self.posted
                        .insert(answer.ts.0.clone(), ExpectedMessage { text, ..ExpectedMessage::default() });
                    return Ok(answer.ts);
                }
                Err(error) => back_off(error).await?,
            }
            self.unanswered.insert(text);
        }
        unreachable!("the retry loop is unbounded")
    }

    async fn react(&self, ts: &SlackTs) -> ClientResult<()> {
        let name = SlackReactionName::new(REACTION.to_owned());
        let reaction = SlackApiReactionsAddRequest::new(self.channel.clone(), name, ts.clone());
        let session = self.slack.open_session(&self.token);
        match with_retries(|| session.reactions_add(&reaction)).await {
            // An earlier attempt succeeded, but its response was lost.
            Err(SlackClientError::ApiError(error)) if error.code == "already_reacted" => Ok(()),
            answer => answer.map(drop),
        }
    }

    /// Shares a file, downloads it and compares the bytes.
    async fn share(&mut self, text: &str) -> Result<(), Failure> {
        let contents: Vec<u8> = text.bytes().cycle().take(FILE_BYTES).collect();
        for attempt in 1.. {
            let text = format!("{text}, attempt {attempt}");
            match self.upload(&contents, &text).await {
                Ok(file) => {
                    let there = self.download(&file).await?;
                    assert!(there == contents, "the downloaded file of {text:?} differs from the upload");
                    self.shared.insert(ExpectedMessage {
                        text,
                        files: vec![file.id.0],
                        ..ExpectedMessage::default()
                    });
                    return Ok(());
                }
                Err(error) => back_off(error).await?,
            }
            self.unanswered.insert(text);
        }
        unreachable!("the retry loop is unbounded")
    }

    async fn upload(&self, contents: &[u8], text: &str) -> ClientResult<SlackFile> {
        let session = self.slack.open_session(&self.token);
        let request = SlackApiFilesGetUploadUrlExternalRequest::new("tea.bin".to_owned(), contents.len());
        let upload_target = session.get_upload_url_external(&request).await?;
        let kind = "application/octet-stream".to_owned();
        let upload = SlackApiFilesUploadViaUrlRequest::new(upload_target.upload_url, contents.to_vec(), kind);
        session.files_upload_via_url(&upload).await?;
        let complete = SlackApiFilesCompleteUploadExternalRequest::new(vec![SlackApiFilesComplete::new(
            upload_target.file_id,
        )])
        .with_channel_id(self.channel.clone())
        .with_initial_comment(text.to_owned());
        let mut files = session.files_complete_upload_external(&complete).await?.files;
        assert_eq!(files.len(), 1, "one file was shared");
        Ok(files.remove(0))
    }

    /// Downloads a file with a plain HTTP request and the token, because the client has no download function.
    async fn download(&self, file: &SlackFile) -> Result<Vec<u8>, Failure> {
        let url = file.url_private.as_ref().ok_or("the file has no URL")?;
        let bearer = format!("Bearer {}", self.token.token_value.value());
        let client = Client::builder(TokioExecutor::new()).build_http::<Empty<Bytes>>();
        let bring = || async {
            let request = Request::get(url.as_str()).header("Authorization", &bearer).body(Empty::new())?;
            let answer = client.request(request).await?;
            if answer.status().is_server_error() {
                // The server is shutting down.
                return Err(Failure::from(answer.status().to_string()).into());
            }
            assert!(answer.status().is_success(), "{url}: {}", answer.status());
            let contents = answer.into_body().collect().await.map_err(Failure::from)?;
            Ok(contents.to_bytes().to_vec())
        };
        Ok(with_retries(bring).await?)
    }

    /// Returns all messages in the worker's channel and its threads, with their timestamps. Join notices are excluded.
    pub async fn history(&self) -> Result<Vec<(String, ExpectedMessage)>, Failure> {
        let session = self.slack.open_session(&self.token);
        let history =
            SlackApiConversationsHistoryRequest::new().with_channel(self.channel.clone()).with_limit(20);
        let mut pages = history.scroller();
        let mut found = Vec::new();
        while pages.has_next() {
            for message in next_page(&mut *pages, &session).await?.messages {
                if message.parent.reply_count.is_some_and(|count| count > 0) {
                    found.extend(self.replies(&session, &message.origin.ts).await?);
                }
                found.push(message);
            }
        }
        let joined =
            |message: &SlackHistoryMessage| message.subtype == Some(SlackMessageEventType::ChannelJoin);
        let spoken = found.iter().filter(|message| !joined(message));
        Ok(spoken.map(|message| (message.origin.ts.0.clone(), ExpectedMessage::of(message))).collect())
    }

    async fn replies(
        &self,
        session: &SlackClientSession<'_, crate::Connector>,
        ts: &SlackTs,
    ) -> ClientResult<Vec<SlackHistoryMessage>> {
        let thread =
            SlackApiConversationsRepliesRequest::new(self.channel.clone(), ts.clone()).with_limit(20);
        let mut pages = thread.scroller();
        let mut found = Vec::new();
        while pages.has_next() {
            found.extend(next_page(&mut *pages, session).await?.messages);
        }
        found.retain(|message| message.origin.ts != *ts);
        Ok(found)
    }
}

fn blocks(text: &str) -> Vec<SlackBlock> {
    slack_blocks![SlackSectionBlock::new().with_text(md!("*{}*", text))]
}
