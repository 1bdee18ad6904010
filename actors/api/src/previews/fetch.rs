//! Fetches a page and its image. The client's address guard checks every request, and limits the redirects.

use super::{Image, Preview, page};
use actors_context::http_client::{OutboundHttpClient, RemoteFile};
use actors_files::preview_image;
use base64::prelude::{BASE64_STANDARD, Engine};
use cluster::host::Host;
use futures::StreamExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use url::Url;

/// Only this much of a page is read.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// A larger image is left out.
const IMAGE_BYTES_MAX: usize = 5 << 20;
/// Time limit of one download with its redirects, and of the wait for a decoder.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of pages or images that a node decodes at a time.
const DECODERS: usize = 1;

enum Download {
    Page { url: String, content_type: String, bytes: Vec<u8> },
    Image(Vec<u8>),
}

pub(super) struct Fetcher {
    host: Host,
    client: Arc<dyn OutboundHttpClient>,
    decoders: Semaphore,
}

impl Fetcher {
    pub(super) fn new(host: Host, client: Arc<dyn OutboundHttpClient>) -> Self {
        Self { host, client, decoders: Semaphore::new(DECODERS) }
    }

    /// Returns a link's preview, or the reason why it has none. A page does not need its image.
    pub(super) async fn preview(&self, url: &Url) -> Result<Preview, String> {
        match self.download(url).await? {
            Download::Image(bytes) => {
                Ok(Preview { image: Some(self.image(bytes).await?), ..Preview::default() })
            }
            Download::Page { url, content_type, bytes } => {
                let page = self.decode(move || page::read(&bytes, &content_type, &url)).await?;
                let page = page.ok_or("the page has no title")?;
                let mut image = None;
                if let Some(url) = &page.image
                    && let Ok(Download::Image(bytes)) = self.download(url).await
                {
                    image = self.image(bytes).await.ok();
                }
                Ok(Preview { title: page.title, text: page.text, image })
            }
        }
    }

    async fn image(&self, bytes: Vec<u8>) -> Result<Image, String> {
        let rendered = self.decode(move || preview_image::render(&bytes)).await?;
        let (jpeg, width, height) = rendered.ok_or("the image is damaged or has too many pixels")?;
        Ok(Image { url: format!("data:image/jpeg;base64,{}", BASE64_STANDARD.encode(jpeg)), width, height })
    }

    async fn decode<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, &'static str> {
        let _permit = self
            .host
            .timeout(STEP_TIMEOUT, self.decoders.acquire())
            .await
            .map_err(|_| "no decoder is free")?;
        self.host.blocking(work).await.ok_or("the decoder panicked")
    }

    async fn download(&self, url: &Url) -> Result<Download, String> {
        self.host
            .timeout(STEP_TIMEOUT, Box::pin(self.read(url)))
            .await
            .map_err(|_| "the download timed out")?
    }

    async fn read(&self, url: &Url) -> Result<Download, String> {
        let (url, RemoteFile { status, content_type, mut pieces }) =
            self.client.download_with_url(url.as_str()).await.map_err(|error| error.to_string())?;
        let is_page =
            ["text/html", "application/xhtml+xml"].iter().any(|kind| content_type.starts_with(kind));
        if status != 200 || !(is_page || content_type.starts_with("image/")) {
            return Err(format!("the response is neither a page nor an image (status {status})"));
        }
        let bytes_max = if is_page { PAGE_BYTES_MAX } else { IMAGE_BYTES_MAX };
        let mut bytes = Vec::new();
        while bytes.len() <= bytes_max
            && let Some(piece) = pieces.next().await
        {
            bytes.extend_from_slice(&piece.map_err(|error| error.to_string())?);
        }
        if is_page {
            bytes.truncate(bytes_max);
            Ok(Download::Page { url, content_type, bytes })
        } else if bytes.len() > bytes_max {
            Err(format!("the image is larger than {bytes_max} bytes"))
        } else {
            Ok(Download::Image(bytes))
        }
    }
}
