//! Turns all pages of a TIFF file into a PDF.

use crate::{
    Refusal,
    picture::{self, Rotation},
};
use image::{DynamicImage, Rgba, RgbaImage, imageops::overlay};
use pdf_writer::{Content, Filter, Finish, Name, Pdf, Rect, Ref, Str};
use std::{
    io::Cursor,
    ops::Range,
    time::{Duration, Instant},
};
use tiff::{
    decoder::{Decoder, IfdDecoder},
    tags::Tag,
};

/// After any of these, a notice takes the place of the later pages.
const PAGES_MAX: usize = 500;
const BYTES_MAX: usize = 48 << 20;
const TIME_MAX: Duration = Duration::from_secs(30);

/// Pixels of the longer side of a decoded page: about 260 dpi for A4.
const SIDE: u32 = 3000;

/// The size of A4 in points.
const PAPER: [f32; 2] = [595.0, 842.0];

#[derive(Default)]
struct Page {
    /// The position of its directory in the file.
    directory: Option<u64>,
    /// The height of a pixel over its width. It is 2 in many faxes.
    stretch: Option<f32>,
    fax: Option<Fax>,
}

/// A page in CCITT coding, which a PDF holds as it is. The built-in decoder lacks Group 3.
struct Fax {
    width: i32,
    height: i32,
    strip_rows: i32,
    strips: Vec<Range<usize>>,
    /// PDF's name for the kind of coding.
    k: i32,
    is_aligned: bool,
    is_low_bit_first: bool,
    is_inverted: bool,
}

impl Fax {
    fn of(tags: &mut IfdDecoder<'_>) -> Option<Self> {
        let mut number = |tag| tags.find_tag_unsigned::<i32>(tag).ok().flatten();
        let (k, is_aligned) = match number(Tag::Compression)? {
            2 => (0, true),
            3 => (number(Tag::Unknown(292)).unwrap_or(0) & 1, false),
            4 if number(Tag::Orientation).is_none_or(|orientation| orientation == 1) => (-1, false),
            _ => return None,
        };
        let (width, height) = (number(Tag::ImageWidth)?.max(1), number(Tag::ImageLength)?.max(1));
        let strip_rows = number(Tag::RowsPerStrip).unwrap_or(height).clamp(1, height);
        let is_low_bit_first = number(Tag::FillOrder) == Some(2);
        let is_inverted = number(Tag::PhotometricInterpretation) == Some(1);
        let mut list = |tag| tags.find_tag_unsigned_vec::<usize>(tag).ok().flatten();
        let strips = list(Tag::StripOffsets)?.into_iter().zip(list(Tag::StripByteCounts)?);
        let strips = strips.map(|(start, bytes)| start..start.saturating_add(bytes)).collect();
        Some(Self { width, height, strip_rows, strips, k, is_aligned, is_low_bit_first, is_inverted })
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
            Ok(tiff::decoder::ifd::Value::Rational(dots, length)) => dots as f32 / length as f32,
            _ => f32::NAN,
        });
        let stretch = Some(across / down).filter(|stretch| (0.25..=4.0).contains(stretch));
        let page = Page { directory: Some(pointer.0), stretch, fax: Fax::of(&mut tags) };
        pages.extend((!is_reduced_copy).then_some(page));
    }
    (pages, next.is_none())
}

/// The decoder reads only the first page, so the header is made to point at this one.
fn decode(file: &mut [u8], directory: Option<u64>) -> Result<DynamicImage, Refusal> {
    if let Some(directory) = directory {
        let (is_little_endian, is_big_tiff) = (file.starts_with(b"II"), file[2] + file[3] == 43);
        let field = &mut file[if is_big_tiff { 8..16 } else { 4..8 }];
        field.copy_from_slice(&directory.to_le_bytes()[..field.len()]);
        if !is_little_endian {
            field.reverse();
        }
    }
    let image = picture::decode(Cursor::new(&*file), SIDE, Rotation::FromMetadata)?;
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
        let size = [columns as f32, rows * page.stretch.unwrap_or(1.0)];
        let [width, height] = size.map(|side| (side * PAPER[1] / size[0].max(size[1])).max(3.0));
        let (mut content, mut images, mut bottom) = (Content::new(), Vec::new(), height);
        for (id, own_rows) in pictures {
            let (name, own_height) = (format!("P{}", id.get()), height * *own_rows as f32 / rows);
            bottom -= own_height;
            content.save_state().transform([width, 0.0, 0.0, own_height, 0.0, bottom]);
            content.x_object(Name(name.as_bytes())).restore_state();
            images.push((name, *id));
        }
        self.add_page([width, height], content, &images);
    }

    fn add_fax(&mut self, file: &[u8], page: &Page, fax: &Fax) -> Result<(), Refusal> {
        let (mut pictures, mut rows_left) = (Vec::new(), fax.height);
        for strip in &fax.strips {
            let (id, rows) = (self.next.bump(), fax.strip_rows.min(rows_left));
            if rows == 0 || self.pdf.len() > BYTES_MAX {
                break;
            }
            let mut bytes = file.get(strip.clone()).ok_or(Refusal::Damaged)?.to_vec();
            bytes.iter_mut().filter(|_| fax.is_low_bit_first).for_each(|byte| *byte = byte.reverse_bits());
            let mut image = self.pdf.image_xobject(id, &bytes);
            image.width(fax.width).height(rows).bits_per_component(1).filter(Filter::CcittFaxDecode);
            image.color_space().device_gray();
            let mut coding = image.insert(Name(b"DecodeParms")).dict();
            coding.pair(Name(b"K"), fax.k).pair(Name(b"Columns"), fax.width).pair(Name(b"Rows"), rows);
            coding.pair(Name(b"EncodedByteAlign"), fax.is_aligned).pair(Name(b"BlackIs1"), fax.is_inverted);
            pictures.push((id, rows));
            rows_left -= rows;
        }
        if rows_left > 0 {
            return Err(Refusal::Damaged);
        }
        self.add_pictures(page, fax.width, &pictures);
        Ok(())
    }

    fn add_decoded(&mut self, file: &mut [u8], page: &Page) -> Result<(), Refusal> {
        let decoded = decode(file, page.directory)?;
        let (id, width, height) = (self.next.bump(), decoded.width() as i32, decoded.height() as i32);
        let jpeg = picture::encode(decoded)?;
        let mut image = self.pdf.image_xobject(id, &jpeg);
        image.width(width).height(height).bits_per_component(8).filter(Filter::DctDecode);
        image.color_space().device_rgb();
        image.finish();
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
        let added = match &page.fax {
            Some(fax) => writer.add_fax(&file, page, fax),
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
