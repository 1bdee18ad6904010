//! Exports and imports from the browser, and storage quotas.

mod exports;
mod file_links;
mod imports;
mod quotas;

use crate::fixtures::browser::link;
use crate::prelude::*;
use std::io::{Cursor, Read, Write};

/// A signed-in user.
struct Person {
    id: String,
    token: String,
    browser: Browser,
}

impl Person {
    async fn create(node: &Node, name: &str) -> Result<Self> {
        node.operate(&format!("user create {name}")).await?;
        Self::sign_in(node, name).await
    }

    async fn sign_in(node: &Node, name: &str) -> Result<Self> {
        let mut browser = Browser::at(&node.base_url);
        let session = browser.confirm(&link(node, name).await?).await?;
        Ok(Self { id: text(&session["user"]["id"]), token: text(&session["token"]), browser })
    }

    async fn run(&self, verb: &str, args: Value) -> Result<Value> {
        self.browser.clone().ok(&format!("admin/{verb}"), args).await
    }

    async fn refusal(&self, verb: &str, args: Value) -> Result<String> {
        self.browser.clone().error(&format!("admin/{verb}"), args).await
    }

    async fn api(&self, method: &str, args: Value) -> Result<Value> {
        http::call(&self.browser.base_url, method, &self.token, args).await
    }

    async fn ok(&self, method: &str, args: Value) -> Result<Value> {
        http::ok(&self.browser.base_url, method, &self.token, args).await
    }

    async fn channel(&self, name: &str, is_private: bool) -> Result<String> {
        let created =
            self.ok("conversations.create", json!({ "name": name, "is_private": is_private })).await?;
        Ok(text(&created["channel"]["id"]))
    }

    /// Posts a file with the comment `about NAME`, and returns the file's id.
    async fn share(&self, channel: &str, name: &str, content: &str) -> Result<String> {
        let comment = format!("about {name}");
        let args =
            json!({ "channels": channel, "filename": name, "content": content, "initial_comment": comment });
        Ok(text(&self.ok("files.upload", args).await?["file"]["id"]))
    }

    /// Waits until a job has ended, and returns it.
    async fn ended(&self, id: &Value) -> Result<Value> {
        let ended = async || {
            let listed = self.run("archives.list", json!({})).await?;
            let job = elements(&listed["archives"]).find(|job| job["id"] == *id);
            let job = job.context("the job is listed")?;
            Ok((job["state"] != "queued" && job["state"] != "running").then(|| job.clone()))
        };
        eventually("a job to end", ended).await
    }

    /// Runs a job that must succeed.
    async fn job(&self, verb: &str, args: Value) -> Result<Value> {
        let job = self.ended(&self.run(verb, args).await?["id"]).await?;
        ensure!(job["state"] == "done", "{job}");
        Ok(job)
    }

    async fn download(&self, job: &Value) -> Result<HttpReply> {
        self.browser.send("GET", text(&job["url"]).trim_start_matches('/'), &[], "").await
    }

    async fn upload(&self, archive: Vec<u8>) -> Result<Value> {
        let target = self.run("import.upload", json!({ "bytes": archive.len() })).await?;
        let url = format!("{}{}", self.browser.origin(), text(&target["url"]));
        ensure!(http::send("POST", &url, &[], archive).await?.status == 200);
        Ok(target["id"].clone())
    }

    async fn import(&self, entries: &Value) -> Result<Value> {
        self.job("import.start", json!({ "id": self.upload(zipped(entries)?).await?, "files": true })).await
    }
}

/// Builds an archive from the entries' JSON contents, by path.
fn zipped(entries: &Value) -> Result<Vec<u8>> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (path, content) in entries.as_object().into_iter().flatten() {
        zip.start_file(path.as_str(), zip::write::SimpleFileOptions::default())?;
        zip.write_all(content.to_string().as_bytes())?;
    }
    Ok(zip.finish()?.into_inner())
}

fn unzipped(archive: &[u8]) -> Result<BTreeMap<String, String>> {
    let mut zip = zip::ZipArchive::new(Cursor::new(archive))?;
    let mut entries = BTreeMap::new();
    let paths: Vec<String> =
        zip.file_names_raw().map(|path| String::from_utf8_lossy(path).into_owned()).collect();
    for (at, path) in paths.into_iter().enumerate() {
        zip.by_index(at)?.read_to_string(entries.entry(path).or_default())?;
    }
    Ok(entries)
}

/// Returns how many objects a job has left out for a reason that contains these words.
fn skipped(job: &Value, words: &str) -> u64 {
    let all = elements(&job["summary"]["skipped"]);
    all.filter(|entry| text(&entry["why"]).contains(words)).filter_map(|entry| entry["count"].as_u64()).sum()
}
