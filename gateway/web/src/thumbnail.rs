//! Scales an image down. The image is untrusted, so its size is checked before its pixels are decoded.

use image::{
    DynamicImage, ImageDecoder, ImageError, ImageReader, Limits,
    codecs::{jpeg::JpegEncoder, png::PngEncoder},
    metadata::Orientation,
};
use std::io::Cursor;

/// Pixels of a side, and bytes of the decoded image: 66 million pixels without transparency.
const SIDE_MAX: u32 = 32_768;
const DECODED_BYTES_MAX: u64 = 200_000_000;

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

/// An upright copy that fits into a square of `side` pixels: a PNG if the image has transparency, or else a JPEG.
/// This takes long, so call it on a blocking thread.
pub(crate) fn render(source: &[u8], side: u32) -> Result<Thumbnail, Refusal> {
    let mut limits = Limits::default();
    (limits.max_image_width, limits.max_image_height) = (Some(SIDE_MAX), Some(SIDE_MAX));
    limits.max_alloc = Some(DECODED_BYTES_MAX);
    let mut reader = ImageReader::new(Cursor::new(source)).with_guessed_format().map_err(ImageError::from)?;
    reader.limits(limits);
    let mut decoder = reader.into_decoder()?;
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
