//! The steps of one file's job.

use super::record::JobRecord;
use crate::pipeline::Pipeline;
use crate::records;
use crate::scan;
use crate::scan::{ScanError, Verdict};
use crate::shares::Share;
use crate::{BlobNames, FileStore, access, content, sweep, text, thumbs};
use actors_context::{Context, items};
use actors_conversations::create_conversation;
use actors_conversations::create_conversation::NewConversation;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use cluster::jobs::stored::Stopped;
use futures::FutureExt;
use proto::id::{self, ConversationId, FileId, UserId, WorkspaceId};
use proto::v1::item_row::What;
use proto::v1::{Content, ConversationKind, File, FileScan, KeptFile};

pub(super) struct Job {
    pub(super) context: Context,
    pub(super) store: FileStore,
    pub(super) workspace: WorkspaceId,
    pub(super) id: FileId,
    /// Whether the file is known to have been stored and shared. A recovered job may be ahead of its upload.
    pub(super) is_shared: bool,
    /// Whether a node of an earlier release has recorded the job.
    pub(super) is_unsharded: bool,
    /// Whether a scan has timed out.
    pub(super) is_slow: bool,
    /// Whether the scanner has failed. While it is down, the retries are not written to the job's record.
    pub(super) has_scan_failed: bool,
}

impl Job {
    /// Runs the steps that are left. Returns false if the job's record stays: this node has no scanner, or the upload
    /// may yet create the file or a message.
    #[cluster::boxed]
    pub(super) async fn run(&mut self) -> Result<bool, Failure> {
        match self.run_steps().await {
            Ok(is_done) => Ok(is_done),
            Err(Stopped::SetAside) => Ok(true),
            Err(Stopped::Elsewhere) => Ok(false),
            Err(Stopped::Store(failure)) => Err(failure),
        }
    }

    #[cluster::boxed]
    async fn run_steps(&mut self) -> Result<bool, Stopped<Failure>> {
        // A new home starts the job again.
        if self.context.router.home_standing(&self.workspace).await.map_err(Failure::from)?.is_elsewhere() {
            return self.remove_record().await;
        }

        let upload_us = self.store.limits.upload_ms.saturating_mul(1000 * sweep::AGE_FACTOR);
        let now_us = self.context.router.clock().trusted_us();
        self.is_shared |= self.id.created_us().saturating_add(upload_us) <= now_us;
        if let Some((file, _)) = self.read().await? {
            if file.scan() == FileScan::Pending && self.store.options().scanner.is_none() {
                return Ok(false);
            }
            self.examine(file).await?;
        }

        match self.read().await? {
            Some((file, _)) if file.scan() == FileScan::Pending => return Ok(false),
            Some((file, channels)) => self.is_shared |= self.publish(&file, &channels).await?,
            None => {}
        }
        if !self.is_shared {
            return Ok(false);
        }

        // A deletion may have overtaken the thumbnails or the text.
        if self.read().await?.is_none() {
            content::release(&self.context, &self.store, &self.workspace, &self.id)
                .await
                .map_err(Failure::from)?;
        }
        self.remove_record().await
    }

    fn record(&self) -> JobRecord<'_> {
        let Self { context, store, workspace, id, is_unsharded, .. } = self;
        JobRecord { context, store, workspace, id, is_unsharded: *is_unsharded }
    }

    async fn remove_record(&self) -> Result<bool, Stopped<Failure>> {
        self.record().remove().await?;
        Ok(true)
    }

    async fn read(&self) -> Result<Option<(File, Vec<String>)>, Failure> {
        let kept = access::stored_metadata(&self.context, &self.workspace, &self.id).await?;
        Ok(kept.and_then(|kept| Some((kept.file?, kept.channels))))
    }

    /// Scans the file and generates its thumbnails, and stores both results at once.
    #[cluster::boxed]
    async fn examine(&mut self, stored: File) -> Result<(), Stopped<Failure>> {
        let mut file = stored.clone();
        let names = BlobNames::new(&self.workspace, &self.id);
        if file.scan() == FileScan::Pending {
            let Some(result) = Box::pin(self.scan(&names.content(&file))).await? else { return Ok(()) };
            file.set_scan(result);
        }
        if scan::check(&file).is_ok() && thumbs::is_image(&file) && file.thumbs.is_empty() {
            thumbs::add_for_job(&self.record(), &names, &mut file).await?;
        }
        if file != stored
            && let Some(owner) = self.id.owner()
        {
            // The log takes only the metadata from the system, and keeps the file's conversations and public URL.
            let what = What::KeptFile(KeptFile { file: Some(file), ..KeptFile::default() });
            let verb = items::keep(self.id.as_str(), what, PutCondition::Present);
            let log = Context::user(&self.workspace, &owner);
            records::execute(&self.context, &log, verb).await.map_err(Failure::from)?;
        }
        Ok(())
    }

    /// Returns the scan's result, or `None` if the file was scanned elsewhere or deleted while it waited.
    async fn scan(&mut self, blob: &str) -> Result<Option<FileScan>, Stopped<Failure>> {
        let store = self.store.clone();
        let pipeline = Pipeline::of(&store);
        let options = store.options();
        loop {
            let (pool, limit) = if self.is_slow {
                (&pipeline.slow_scans, options.slow_scan_timeout)
            } else {
                (&pipeline.scans, options.scan_timeout)
            };
            let _worker = pool.worker().await;
            if self.read().await?.is_none_or(|(file, _)| file.scan() != FileScan::Pending) {
                return Ok(None);
            }

            let scanning = scan::scan_blob(&self.context, &self.store, blob, limit).boxed();
            let verdict =
                if self.has_scan_failed { scanning.await } else { self.record().run(scanning).await? };
            let (result, why) = match verdict {
                Ok(Verdict::Clean) => return Ok(Some(FileScan::Clean)),
                Ok(Verdict::Infected(signature)) => (FileScan::Infected, signature),
                Ok(Verdict::Unscannable(why)) => (FileScan::Unscannable, why),
                Err(ScanError::TimedOut) if !self.is_slow => {
                    self.is_slow = true;
                    continue;
                }
                Err(error) => {
                    self.has_scan_failed = true;
                    return Err(Failure::named(error.to_string()).into());
                }
            };
            tracing::warn!(workspace = %self.workspace, file = %self.id, blob, why, "quarantined a file");
            return Ok(Some(result));
        }
    }

    /// Returns the file's messages in these conversations, and whether each conversation has one.
    async fn shares<'a>(
        &'a self,
        file: &'a File,
        channels: &[String],
    ) -> Result<(Vec<Share<'a>>, bool), Failure> {
        let context = &self.context;
        let mut shares = Vec::new();
        let mut is_complete = true;
        for channel in channels {
            let Ok(channel) = ConversationId::parse(channel) else { continue };
            let found = access::all_sharing_messages(context, &self.workspace, &channel, &self.id).await?;
            let log = Context::conversation(&self.workspace, &channel);
            is_complete &= !found.is_empty();
            shares.extend(found.iter().map(|position| Share {
                context,
                log: log.clone(),
                us: position.us,
                file,
            }));
        }
        Ok((shares, is_complete))
    }

    /// Brings the result to the file's messages, its uploader and the search index. Returns whether all messages exist.
    #[cluster::boxed]
    async fn publish(&self, file: &File, channels: &[String]) -> Result<bool, Stopped<Failure>> {
        let (shares, is_complete) = self.shares(file, channels).await?;
        if file.scan() != FileScan::Unknown || !file.thumbs.is_empty() {
            for share in &shares {
                share.replace(&file.id).await?;
            }
        }
        if scan::check(file).is_err() {
            self.notify_uploader(file).await?;
        } else if (is_complete || self.is_shared) && Box::pin(text::add(&self.record(), file)).await? {
            // Further messages may have shared the file while its text was extracted.
            let (_, channels) = self.read().await?.unwrap_or_default();
            let (shares, _) = self.shares(file, &channels).await?;
            for share in &shares {
                share.list(true).await?;
            }
        }
        Ok(is_complete)
    }

    /// Posts a notice about a quarantined file in the uploader's conversation with themselves, once.
    #[cluster::boxed]
    async fn notify_uploader(&self, file: &File) -> Result<(), Failure> {
        let context = &self.context;
        let members = Vec::<UserId>::from_iter(self.id.owner());
        let channel = id::direct(&self.workspace, &members);
        let log = Context::conversation(&self.workspace, &channel);
        if context.store.head(&log).await?.is_none() {
            let owner = members.first().cloned();
            let plan = NewConversation { channel, name: String::new(), kind: ConversationKind::Im, members };
            create_conversation::open(context, &self.workspace, owner.as_ref(), plan).await?;
        }
        let why = match file.scan() {
            FileScan::Infected => "the virus scanner found malware in it",
            _ => "it is encrypted, or too large or too deeply nested for the virus scanner",
        };
        // A name that looks like a mention or a link must stay text.
        let name =
            file.name.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('`', "'");
        let text = format!("Your file `{name}` was quarantined, because {why}. Nobody can download it.");
        let content = Content { text, ..Content::default() };
        let post =
            Operation::Post { content, thread_us: 0, reply_broadcast: false, client_msg_id: String::new() };
        context.execute(log, Command::system(format!("quarantine:{}", self.id), post)).await?;
        Ok(())
    }
}
