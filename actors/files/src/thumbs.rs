//! Generates thumbnails. An uploaded image can be a decompression bomb, so only a few are decoded at a time. One that
//! exceeds the limits, or for which the node has no memory, is stored normally, without thumbnails.

use super::blobs::BlobError;
use super::decoding::{self, Use, decode};
use super::pool::Worker;
use super::text::ExtractError;
use super::{BlobNames, FileStore, heif};
use crate::pipeline::Pipeline;
use crate::pipeline::record::JobRecord;
use actors_context::Context;
use actors_slack::failure::Failure;
use actors_slack::file_type;
use actors_slack::json::file::{LARGE_SIDE, UNCROPPED_SIDES, fit};
use cluster::jobs::stored::Stopped;
use cluster::memory::{NoRoom, Patience};
use futures::FutureExt;
use image::metadata::Orientation;
use image::{DynamicImage, ImageFormat};
use proto::v1::File;
use std::io::Cursor;
use std::time::Duration;

/// Maximum size of an image that gets thumbnails, in bytes.
const IMAGE_BYTES_MAX: u64 = 50 * 1024 * 1024;
/// A larger image is first reduced until its shorter side has this length, so that it is neither copied nor read again.
const WORKING_SIDE: u32 = LARGE_SIDE;
/// How long an upload waits for a worker. After that, the thumbnails are generated in the background.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// How long an image waits for memory in the background. An upload does not wait for that.
const JOB_PATIENCE: Patience = Patience::in_background(Duration::from_secs(20));
const NO_PATIENCE: Patience = Patience::up_to(Duration::ZERO);
/// Side lengths of square thumbnails, in pixels. These are Slack's sizes.
const SQUARE_SIDES: [u32; 3] = [64, 80, 160];

/// An image's upright dimensions and thumbnails.
#[derive(Debug, PartialEq)]
struct Thumbnails {
    width: u32,
    height: u32,
    copies: Vec<(u32, Vec<u8>)>,
}

/// Returns whether a file is an image within the size limit.
pub fn is_image(file: &File) -> bool {
    file_type::is_image(&file.filetype) && file.size <= IMAGE_BYTES_MAX
}

/// Returns every side length that a thumbnail can have.
pub(super) fn sides() -> impl Iterator<Item = u32> {
    UNCROPPED_SIDES.into_iter().chain(SQUARE_SIDES).chain([LARGE_SIDE])
}

/// Generates and stores the thumbnails of a stored image, and records them in its metadata. Does nothing if no worker
/// becomes free soon, if memory is short, or if the image needs the converter, which can take seconds.
pub async fn add(
    context: &Context,
    store: &FileStore,
    names: &BlobNames,
    file: &mut File,
) -> Result<(), BlobError> {
    if !is_image(file) || heif::is_heif(&file.filetype) {
        return Ok(());
    }
    let Ok(worker) = context.host.timeout(WAIT_MAX, Pipeline::of(store).thumbnails.worker()).await else {
        return Ok(());
    };
    Box::pin(add_on((worker, NO_PATIENCE), context, store, names, file)).await
}

/// Like [`add`], for the file's job, which waits for a worker and for memory.
#[cluster::boxed]
pub(super) async fn add_for_job(
    job: &JobRecord<'_>,
    names: &BlobNames,
    file: &mut File,
) -> Result<(), Stopped<Failure>> {
    let worker = Pipeline::of(job.store).thumbnails.worker().await;
    let adding = add_on((worker, JOB_PATIENCE), job.context, job.store, names, file);
    Ok(job.run(adding.boxed()).await?.map_err(Failure::from)?)
}

/// Generates and stores the thumbnails on this worker. It waits at most `patience` for each lease on memory.
async fn add_on(
    (worker, patience): (Worker, Patience),
    context: &Context,
    store: &FileStore,
    names: &BlobNames,
    file: &mut File,
) -> Result<(), BlobError> {
    let Some(reading) = store.blobs.read(&names.content(file), None).await? else { return Ok(()) };
    let bytes = decoding::read(&context.host, reading, patience).await?;

    let filetype = file.filetype.clone();
    let generated = async {
        let no_room = |no_room: NoRoom| ExtractError::Unavailable(no_room.to_string());
        let (bytes, orientation) = heif::decodable(context, bytes.map_err(no_room)?).await?;
        // The worker stays taken until the decoder returns, even if the caller is cancelled.
        let work = move |bytes: Vec<u8>| {
            let _worker = worker;
            generate(&bytes, &filetype, orientation).map_err(|error| error.to_string())
        };
        let result = decoding::run(&context.host, (bytes, Use::ReduceFirst), patience, work).await;
        let result = result.map_err(no_room)?.unwrap_or_else(|| Err("the decoder panicked".into()));
        result.map_err(ExtractError::Unreadable)
    };
    let thumbnails = match generated.await {
        Ok(thumbnails) => thumbnails,
        Err(ExtractError::Unreadable(why)) => {
            tracing::info!(
                file = file.id,
                why,
                "failed to generate thumbnails; storing the image without them"
            );
            return Ok(());
        }
        // The file's job tries again.
        Err(ExtractError::Unavailable(_)) if patience == NO_PATIENCE => return Ok(()),
        Err(ExtractError::Unavailable(why)) => {
            tracing::warn!(file = file.id, why, "cannot convert an image; storing it without thumbnails");
            return Ok(());
        }
    };

    for (side, copy) in thumbnails.copies {
        store.blobs.keep(&names.thumb(side), copy.into()).await?;
        file.thumbs.push(side);
    }
    file.width = thumbnails.width;
    file.height = thumbnails.height;
    Ok(())
}

/// Makes the thumbnails for a file of this type. An orientation replaces the one in the image's metadata.
fn generate(
    bytes: &[u8],
    filetype: &str,
    orientation: Option<Orientation>,
) -> image::ImageResult<Thumbnails> {
    use Orientation::{Rotate90, Rotate90FlipH, Rotate270, Rotate270FlipH};
    let (mut image, stated) = decode(bytes)?;
    let orientation = orientation.unwrap_or(stated);

    let (width, height) = (image.width(), image.height());
    let shorter = width.min(height);
    if shorter > WORKING_SIDE {
        image = image.thumbnail_exact(width * WORKING_SIDE / shorter, height * WORKING_SIDE / shorter);
    }
    image.apply_orientation(orientation);
    let is_sideways = matches!(orientation, Rotate90 | Rotate270 | Rotate90FlipH | Rotate270FlipH);
    let (width, height) = if is_sideways { (height, width) } else { (width, height) };

    let format = match filetype {
        "png" => ImageFormat::Png,
        "gif" => ImageFormat::Gif,
        _ if image.has_alpha() => ImageFormat::Png,
        _ => ImageFormat::Jpeg,
    };
    let mut copies = Vec::new();
    let large = matches!(filetype, "heic" | "tiff").then_some(LARGE_SIDE);
    for side in UNCROPPED_SIDES.into_iter().chain(large) {
        let (width, height) = fit(width, height, side);
        copies.push((side, encode(&image.thumbnail_exact(width, height), format)?));
    }

    let side = image.width().min(image.height());
    let middle = image.crop_imm((image.width() - side) / 2, (image.height() - side) / 2, side, side);
    drop(image);
    for side in SQUARE_SIDES {
        copies.push((side, encode(&middle.thumbnail_exact(side, side), format)?));
    }
    Ok(Thumbnails { width, height, copies })
}

/// Encodes a thumbnail. For an animation, only the first frame is used.
fn encode(image: &DynamicImage, format: ImageFormat) -> image::ImageResult<Vec<u8>> {
    let mut bytes = Cursor::new(Vec::new());
    match format {
        ImageFormat::Jpeg => image.to_rgb8().write_to(&mut bytes, format)?,
        _ => image.to_rgba8().write_to(&mut bytes, format)?,
    }
    Ok(bytes.into_inner())
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_slack::json::file::fit;

    fn generate(bytes: &[u8], format: ImageFormat) -> image::ImageResult<Thumbnails> {
        super::generate(bytes, format.extensions_str()[0], None)
    }

    fn picture(width: u32, height: u32, format: ImageFormat) -> Vec<u8> {
        encode(&DynamicImage::new_rgb8(width, height), format).unwrap()
    }

    #[test]
    fn thumbnails_keep_the_image_format() {
        for format in [ImageFormat::Png, ImageFormat::Jpeg, ImageFormat::Gif] {
            let thumbnails = generate(&picture(900, 300, format), format).unwrap();
            assert_eq!((thumbnails.width, thumbnails.height), (900, 300));
            let size = |(side, copy): &(u32, Vec<u8>)| {
                let copy = image::load_from_memory_with_format(copy, format).unwrap();
                (*side, copy.width(), copy.height())
            };
            let sizes: Vec<_> = thumbnails.copies.iter().map(size).collect();
            assert_eq!(
                sizes,
                [(360, 360, 120), (480, 480, 160), (64, 64, 64), (80, 80, 80), (160, 160, 160)]
            );
        }
    }

    /// Returns a JPEG that is black with a white top left quarter, as stored, and has this EXIF orientation.
    fn photo(width: u32, height: u32, orientation: u8) -> Vec<u8> {
        let pixel = |x, y| image::Rgb([if x < width / 2 && y < height / 2 { 255u8 } else { 0 }; 3]);
        let jpeg = encode(&image::RgbImage::from_fn(width, height, pixel).into(), ImageFormat::Jpeg).unwrap();
        let exif = b"\xff\xe1\0\x22Exif\0\0MM\0\x2a\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0";
        [&jpeg[..2], &exif[..], &[orientation, 0, 0, 0, 0, 0, 0][..], &jpeg[2..]].concat()
    }

    #[test]
    fn thumbnails_are_upright_in_every_exif_orientation() {
        // The column and row of the white quarter, for the orientations 1 to 8.
        let quarters = [(0, 0), (1, 0), (1, 1), (0, 1), (0, 0), (1, 0), (1, 1), (0, 1)];
        for (orientation, (column, row)) in (1..).zip(quarters) {
            let thumbnails = generate(&photo(96, 64, orientation), ImageFormat::Jpeg).unwrap();
            let upright = if orientation < 5 { (96, 64) } else { (64, 96) };
            assert_eq!((thumbnails.width, thumbnails.height), upright, "{orientation}");
            for (side, copy) in thumbnails.copies {
                let copy = image::load_from_memory_with_format(&copy, ImageFormat::Jpeg).unwrap().to_luma8();
                let (x, y) = (copy.width() * (1 + 2 * column) / 4, copy.height() * (1 + 2 * row) / 4);
                assert!(copy.get_pixel(x, y).0[0] > 200, "orientation {orientation}, side {side}");
            }
        }
    }

    #[test]
    fn a_photo_of_24_megapixels_gets_thumbnails() {
        let thumbnails = generate(&photo(6000, 4000, 6), ImageFormat::Jpeg).unwrap();
        assert_eq!((thumbnails.width, thumbnails.height, thumbnails.copies.len()), (4000, 6000, 5));
        let copy = image::load_from_memory_with_format(&thumbnails.copies[0].1, ImageFormat::Jpeg).unwrap();
        assert_eq!((copy.width(), copy.height()), (240, 360));
    }

    #[test]
    fn a_bomb_is_not_decoded_and_damage_is_an_error() {
        // First 169 MB of pixels in a file under a hundredth that size, then a header that claims 4 billion pixels.
        let mut bomb = picture(6500, 6500, ImageFormat::Png);
        assert!(bomb.len() < 1_690_000, "{}", bomb.len());
        assert!(matches!(generate(&bomb, ImageFormat::Png), Err(image::ImageError::Limits(_))));
        bomb[16..24].copy_from_slice(&[0, 0, 0xff, 0xff, 0, 0, 0xff, 0xff]);
        assert!(generate(&bomb, ImageFormat::Png).is_err());
        let intact = picture(100, 100, ImageFormat::Jpeg);
        for end in [0, 1, 20] {
            assert!(generate(&intact[..end], ImageFormat::Jpeg).is_err(), "{end}");
        }
    }

    #[test]
    fn thumbnails_are_never_upscaled_or_empty() {
        assert_eq!((fit(100, 50, 360), fit(720, 360, 360)), ((100, 50), (360, 180)));
        assert_eq!((fit(20_000, 1, 360), fit(0, 0, 360)), ((360, 1), (0, 0)));
    }
}
