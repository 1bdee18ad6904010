//! Decodes untrusted images, after it has taken a lease on the memory that their headers ask for.

use crate::blobs::{BlobError, BlobReader};
use actors_slack::failure::Failure;
use actors_slack::json::file::LARGE_SIDE;
use cluster::host::Host;
use cluster::memory::{Lease, Need, NoRoom, Patience};
use image::metadata::Orientation;
use image::{DynamicImage, ImageDecoder, ImageFormat, ImageReader, ImageResult, Limits};
use proto::code;
use std::io::Cursor;
use std::time::Duration;

/// Maximum side length in pixels, and maximum memory for the decoded image in bytes. The memory holds a photo of
/// 50 megapixels.
const SIDE_MAX: u32 = 20_000;
const MEMORY_MAX: u64 = 160 * 1024 * 1024;
/// The memory of the tables, rows and encoded results of any image.
const FIXED_BYTES: u64 = 8 * 1024 * 1024;
/// How long an image that a person waits for may wait for memory.
pub(crate) const PATIENCE: Patience = Patience::up_to(Duration::from_secs(5));

/// What is done with the decoded pixels.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Use {
    /// They are reduced until the shorter side is [`LARGE_SIDE`], and only then turned or cropped.
    ReduceFirst,
    /// They are turned or cropped at their full size.
    Copy,
}

/// Reads an image's file, if there is room for it. Afterwards it counts as resident memory.
pub(crate) async fn read(
    host: &Host,
    content: BlobReader,
    patience: Patience,
) -> Result<Result<Vec<u8>, NoRoom>, BlobError> {
    // A growing vector holds its old and its new buffer.
    match Lease::take(host, Need::exactly(3 * content.size), patience).await {
        Ok(_lease) => content.read_to_end().await.map(Ok),
        Err(no_room) => Ok(Err(no_room)),
    }
}

/// Runs work that decodes these bytes, once there is room. Returns `None` if it panics.
pub(crate) async fn run<T: Send + 'static>(
    host: &Host,
    (bytes, usage): (Vec<u8>, Use),
    patience: Patience,
    work: impl FnOnce(Vec<u8>) -> T + Send + 'static,
) -> Result<Option<T>, NoRoom> {
    // The JPEG decoder copies the file even to read its header.
    let lease = Lease::take(host, Need::exactly(2 * bytes.len() as u64), patience).await?;
    let measured = host.blocking(move || holding(lease, || (peak_bytes(&bytes, usage), bytes))).await;
    let Some((peak, bytes)) = measured else { return Ok(None) };

    let lease = Lease::take(host, Need::exactly(peak), patience).await?;
    Ok(host.blocking(move || holding(lease, || work(bytes))).await)
}

/// Keeps a lease until blocking work returns, which may be after its caller was cancelled.
fn holding<T>(_lease: Lease, work: impl FnOnce() -> T) -> T {
    work()
}

/// Refuses a call whose image the node has no memory for.
pub(crate) fn refusal(no_room: NoRoom) -> Failure {
    tracing::warn!(%no_room, "refused an image");
    Failure::named(code::TOO_LARGE)
}

fn format_of(bytes: &[u8]) -> ImageFormat {
    // The library reads BigTIFF, but does not recognise it.
    image::guess_format(bytes).unwrap_or(ImageFormat::Tiff)
}

/// Reads the header, and fails if the image exceeds the limits.
fn open(bytes: &[u8]) -> ImageResult<impl ImageDecoder> {
    let format = format_of(bytes);
    let mut reader = ImageReader::with_format(Cursor::new(bytes), format);
    let mut limits = Limits::default();
    limits.max_image_width = Some(SIDE_MAX);
    limits.max_image_height = Some(SIDE_MAX);
    limits.max_alloc = Some(MEMORY_MAX);
    reader.limits(limits.clone());

    let mut decoder = reader.into_decoder()?;
    limits.reserve(decoder.total_bytes())?;
    // The TIFF decoder keeps the limits that it has, because it needs a second copy of the pixels.
    if format != ImageFormat::Tiff {
        decoder.set_limits(limits)?;
    }
    Ok(decoder)
}

/// Decodes an image within the limits. Also returns the EXIF orientation in which it is meant to be shown.
pub(crate) fn decode(bytes: &[u8]) -> ImageResult<(DynamicImage, Orientation)> {
    let mut decoder = open(bytes)?;
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    Ok((DynamicImage::from_decoder(decoder)?, orientation))
}

/// Estimates the most memory that decoding and using an image takes at once. One that is refused takes none.
fn peak_bytes(bytes: &[u8], usage: Use) -> u64 {
    let Ok(decoder) = open(bytes) else { return 0 };
    let pixels = decoder.total_bytes();
    let (width, height) = decoder.dimensions();

    let copies = match format_of(bytes) {
        ImageFormat::Png | ImageFormat::Bmp => 1,
        ImageFormat::Jpeg if has_one_scan(bytes) => 1,
        ImageFormat::Gif => 2,
        // These decoders keep the whole image in a form of their own, such as coefficients of 16 bits.
        _ => 3,
    };
    let shorter = u64::from(width.min(height).max(LARGE_SIDE));
    let in_use = match usage {
        Use::ReduceFirst => pixels + 2 * pixels * u64::from(LARGE_SIDE).pow(2) / shorter.pow(2),
        Use::Copy => 2 * pixels,
    };
    in_use.max(copies * pixels + 2 * bytes.len() as u64) + FIXED_BYTES
}

/// Returns whether a JPEG is sequential, and its first scan has all components (ITU-T T.81, B.2).
fn has_one_scan(jpeg: &[u8]) -> bool {
    const SEQUENTIAL_FRAMES: [u8; 2] = [0xc0, 0xc1];
    const START_OF_SCAN: u8 = 0xda;

    let mut rest = jpeg.get(2..).unwrap_or_default();
    let mut components = None;
    while let [0xff, marker, high, low, payload @ ..] = rest {
        if *marker == START_OF_SCAN {
            return components.is_some() && components == payload.first();
        }
        if SEQUENTIAL_FRAMES.contains(marker) {
            components = payload.get(5);
        }
        rest = rest.get(2 + usize::from(u16::from_be_bytes([*high, *low]))..).unwrap_or_default();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_estimate_follows_the_pixels_and_the_kind_of_jpeg() {
        let mut jpeg = Cursor::new(Vec::new());
        DynamicImage::new_rgb8(4096, 2048).write_to(&mut jpeg, ImageFormat::Jpeg).unwrap();
        let mut jpeg = jpeg.into_inner();
        let copies = |bytes: &[u8], usage| (peak_bytes(bytes, usage) - FIXED_BYTES) * 2 / (4096 * 2048 * 3);
        assert_eq!([Use::ReduceFirst, Use::Copy].map(|usage| copies(&jpeg, usage)), [3, 4], "in halves");

        let frame = jpeg.windows(2).position(|marker| marker == [0xff, 0xc0]).unwrap();
        jpeg[frame + 1] = 0xc2;
        assert_eq!(copies(&jpeg, Use::ReduceFirst), 6, "a progressive image");
        assert_eq!(peak_bytes(b"no image", Use::Copy), 0);
    }
}
