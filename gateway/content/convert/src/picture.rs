//! Decodes a picture and scales it down. The picture is untrusted, so its size is checked before its pixels are decoded.

use crate::Refusal;
use image::{
    DynamicImage, ImageDecoder, ImageError, ImageFormat, ImageReader, Limits, RgbImage, RgbaImage,
    codecs::{jpeg::JpegEncoder, png::PngEncoder},
    error::{UnsupportedError, UnsupportedErrorKind},
    metadata::Orientation,
};
use moxcms::{ColorProfile, DataColorSpace, Layout, TransformOptions};
use std::io::{BufRead, BufReader, Read, Seek};

/// Pixels of a side, and bytes of the decoded image: 66 million pixels without transparency.
const SIDE_MAX: u32 = 32_768;
pub(crate) const DECODED_BYTES_MAX: u64 = 200_000_000;

/// Some decoders fill a frame of their own first, and need memory for metadata.
const DECODER_BYTES_MAX: u64 = 2 * DECODED_BYTES_MAX + (16 << 20);

const JPEG_QUALITY: u8 = 82;

/// Whether the orientation in a picture's metadata is still to be applied.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rotation {
    FromMetadata,
    Applied,
}

fn refusal(error: ImageError) -> Refusal {
    let is_unknown_format = |lack: &UnsupportedError| matches!(lack.kind(), UnsupportedErrorKind::Format(_));
    if matches!(error, ImageError::Limits(_)) {
        Refusal::TooLarge
    } else if matches!(&error, ImageError::Unsupported(lack) if !is_unknown_format(lack)) {
        Refusal::Unsupported
    } else {
        Refusal::Damaged
    }
}

/// An upright sRGB copy that fits into a square of `side` pixels. A smaller picture keeps its size.
pub(crate) fn decode(
    source: impl Read + Seek,
    side: u32,
    rotation: Rotation,
) -> Result<DynamicImage, Refusal> {
    let mut limits = Limits::default();
    (limits.max_image_width, limits.max_image_height) = (Some(SIDE_MAX), Some(SIDE_MAX));
    limits.max_alloc = Some(DECODER_BYTES_MAX);
    let mut source = BufReader::new(source);
    let head = source.fill_buf().map_err(Refusal::failed)?;
    // The library reads BigTIFF, but does not recognize it.
    let mut reader = match head.starts_with(b"II+\0") || head.starts_with(b"MM\0+") {
        true => ImageReader::with_format(source, ImageFormat::Tiff),
        false => ImageReader::new(source).with_guessed_format().map_err(Refusal::failed)?,
    };
    reader.limits(limits);
    let mut decoder = reader.into_decoder().map_err(refusal)?;
    // The limits above do not cover the buffer for the result.
    if decoder.total_bytes() > DECODED_BYTES_MAX {
        return Err(Refusal::TooLarge);
    }
    let orientation = decoder.orientation().unwrap_or(Orientation::NoTransforms);
    let profile = decoder.icc_profile().ok().flatten();
    let mut image = DynamicImage::from_decoder(decoder).map_err(refusal)?;
    if image.width().max(image.height()) > side {
        image = image.thumbnail(side, side);
    }
    if rotation == Rotation::FromMetadata {
        image.apply_orientation(orientation);
    }
    Ok(profile.and_then(|profile| to_srgb(&image, &profile)).unwrap_or(image))
}

/// `None` if the profile is damaged or does not describe the pixels. The decoders have already converted CMYK to RGB.
fn to_srgb(image: &DynamicImage, profile: &[u8]) -> Option<DynamicImage> {
    let profile = ColorProfile::new_from_slice(profile).ok()?;
    let (layout, source) = if profile.color_space == DataColorSpace::Rgb {
        (Layout::Rgb, image.to_rgb8().into_raw())
    } else if profile.color_space == DataColorSpace::Gray && !image.color().has_color() {
        (Layout::Gray, image.to_luma8().into_raw())
    } else {
        return None;
    };
    let transform = profile
        .create_transform_8bit(layout, &ColorProfile::new_srgb(), Layout::Rgb, TransformOptions::default())
        .ok()?;
    let mut colors = RgbImage::new(image.width(), image.height());
    transform.transform(&source, &mut colors).ok()?;
    if !image.color().has_alpha() {
        return Some(colors.into());
    }
    let mut result: RgbaImage = image.to_rgba8();
    for (pixel, color) in result.pixels_mut().zip(colors.pixels()) {
        pixel.0[..3].copy_from_slice(&color.0);
    }
    Some(result.into())
}

/// A PNG if the picture has transparency, or else a JPEG.
pub(crate) fn encode(image: DynamicImage) -> Result<Vec<u8>, Refusal> {
    let mut bytes = Vec::new();
    if image.color().has_alpha() {
        image.into_rgba8().write_with_encoder(PngEncoder::new(&mut bytes)).map_err(refusal)?;
    } else {
        JpegEncoder::new_with_quality(&mut bytes, JPEG_QUALITY)
            .encode_image(&image.into_rgb8())
            .map_err(refusal)?;
    }
    Ok(bytes)
}
