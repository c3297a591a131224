//! Scales an image down. The image is untrusted, so its size is checked before its pixels are decoded.

mod file;
mod jpeg;

pub(crate) use self::file::{Failure, SIDES, is_likely, of_file};
use self::jpeg::jpeg_coefficient_bytes;
use image::{
    DynamicImage, ImageDecoder, ImageError, ImageFormat, ImageReader, Limits,
    codecs::{jpeg::JpegEncoder, png::PngEncoder},
    metadata::Orientation,
};
use std::io::Cursor;

/// Pixels of a side, and bytes of the decoded image: 66 million pixels without transparency.
const SIDE_MAX: u32 = 32_768;
const DECODED_BYTES_MAX: u64 = 200_000_000;

/// Memory for metadata such as color profiles, and for the decoder's rows.
const OVERHEAD_BYTES: u64 = 16 << 20;

const JPEG_QUALITY: u8 = 82;

pub(crate) struct Thumbnail {
    pub bytes: Vec<u8>,
    pub media_type: &'static str,
}

pub(crate) enum Refusal {
    TooLarge,
    Unreadable,
}

impl From<ImageError> for Refusal {
    fn from(error: ImageError) -> Self {
        if matches!(error, ImageError::Limits(_)) { Self::TooLarge } else { Self::Unreadable }
    }
}

fn reader(source: &[u8], memory: u64) -> Result<ImageReader<Cursor<&[u8]>>, Refusal> {
    let mut limits = Limits::default();
    (limits.max_image_width, limits.max_image_height) = (Some(SIDE_MAX), Some(SIDE_MAX));
    limits.max_alloc = Some(memory);
    let mut reader = ImageReader::new(Cursor::new(source)).with_guessed_format().map_err(ImageError::from)?;
    reader.limits(limits);
    Ok(reader)
}

/// The memory that [`render`] needs besides `source`, from the image's headers. Call it on a blocking thread.
fn estimate(source: &[u8], side: u32) -> Result<u64, Refusal> {
    let reader = reader(source, OVERHEAD_BYTES)?;
    let format = reader.format();
    let decoder = reader.into_decoder()?;
    let ((width, height), decoded) = (decoder.dimensions(), decoder.total_bytes());
    if decoded > DECODED_BYTES_MAX {
        return Err(Refusal::TooLarge);
    }
    let working = if format == Some(ImageFormat::Jpeg) {
        // The worst case is four components of 16 bits. The decoder also copies its input.
        let per_16_pixels = jpeg_coefficient_bytes(source).unwrap_or(4 * 2 * 16);
        (u64::from(width) * u64::from(height)).div_ceil(16) * per_16_pixels + source.len() as u64
    } else if format == Some(ImageFormat::Png) {
        0
    } else {
        // GIF and WebP decode into a frame of their own first.
        2 * decoded
    };
    // The result has up to 8 bytes per pixel, and is copied once.
    Ok(decoded + working + 16 * u64::from(side).pow(2) + OVERHEAD_BYTES)
}

/// An upright copy that fits into a square of `side` pixels: a PNG if the image has transparency, or else a JPEG.
/// `memory` is its [`estimate`]. This takes long, so call it on a blocking thread.
fn render(source: &[u8], side: u32, memory: u64) -> Result<Thumbnail, Refusal> {
    let mut decoder = reader(source, memory)?.into_decoder()?;
    // The limits above do not cover the buffer for the result.
    if decoder.total_bytes() > DECODED_BYTES_MAX {
        return Err(Refusal::TooLarge);
    }
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    let mut image = DynamicImage::from_decoder(decoder)?;
    if image.width().max(image.height()) > side {
        image = image.thumbnail(side, side);
    }
    image.apply_orientation(orientation);
    let mut bytes = Vec::new();
    if image.color().has_alpha() {
        image.into_rgba8().write_with_encoder(PngEncoder::new(&mut bytes))?;
        return Ok(Thumbnail { bytes, media_type: "image/png" });
    }
    JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY).encode_image(&image.into_rgb8())?;
    Ok(Thumbnail { bytes, media_type: "image/jpeg" })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(marker: u8, sampling: &[u8], in_scan: u8) -> Vec<u8> {
        let count = sampling.len() as u8;
        let mut bytes = vec![0xFF, 0xD8, 0xFF, marker, 0, 8 + 3 * count, 8, 1, 0, 1, 0, count];
        bytes.extend(sampling.iter().flat_map(|factors| [1, *factors, 0]));
        bytes.extend([0xFF, 0xDA, 0, 3, in_scan]);
        bytes
    }

    #[test]
    fn coefficients_count_unless_one_scan_has_the_whole_image() {
        for (source, expected) in [
            (headers(0xC0, &[0x22, 0x11, 0x11], 3), Some(0)),
            (headers(0xC0, &[0x11; 3], 1), Some(96)),
            (headers(0xC2, &[0x22, 0x11, 0x11], 3), Some(48)),
            (headers(0xC2, &[0x11; 4], 4), Some(128)),
            (headers(0xC2, &[0], 1), None),
            (headers(0xC9, &[0x11], 1), None),
        ] {
            assert_eq!(jpeg_coefficient_bytes(&source), expected, "{source:?}");
        }
    }

    #[test]
    fn damaged_headers_give_a_bounded_result() {
        for seed in 0..10_000_u32 {
            let random = *blake3::hash(&seed.to_le_bytes()).as_bytes();
            let mut source = headers(0xC2, &[0x11; 4], 4);
            for change in random[..6].chunks(2) {
                let at = usize::from(change[0]) % source.len();
                source[at] = change[1];
            }
            source.truncate(usize::from(random[6]));
            assert!(jpeg_coefficient_bytes(&source).is_none_or(|bytes| bytes <= 32 * 8), "{seed}");
        }
    }
}
