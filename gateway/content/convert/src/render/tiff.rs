//! Turns all pages of a TIFF file into a PDF.

use crate::{
    Refusal,
    picture::{self, Rotation},
};
use image::{DynamicImage, Rgb, RgbImage, Rgba, RgbaImage, imageops::overlay};
use pdf_writer::{Content, Filter, Name, Pdf, Rect, Ref, Str};
use std::{
    io::Cursor,
    ops::Range,
    time::{Duration, Instant},
};
use tiff::{
    decoder::{Decoder, DecodingResult, IfdDecoder, ifd::Value},
    tags::Tag,
};

/// After any of these, a notice takes the place of the later pages.
const PAGES_MAX: usize = 500;
const BYTES_MAX: usize = 48 << 20;
const TIME_MAX: Duration = Duration::from_secs(30);

/// Pixels of the longer side of a decoded page: about 260 dpi for A4.
const SIDE: u32 = 3000;

const T4_OPTIONS: Tag = Tag::Unknown(292);

/// The size of A4 in points.
const PAPER: [f32; 2] = [595.0, 842.0];

/// For each of TIFF's orientations, the matrix that turns the unit square upright. The last four exchange the axes.
const UPRIGHT: [[f32; 6]; 8] = [
    [1.0, 0.0, 0.0, 1.0, 0.0, 0.0],
    [-1.0, 0.0, 0.0, 1.0, 1.0, 0.0],
    [-1.0, 0.0, 0.0, -1.0, 1.0, 1.0],
    [1.0, 0.0, 0.0, -1.0, 0.0, 1.0],
    [0.0, -1.0, -1.0, 0.0, 1.0, 1.0],
    [0.0, -1.0, 1.0, 0.0, 0.0, 1.0],
    [0.0, 1.0, 1.0, 0.0, 0.0, 0.0],
    [0.0, 1.0, -1.0, 0.0, 1.0, 0.0],
];

#[derive(Default)]
struct Page {
    /// The position of its directory in the file.
    directory: Option<u64>,
    /// The height of a pixel over its width. It is 2 in many faxes.
    stretch: Option<f32>,
    /// A position in [`UPRIGHT`].
    orientation: usize,
    coded: Option<CodedPage>,
    /// All red values, then the green and the blue ones.
    palette: Option<Vec<u16>>,
}

/// A page that a PDF holds as it is. The built-in decoder lacks Group 3 and YCbCr.
struct CodedPage {
    width: i32,
    height: i32,
    strip_rows: i32,
    strips: Vec<Range<usize>>,
    coding: Coding,
}

enum Coding {
    /// `k` is PDF's name for the kind of CCITT coding.
    Fax { k: i32, is_aligned: bool, is_low_bit_first: bool, is_inverted: bool },
    /// The tables are a JPEG file without a picture, which all strips share.
    Jpeg { tables: Vec<u8> },
}

impl CodedPage {
    fn of(tags: &mut IfdDecoder<'_>) -> Option<Self> {
        let tables = tags.get_tag(Tag::JPEGTables).and_then(Value::into_u8_vec).unwrap_or_default();
        let mut number = |tag| tags.find_tag_unsigned::<i32>(tag).ok().flatten();
        let (colors, is_low_bit_first) =
            (number(Tag::PhotometricInterpretation), number(Tag::FillOrder) == Some(2));
        let fax =
            |k, is_aligned| Coding::Fax { k, is_aligned, is_low_bit_first, is_inverted: colors == Some(1) };
        let coding = match number(Tag::Compression)? {
            2 => fax(0, true),
            3 => fax(number(T4_OPTIONS).unwrap_or(0) & 1, false),
            4 => fax(-1, false),
            7 if colors == Some(6) && number(Tag::PlanarConfiguration) != Some(2) => Coding::Jpeg { tables },
            _ => return None,
        };
        let (width, height) = (number(Tag::ImageWidth)?.max(1), number(Tag::ImageLength)?.max(1));
        let strip_rows = number(Tag::RowsPerStrip).unwrap_or(height).clamp(1, height);
        let mut list = |tag| tags.find_tag_unsigned_vec::<usize>(tag).ok().flatten();
        let strips = list(Tag::StripOffsets)?.into_iter().zip(list(Tag::StripByteCounts)?);
        let strips = strips.map(|(start, bytes)| start..start.saturating_add(bytes)).collect();
        Some(Self { width, height, strip_rows, strips, coding })
    }
}

/// The pages, and whether that is all of them. A picture in another format is one page.
fn pages(file: &[u8]) -> (Vec<Page>, bool) {
    let Ok(mut decoder) = Decoder::new(Cursor::new(file)) else { return (vec![Page::default()], true) };
    let (mut pages, mut seen, mut next) = (Vec::new(), Vec::new(), decoder.ifd_pointer());
    while let Some(pointer) = next.filter(|pointer| !seen.contains(pointer) && seen.len() < PAGES_MAX - 1) {
        let Ok(directory) = decoder.read_directory(pointer) else { break };
        seen.push(pointer);
        next = directory.next();
        let mut tags = decoder.read_directory_tags(&directory);
        let kind = tags.find_tag_unsigned::<u32>(Tag::NewSubfileType).ok().flatten();
        let is_reduced_copy = kind.is_some_and(|kind| kind & 1 == 1) && !pages.is_empty();
        let [across, down] = [Tag::XResolution, Tag::YResolution].map(|tag| match tags.get_tag(tag) {
            Ok(Value::Rational(dots, length)) => dots as f32 / length as f32,
            _ => f32::NAN,
        });
        let stretch = Some(across / down).filter(|stretch| (0.25..=4.0).contains(stretch));
        let orientation =
            tags.get_tag_unsigned::<usize>(Tag::Orientation).ok().filter(|number| (1..=8).contains(number));
        let (orientation, coded) = (orientation.map_or(0, |number| number - 1), CodedPage::of(&mut tags));
        let has_palette =
            tags.get_tag_unsigned::<u16>(Tag::PhotometricInterpretation).is_ok_and(|kind| kind == 3);
        let palette = tags.find_tag_unsigned_vec(Tag::ColorMap).ok().flatten().filter(|_| has_palette);
        let page = Page { directory: Some(pointer.0), stretch, orientation, coded, palette };
        pages.extend((!is_reduced_copy).then_some(page));
    }
    (pages, next.is_none())
}

/// Whether a TIFF file is little-endian, and whether it is a BigTIFF.
fn layout(file: &[u8]) -> (bool, bool) {
    (file.starts_with(b"II"), file[2] + file[3] == 43)
}

/// The decoder lacks palettes, so the first page is declared grey, and its values are looked up here.
fn decode_indexed(file: &mut [u8], directory: u64, palette: &[u16]) -> Result<DynamicImage, Refusal> {
    let (is_little_endian, is_big_tiff) = layout(file);
    let (count_bytes, entry_bytes, value_at) = if is_big_tiff { (8, 20, 12) } else { (2, 12, 8) };
    let short = if is_little_endian { u16::to_le_bytes } else { u16::to_be_bytes };
    let entries = file.get_mut(directory as usize + count_bytes..).ok_or(Refusal::Damaged)?;
    let colors = short(Tag::PhotometricInterpretation.to_u16());
    let entry = entries.chunks_exact_mut(entry_bytes).find(|entry| entry.starts_with(&colors));
    entry.ok_or(Refusal::Damaged)?[value_at..][..2].copy_from_slice(&short(1));
    let mut decoder = Decoder::new(Cursor::new(&*file)).map_err(|_| Refusal::Damaged)?;
    let (width, height) = decoder.dimensions().map_err(|_| Refusal::Damaged)?;
    if u64::from(width) * u64::from(height) > picture::DECODED_BYTES_MAX / 3 {
        return Err(Refusal::TooLarge);
    }
    let (Ok(tiff::ColorType::Gray(bits @ (1 | 2 | 4 | 8))), Ok(DecodingResult::U8(packed))) =
        (decoder.colortype(), decoder.read_image())
    else {
        return Err(Refusal::Unsupported);
    };
    let (bits, colors) = (usize::from(bits), 1 << bits);
    let row_bytes = (width as usize * bits).div_ceil(8);
    if palette.len() < 3 * colors || packed.len() < row_bytes * height as usize {
        return Err(Refusal::Damaged);
    }
    let image = DynamicImage::from(RgbImage::from_fn(width, height, |x, y| {
        let bit = x as usize * bits;
        let index = usize::from(packed[y as usize * row_bytes + bit / 8] >> (8 - bits - bit % 8)) % colors;
        Rgb([0, 1, 2].map(|channel| (palette[channel * colors + index] >> 8) as u8))
    }));
    Ok(if width.max(height) > SIDE { image.thumbnail(SIDE, SIDE) } else { image })
}

/// The decoder reads only the first page, so the header is made to point at this one.
fn decode(file: &mut [u8], page: &Page) -> Result<DynamicImage, Refusal> {
    let directory = page.directory;
    if let Some(directory) = directory {
        let (is_little_endian, is_big_tiff) = layout(file);
        let field = &mut file[if is_big_tiff { 8..16 } else { 4..8 }];
        field.copy_from_slice(&directory.to_le_bytes()[..field.len()]);
        if !is_little_endian {
            field.reverse();
        }
        if let Some(palette) = &page.palette {
            return decode_indexed(file, directory, palette);
        }
    }
    let rotation = if directory.is_some() { Rotation::Applied } else { Rotation::FromMetadata };
    let image = picture::decode(Cursor::new(&*file), SIDE, rotation)?;
    if !image.color().has_alpha() {
        return Ok(image);
    }
    let mut paper = RgbaImage::from_pixel(image.width(), image.height(), Rgba([255; 4]));
    overlay(&mut paper, &image.into_rgba8(), 0, 0);
    Ok(DynamicImage::from(paper).into_rgb8().into())
}

struct Writer {
    pdf: Pdf,
    next: Ref,
    tree: Ref,
    pages: Vec<Ref>,
}

impl Writer {
    fn add_page(&mut self, [width, height]: [f32; 2], content: Content, images: &[(String, Ref)]) {
        let (id, stream) = (self.next.bump(), self.next.bump());
        self.pdf.stream(stream, &content.finish());
        let mut page = self.pdf.page(id);
        page.parent(self.tree).media_box(Rect::new(0.0, 0.0, width, height)).contents(stream);
        let mut resources = page.resources();
        resources.x_objects().pairs(images.iter().map(|(name, id)| (Name(name.as_bytes()), *id)));
        let mut fonts = resources.fonts();
        let mut font = fonts.insert(Name(b"Text")).start::<pdf_writer::writers::Type1Font<'_>>();
        font.base_font(Name(b"Helvetica"));
        self.pages.push(id);
    }

    /// Adds a page of pictures that lie below each other. Each comes with its number of rows.
    fn add_pictures(&mut self, page: &Page, columns: i32, pictures: &[(Ref, i32)]) {
        let rows: f32 = pictures.iter().map(|(_, rows)| *rows as f32).sum();
        let mut size = [columns as f32, rows * page.stretch.unwrap_or(1.0)];
        size.rotate_left(page.orientation / 4);
        let [width, height] = size.map(|side| (side * PAPER[1] / size[0].max(size[1])).max(3.0));
        let (mut content, mut images, mut rows_below) = (Content::new(), Vec::new(), rows);
        content.transform([width, 0.0, 0.0, height, 0.0, 0.0]).transform(UPRIGHT[page.orientation]);
        for (id, own_rows) in pictures {
            let name = format!("P{}", id.get());
            rows_below -= *own_rows as f32;
            content.save_state().transform([1.0, 0.0, 0.0, *own_rows as f32 / rows, 0.0, rows_below / rows]);
            content.x_object(Name(name.as_bytes())).restore_state();
            images.push((name, *id));
        }
        self.add_page([width, height], content, &images);
    }

    fn add_jpeg(&mut self, jpeg: &[u8], width: i32, height: i32) -> Ref {
        let id = self.next.bump();
        let mut image = self.pdf.image_xobject(id, jpeg);
        image.width(width).height(height).bits_per_component(8).filter(Filter::DctDecode);
        image.color_space().device_rgb();
        id
    }

    fn add_strip(&mut self, coding: &Coding, strip: &[u8], width: i32, rows: i32) -> Ref {
        match *coding {
            Coding::Jpeg { ref tables } => {
                let joined = tables.strip_suffix(b"\xff\xd9").zip(strip.strip_prefix(b"\xff\xd8"));
                self.add_jpeg(
                    &joined.map_or_else(|| strip.to_vec(), |(head, rest)| [head, rest].concat()),
                    width,
                    rows,
                )
            }
            Coding::Fax { k, is_aligned, is_low_bit_first, is_inverted } => {
                let in_order = |byte: &u8| if is_low_bit_first { byte.reverse_bits() } else { *byte };
                let (id, bytes) = (self.next.bump(), Vec::from_iter(strip.iter().map(in_order)));
                let mut image = self.pdf.image_xobject(id, &bytes);
                image.width(width).height(rows).bits_per_component(1).filter(Filter::CcittFaxDecode);
                image.color_space().device_gray();
                let mut options = image.insert(Name(b"DecodeParms")).dict();
                options.pair(Name(b"K"), k).pair(Name(b"Columns"), width).pair(Name(b"Rows"), rows);
                options.pair(Name(b"EncodedByteAlign"), is_aligned).pair(Name(b"BlackIs1"), is_inverted);
                id
            }
        }
    }

    fn add_coded(&mut self, file: &[u8], page: &Page, coded: &CodedPage) -> Result<(), Refusal> {
        let (mut pictures, mut rows_left) = (Vec::new(), coded.height);
        for strip in &coded.strips {
            let rows = coded.strip_rows.min(rows_left);
            if rows == 0 || self.pdf.len() > BYTES_MAX {
                break;
            }
            let strip = file.get(strip.clone()).ok_or(Refusal::Damaged)?;
            pictures.push((self.add_strip(&coded.coding, strip, coded.width, rows), rows));
            rows_left -= rows;
        }
        if rows_left > 0 {
            return Err(if self.pdf.len() > BYTES_MAX { Refusal::TooLarge } else { Refusal::Damaged });
        }
        self.add_pictures(page, coded.width, &pictures);
        Ok(())
    }

    fn add_decoded(&mut self, file: &mut [u8], page: &Page) -> Result<(), Refusal> {
        let decoded = decode(file, page)?;
        let (width, height) = (decoded.width() as i32, decoded.height() as i32);
        let id = self.add_jpeg(&picture::encode(decoded)?, width, height);
        self.add_pictures(page, width, &[(id, height)]);
        Ok(())
    }

    fn add_notice(&mut self, text: &str) {
        let mut content = Content::new();
        content.begin_text().set_font(Name(b"Text"), 14.0).next_line(60.0, PAPER[1] - 80.0);
        content.show(Str(format!("{text} Download the file to see everything.").as_bytes())).end_text();
        self.add_page(PAPER, content, &[]);
    }
}

/// A PDF with the pages of a TIFF file. This parses untrusted input, so the server calls it only in the sandbox.
///
/// # Errors
/// If no page can be shown.
pub fn to_pdf(mut file: Vec<u8>) -> Result<Vec<u8>, Refusal> {
    let (catalog, tree, started) = (Ref::new(1), Ref::new(2), Instant::now());
    let mut writer = Writer { pdf: Pdf::new(), next: Ref::new(3), tree, pages: Vec::new() };
    let ((pages, mut is_whole), mut outcome) = (pages(&file), Err(Refusal::Damaged));
    for page in &pages {
        if writer.pdf.len() > BYTES_MAX || started.elapsed() > TIME_MAX {
            is_whole = false;
            break;
        }
        let added = match &page.coded {
            Some(coded) => writer.add_coded(&file, page, coded),
            None => writer.add_decoded(&mut file, page),
        };
        if added.is_err() {
            writer.add_notice("This page cannot be shown.");
        }
        outcome = outcome.or(added);
    }
    outcome?;
    if !is_whole {
        writer.add_notice("Later pages are not shown.");
    }
    let Writer { mut pdf, pages, .. } = writer;
    pdf.catalog(catalog).pages(tree);
    pdf.pages(tree).count(pages.len() as i32).kids(pages);
    Ok(pdf.finish())
}
