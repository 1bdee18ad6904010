//! Profile photos. Each is stored as square PNG images in several sizes, without the upload's metadata. Clients show
//! them without a token, so their URLs contain a hash that only the workspace's members learn.

use super::blobs::BlobError;
use super::upload::{FileUpload, FileUploadError, UploadMetadata};
use super::{BlobNames, FILES_FOLDER, FileStore, heif};
use crate::decoding::{self, PATIENCE, Use};
use crate::pipeline::Pipeline;
use actors_context::Context;
use actors_model::login::Login;
use actors_slack::failure::Failure;
use actors_slack::json::PHOTO_SIDES;
use image::metadata::Orientation;
use image::{DynamicImage, ImageError, ImageFormat};
use proto::code;
use proto::id::{FileId, UserId, WorkspaceId};
use proto::v1::{Upload, UserRow};
use sha2::{Digest, Sha256};
use std::io::Cursor;
use subtle::ConstantTimeEq;

/// The scope required to upload a photo.
pub(super) const SCOPE: &str = "users.profile:write";
/// The start of a photo's path below `files-pub/`.
pub const PATH_PREFIX: &str = "photos/";
/// Maximum size of an uploaded photo, in bytes.
const UPLOAD_BYTES_MAX: u64 = 20 * 1024 * 1024;
/// Length of a photo's hash, in bytes.
const HASH_BYTES: usize = 16;

/// The square to cut from an image, in pixels. The default is the largest square in the middle.
#[derive(Debug, Clone, Copy, Default)]
pub struct Crop {
    /// The left edge.
    pub x: Option<u32>,
    /// The top edge.
    pub y: Option<u32>,
    /// The side length.
    pub side: Option<u32>,
}

/// Turns one of the user's uploads into a photo, and returns its path below `files-pub/`. The same image and crop give
/// the same path. Errors: `bad_image`, `too_large`.
#[cluster::boxed]
pub async fn add(context: &Context, login: &Login, upload: &FileId, crop: Crop) -> Result<String, Failure> {
    from_upload(context, (&login.workspace, &login.user), upload, crop).await
}

/// Like [`add`], for an image from an archive.
#[cluster::boxed]
pub async fn import(
    context: &Context,
    workspace: &WorkspaceId,
    user: &UserId,
    image: Vec<u8>,
) -> Result<String, Failure> {
    let upload = FileUpload::for_owner(context, workspace, user, UploadMetadata::default()).await;
    let mut upload = upload.map_err(FileUploadError::failure)?;
    upload.write(image.into()).await.map_err(FileUploadError::failure)?;
    let (id, _) = upload.finish().await.map_err(FileUploadError::failure)?;
    Box::pin(from_upload(context, (workspace, user), &id, Crop::default())).await
}

async fn from_upload(
    context: &Context,
    (workspace, user): (&WorkspaceId, &UserId),
    upload: &FileId,
    crop: Crop,
) -> Result<String, Failure> {
    let store = context.files.store().ok_or_else(|| FileUploadError::Off.failure())?;
    let bad_image = || Failure::named(code::BAD_IMAGE);
    let names = BlobNames::new(workspace, upload);
    let arrived = store.read_record(&names.arrival_record()).await?;
    if upload.owner().as_ref() != Some(user) {
        return Err(bad_image());
    }
    let Upload { bytes: blob, .. } = arrived.ok_or_else(bad_image)?;

    let reading = store.blobs.read(&blob, None).await?.ok_or_else(bad_image)?;
    if reading.size > UPLOAD_BYTES_MAX {
        return Err(Failure::named(code::TOO_LARGE));
    }
    super::scan::check_photo(context, store, &blob).await?;

    let images = {
        let _worker = Pipeline::of(store).thumbnails.worker().await;
        let bytes = decoding::read(&context.host, reading, PATIENCE).await?.map_err(decoding::refusal)?;
        let (bytes, orientation) = heif::decodable(context, bytes).await.map_err(|why| {
            tracing::info!(%why, "cannot convert a profile photo; refusing it");
            bad_image()
        })?;
        let work = move |bytes: Vec<u8>| render(&bytes, orientation, crop);
        decoding::run(&context.host, (bytes, Use::Copy), PATIENCE, work).await.map_err(decoding::refusal)?
    };
    let images = images.ok_or_else(bad_image)??;

    let digest = Sha256::new().chain_update(format!("{workspace}/{user}"));
    let digest = images.iter().fold(digest, |digest, (_, image)| digest.chain_update(image));
    let hash = hex::encode(&digest.finalize()[..HASH_BYTES]);
    for (side, image) in images {
        store.blobs.keep(&format!("{}/{side}", folder(workspace, user, &hash)), image.into()).await?;
    }
    // The sweep removes the upload itself, so a retry still finds it.
    Ok(format!("{PATH_PREFIX}{workspace}/{user}/{hash}"))
}

/// Removes the images of one of the user's photos.
pub async fn remove(context: &Context, login: &Login, hash: &str) -> Result<(), BlobError> {
    match context.files.store() {
        Some(store) => store.blobs.remove(&folder(&login.workspace, &login.user, hash)).await,
        None => Ok(()),
    }
}

/// Returns the hash of a user's current photo.
pub fn hash(user: &UserRow) -> Option<&str> {
    Some(user.profile.as_ref()?.photo_url.rsplit_once('/')?.1)
}

/// Returns the blob name and size of the image at a path below [`PATH_PREFIX`], if it is of a user's current photo.
pub(super) async fn find(
    context: &Context,
    store: &FileStore,
    path: &str,
) -> Result<Option<(String, u64)>, Failure> {
    let parts: Vec<&str> = path.split('/').collect();
    let [workspace, user, given, name] = parts[..] else { return Ok(None) };
    let side = PHOTO_SIDES.into_iter().find(|side| name == format!("{side}.png"));
    let (Ok(workspace), Ok(user), Some(side)) = (WorkspaceId::parse(workspace), UserId::parse(user), side)
    else {
        return Ok(None);
    };
    let row = context.store.user(&workspace, &user).await?.unwrap_or_default();
    if !hash(&row).is_some_and(|hash| hash.as_bytes().ct_eq(given.as_bytes()).into()) {
        return Ok(None);
    }
    let blob = format!("{}/{side}", folder(&workspace, &user, given));
    Ok(store.blobs.read(&blob, None).await?.map(|reading| (blob, reading.size)))
}

pub(super) fn folder(workspace: &WorkspaceId, user: &UserId, hash: &str) -> String {
    format!("{FILES_FOLDER}/{workspace}-{user}-{hash}")
}

/// Returns the encoded image for each side length. A small image is not enlarged.
fn render(
    bytes: &[u8],
    orientation: Option<Orientation>,
    crop: Crop,
) -> Result<Vec<(u32, Vec<u8>)>, Failure> {
    let image = decode_turned(bytes, orientation)?;
    let (width, height) = (image.width(), image.height());
    let available = width.saturating_sub(crop.x.unwrap_or(0)).min(height.saturating_sub(crop.y.unwrap_or(0)));
    let side = crop.side.unwrap_or(available).min(available);
    if side == 0 {
        return Err(Failure::argument("crop_w", "the square must lie within the image"));
    }

    let (x, y) = (crop.x.unwrap_or((width - side) / 2), crop.y.unwrap_or((height - side) / 2));
    let mut square = image.crop_imm(x, y, side, side);
    drop(image);
    let mut images = Vec::with_capacity(PHOTO_SIDES.len());
    for size in PHOTO_SIDES.into_iter().rev() {
        if size < square.width() {
            square = square.thumbnail_exact(size, size);
        }
        let mut encoded = Cursor::new(Vec::new());
        square.to_rgba8().write_to(&mut encoded, ImageFormat::Png).map_err(image_failure)?;
        images.push((size, encoded.into_inner()));
    }
    Ok(images)
}

/// Decodes an image within the limits of thumbnails, and turns it upright.
pub(super) fn decode(bytes: &[u8]) -> Result<DynamicImage, Failure> {
    decode_turned(bytes, None)
}

/// Like [`decode`]. An orientation replaces the one in the image's metadata.
fn decode_turned(bytes: &[u8], orientation: Option<Orientation>) -> Result<DynamicImage, Failure> {
    let (mut image, stated) = decoding::decode(bytes).map_err(image_failure)?;
    image.apply_orientation(orientation.unwrap_or(stated));
    Ok(image)
}

fn image_failure(error: ImageError) -> Failure {
    Failure::named(if matches!(error, ImageError::Limits(_)) { code::TOO_LARGE } else { code::BAD_IMAGE })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_photo_is_a_square_that_is_never_enlarged() {
        let mut png = Cursor::new(Vec::new());
        DynamicImage::new_rgb8(200, 100).write_to(&mut png, ImageFormat::Png).unwrap();
        let sides = |crop| {
            let images = render(png.get_ref(), None, crop).map_err(|failure| failure.code.into_owned())?;
            let images = images.iter().map(|(_, image)| image::load_from_memory(image).unwrap());
            Ok::<Vec<u32>, String>(images.map(|image| image.width().max(image.height())).collect())
        };
        assert_eq!(sides(Crop::default()), Ok(vec![100, 100, 100, 72, 48, 32, 24]));
        assert_eq!(
            sides(Crop { x: Some(160), y: None, side: Some(50) }),
            Ok(vec![40, 40, 40, 40, 40, 32, 24])
        );
        assert_eq!(sides(Crop { x: Some(200), ..Crop::default() }), Err("invalid_arguments".to_owned()));
        assert_eq!(render(b"no image", None, Crop::default()), Err(Failure::named("bad_image")));
    }
}
