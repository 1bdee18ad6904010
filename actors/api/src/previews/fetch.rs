//! Fetches a page, its oEmbed description and its image. The client's address guard checks every request, and limits
//! the redirects.

use super::body::{Compression, Declared, IMAGE_BYTES_MAX, TEXT_BYTES_MAX};
use super::{Image, Preview, oembed, page};
use actors_context::http_client::{OutboundHttpClient, RemoteFile};
use actors_files::preview_image;
use base64::prelude::{BASE64_STANDARD, Engine};
use cluster::host::Host;
use futures::StreamExt;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use url::Url;

/// Time limit of one download with its redirects, and of the wait for a decoder.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// Number of pages or images that a node decodes at a time.
const DECODERS: usize = 1;

/// What a request is for.
#[derive(Clone, Copy, PartialEq)]
enum Wanted {
    Page,
    Image,
    Oembed,
}

impl Wanted {
    /// Image hosts answer with a page if a request accepts HTML, and with AVIF if it accepts that.
    fn accept(self) -> &'static str {
        match self {
            Self::Page => "text/html,application/xhtml+xml,*/*;q=0.8",
            Self::Image => "image/png,image/jpeg,image/gif,image/webp,*/*;q=0.5",
            Self::Oembed => "application/json,*/*;q=0.5",
        }
    }
}

enum Download {
    Text { url: String, content_type: String, bytes: Vec<u8> },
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

    /// Returns a link's preview, or the reason why it has none. A page needs neither its description nor its image.
    pub(super) async fn preview(&self, url: &Url) -> Result<Preview, String> {
        let wanted = if super::names_image(url) { Wanted::Image } else { Wanted::Page };
        let mut page = match self.download(url, wanted).await? {
            Download::Image(bytes) => {
                return Ok(Preview { image: Some(self.image(bytes).await?), ..Preview::default() });
            }
            Download::Text { url, content_type, bytes } => {
                self.decode(move || page::read(&bytes, &content_type, &url)).await?
            }
        };

        if let Some(link) = page.oembed.take()
            && let Ok(Download::Text { url, bytes, .. }) = self.download(&link, Wanted::Oembed).await
        {
            page = self.decode(move || oembed::apply(page, &bytes, &url)).await?;
        }
        if page.title.is_empty() {
            return Err("the page has no title".to_owned());
        }

        let mut image = None;
        for url in &page.images {
            if image.is_none()
                && let Ok(Download::Image(bytes)) = self.download(url, Wanted::Image).await
            {
                image = self.image(bytes).await.ok();
            }
        }
        Ok(Preview { title: page.title, text: page.text, image })
    }

    async fn image(&self, bytes: Vec<u8>) -> Result<Image, String> {
        let _permit = self.decoder().await?;
        let rendered = preview_image::render_within_budget(&self.host, bytes).await;
        let rendered = rendered.map_err(|no_room| format!("cannot decode the image: {no_room}"))?;
        let (jpeg, width, height) = rendered.ok_or("the image is damaged or has too many pixels")?;
        Ok(Image { url: format!("data:image/jpeg;base64,{}", BASE64_STANDARD.encode(jpeg)), width, height })
    }

    async fn decode<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, &'static str> {
        let _permit = self.decoder().await?;
        self.host.blocking(work).await.ok_or("the decoder panicked")
    }

    async fn decoder(&self) -> Result<tokio::sync::SemaphorePermit<'_>, &'static str> {
        let permit = self.host.timeout(STEP_TIMEOUT, self.decoders.acquire()).await;
        permit.ok().and_then(Result::ok).ok_or("no decoder is free")
    }

    async fn download(&self, url: &Url, wanted: Wanted) -> Result<Download, String> {
        let received = self.host.timeout(STEP_TIMEOUT, self.receive(url, wanted)).await;
        let (response, declared, mut bytes) = received.map_err(|_| "the download timed out")??;
        let RemoteFile { url, content_type, content_encoding, pieces, .. } = response;
        drop(pieces);
        if let Some(compression) = Compression::of(&content_encoding) {
            bytes = self.decode(move || compression.decompress(&bytes, declared)).await?;
        }
        match declared.corrected(&bytes) {
            Declared::Text => {
                bytes.truncate(TEXT_BYTES_MAX);
                Ok(Download::Text { url, content_type, bytes })
            }
            Declared::Image if bytes.len() <= IMAGE_BYTES_MAX => Ok(Download::Image(bytes)),
            Declared::Image => Err(format!("the image is larger than {IMAGE_BYTES_MAX} bytes")),
            Declared::Other => Err("the response is neither a page nor an image".to_owned()),
        }
    }

    /// Returns a response and its body as it was sent. It stops reading once the body exceeds its limit.
    #[cluster::boxed]
    async fn receive(&self, url: &Url, wanted: Wanted) -> Result<(RemoteFile, Declared, Vec<u8>), String> {
        let headers = vec![("accept", wanted.accept()), ("accept-encoding", "gzip, deflate")];
        let mut response =
            self.client.download(url.as_str(), headers).await.map_err(|error| error.to_string())?;
        if response.status != 200 {
            return Err(format!("the response has status {}", response.status));
        }
        let declared =
            if wanted == Wanted::Oembed { Declared::Text } else { Declared::of(&response.content_type) };
        // Compression hides the signature of an image.
        let may_be_image =
            declared == Declared::Other && Compression::of(&response.content_encoding).is_some();
        let limited_as = if may_be_image { Declared::Image } else { declared };
        let mut bytes = Vec::new();
        while bytes.len() <= limited_as.bytes_max(&bytes)
            && let Some(piece) = response.pieces.next().await
        {
            bytes.extend_from_slice(&piece.map_err(|error| error.to_string())?);
        }
        Ok((response, declared, bytes))
    }
}
