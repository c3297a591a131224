//! Turns HEIF photos, SVG drawings and videos into pictures that a built-in decoder reads.

use super::{INPUT, contains, open, read, tool};
use crate::{
    Program, Refusal,
    program::{Tool, Tools},
};
use std::fs::File;

/// The start of a HEIF file, which describes its pictures.
const HEIF_HEADER_BYTES: usize = 64 << 10;
const HEIF_ALPHA_TYPES: [&[u8]; 2] =
    [b"urn:mpeg:hevc:2015:auxid:1", b"urn:mpeg:mpegB:cicp:systems:auxiliary:alpha"];

/// What libheif says without a codec's plugin, and before 1.18 of the HDR photos of iOS 18.
const HEIF_LACKS: [&str; 4] = [
    "Unsupported feature",
    "No decoding plugin",
    "Too many auxiliary image references",
    "Metadata not correctly assigned",
];

/// Containers that hold their own data. Playlists and lists of other files are left out.
const VIDEO_DEMUXERS: &str = "mov,matroska,avi,asf,flv,mpeg,mpegts,mpegvideo,ogg";

/// The result is upright, although it may keep the original's orientation in its metadata.
pub(super) fn heif(tools: &Tools) -> Result<File, Refusal> {
    let convert = |extension: &str| {
        let arguments = ["-q", "95", INPUT, &format!("photo.{extension}")];
        let finished = tool::run(tools, Tool::HeifConvert, &arguments, tool::MESSAGES_BYTES_MAX)?;
        if finished.code != Some(0)
            && HEIF_LACKS.iter().any(|text| contains(&finished.errors, text.as_bytes()))
        {
            return Err(Refusal::OutdatedProgram(Program::Libheif));
        }
        finished.success()?;
        // The pictures are numbered if the file has several.
        open(&format!("photo.{extension}")).or_else(|_| open(&format!("photo-1.{extension}")))
    };
    let header = read(open(INPUT)?, HEIF_HEADER_BYTES)?;
    // JPEG is written many times faster than PNG, but has no transparency and only 8 bits.
    if !HEIF_ALPHA_TYPES.iter().any(|name| contains(&header, name)) {
        let photo = convert("jpg");
        if !matches!(photo, Err(Refusal::Damaged)) {
            return photo;
        }
    }
    convert("png")
}

/// The drawing comes from standard input, so it has no location against which links to files could resolve.
pub(super) fn svg(tools: &Tools, side: u32) -> Result<File, Refusal> {
    let side = side.to_string();
    tool::convert(
        tools,
        Tool::RsvgConvert,
        &["--keep-aspect-ratio", "-w", &side, "-h", &side, "-o", "drawing.png"],
    )?;
    open("drawing.png")
}

/// The frame after one second, since many videos fade in, or else the first frame.
pub(super) fn video(tools: &Tools, side: u32) -> Result<File, Refusal> {
    let scale = format!(
        "scale=iw*sar:ih,scale='min({side},iw)':'min({side},ih)':force_original_aspect_ratio=decrease"
    );
    let frame = |seek: &[&str]| {
        let reading = ["-nostdin", "-v", "error", "-y", "-threads", "1", "-filter_threads", "1"];
        let allowed = ["-protocol_whitelist", "file", "-format_whitelist", VIDEO_DEMUXERS];
        let selection = ["-i", INPUT, "-map", "0:V:0", "-frames:v", "1", "-vf", &scale];
        let writing = ["-threads", "1", "-pix_fmt", "rgb24", "-update", "1", "frame.png"];
        tool::convert(tools, Tool::Ffmpeg, &[&reading[..], &allowed, seek, &selection, &writing].concat())?;
        open("frame.png")
    };
    frame(&["-ss", "1"])
        .or_else(|refusal| if refusal == Refusal::Damaged { frame(&[]) } else { Err(refusal) })
}
