//! The uploaded images of custom emoji. Clients show them without a token, so their URLs contain a random id that only
//! the workspace's members learn.

use super::decoding::{self, PATIENCE, Use};
use super::pipeline::Pipeline;
use super::upload::FileUploadError;
use super::{FILES_FOLDER, FileStore, photos, scan};
use actors_access::auth;
use actors_context::Context;
use actors_slack::failure::Failure;
use base64::prelude::{BASE64_STANDARD, Engine};
use image::ImageFormat;
use proto::code;
use proto::id::WorkspaceId;
use std::io::Cursor;

/// The start of an image's path below `files-pub/`.
pub(super) const PATH_PREFIX: &str = "emoji/";
/// Maximum size of an uploaded image, in bytes. In base64, it fits a request.
pub const BYTES_MAX: usize = 512 * 1024;
/// The side of the square into which a PNG or JPEG image is scaled down, in pixels.
const SIDE: u32 = 128;
/// Maximum side of a GIF, in pixels. It is stored unchanged, to keep its animation.
const GIF_SIDE_MAX: u32 = 1024;
/// How long a cache may keep an image. The content at a URL never changes.
pub(super) const CACHE_SECONDS: u64 = 3600;
/// Length of an image's id, in bytes.
const ID_BYTES: usize = 16;

/// Encodes an image for [`add`].
pub fn encode(image: &[u8]) -> String {
    BASE64_STANDARD.encode(image)
}

/// Stores an image that is given in base64 or as a `data:` URL, and returns its path below `files-pub/`. Errors:
/// `bad_image`, `too_large`.
#[cluster::boxed]
pub async fn add(context: &Context, workspace: &WorkspaceId, encoded: &str) -> Result<String, Failure> {
    let store = context.files.store().ok_or_else(|| FileUploadError::Off.failure())?;
    let encoded = encoded.split_once(";base64,").map_or(encoded, |(_, data)| data);
    let bytes = BASE64_STANDARD.decode(encoded).map_err(|_| Failure::named(code::BAD_IMAGE))?;
    if bytes.len() > BYTES_MAX {
        return Err(Failure::named(code::TOO_LARGE));
    }
    let rendered = {
        let _worker = Pipeline::of(store).thumbnails.worker().await;
        decoding::run(&context.host, (bytes, Use::Copy), PATIENCE, render).await.map_err(decoding::refusal)?
    };
    let (bytes, format) = rendered.ok_or_else(|| Failure::named(code::BAD_IMAGE))??;
    let id = auth::secret::<ID_BYTES>(context);
    let folder = folder(workspace, &id);
    let blob = format!("{folder}/{format}");
    store.blobs.keep(&blob, bytes.into()).await?;
    if let Err(failure) = scan::check_photo(context, store, &blob).await {
        store.blobs.remove(&folder).await?;
        return Err(failure);
    }
    Ok(format!("{PATH_PREFIX}{workspace}/{id}.{format}"))
}

/// Removes the image at an emoji's URL, if it was uploaded to this workspace. A failure is only logged.
pub async fn remove(context: &Context, workspace: &WorkspaceId, url: &str) {
    if let Some((store, (id, _))) = context.files.store().zip(parse(workspace, url))
        && let Err(error) = store.blobs.remove(&folder(workspace, id)).await
    {
        tracing::warn!(%error, %workspace, "cannot remove an emoji's image; it stays in the file storage");
    }
}

/// Returns the name of the blob at an emoji's URL, if the image was uploaded to this workspace.
pub fn blob(workspace: &WorkspaceId, url: &str) -> Option<String> {
    parse(workspace, url).map(|(id, format)| format!("{}/{format}", folder(workspace, id)))
}

/// Returns the blob name, size and format of the image at a path below `files-pub/`.
pub(super) async fn find<'a>(
    store: &FileStore,
    path: &'a str,
) -> Result<Option<(String, u64, &'a str)>, Failure> {
    let Some(Ok(workspace)) = path.split('/').nth(1).map(WorkspaceId::parse) else { return Ok(None) };
    let Some((id, format)) = parse(&workspace, path) else { return Ok(None) };
    let blob = format!("{}/{format}", folder(&workspace, id));
    Ok(store.blobs.read(&blob, None).await?.map(|reading| (blob, reading.size, format)))
}

/// Returns the id and the format in the URL of one of the workspace's images.
fn parse<'a>(workspace: &WorkspaceId, url: &'a str) -> Option<(&'a str, &'a str)> {
    let (id, format) = url.split_once(&format!("{PATH_PREFIX}{workspace}/"))?.1.split_once('.')?;
    let is_id = id.len() == 2 * ID_BYTES && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_id && ["png", "gif"].contains(&format)).then_some((id, format))
}

fn folder(workspace: &WorkspaceId, id: &str) -> String {
    format!("{FILES_FOLDER}/{workspace}-emoji-{id}")
}

/// Returns the bytes to store, and their format.
fn render(bytes: Vec<u8>) -> Result<(Vec<u8>, &'static str), Failure> {
    let picture = photos::decode(&bytes)?;
    let side = picture.width().max(picture.height());
    if image::guess_format(&bytes).is_ok_and(|format| format == ImageFormat::Gif) {
        return if side > GIF_SIDE_MAX { Err(Failure::named(code::TOO_LARGE)) } else { Ok((bytes, "gif")) };
    }
    let picture = if side > SIDE { picture.thumbnail(SIDE, SIDE) } else { picture };
    let mut encoded = Cursor::new(Vec::new());
    picture
        .to_rgba8()
        .write_to(&mut encoded, ImageFormat::Png)
        .map_err(|_| Failure::named(code::BAD_IMAGE))?;
    Ok((encoded.into_inner(), "png"))
}
