//! Reads the parts of a zipped document, within limits on their expansion.

use std::{
    cell::{Cell, OnceCell},
    collections::HashMap,
    fs::File,
    io::{self, BufReader, Read},
    ops::ControlFlow,
    os::unix::fs::FileExt,
};

use encoding_rs::UTF_8;
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::DeflateDecoder;
use quick_xml::events::{BytesStart, Event};
use rawzip::{CompressionMethod, ReaderAt, ZipArchive, ZipArchiveEntryWayfinder, ZipLocator};

use super::MARKUP_BYTES_MAX;
use crate::Refusal;

/// The total that is decompressed from one archive. Real documents reach the text limit long before.
const EXPANDED_BYTES_MAX: u64 = 256 << 20;

/// A presentation with a thousand slides has about 5,000 parts.
const PARTS_MAX: usize = 100_000;

/// The XML parser keeps one tag or text in memory, and the names of all open elements.
const TOKEN_BYTES_MAX: u64 = 16 << 20;
const DEPTH_MAX: usize = 1000;

/// A step through an XML part. Empty elements are opened and closed.
pub(crate) enum Node<'a> {
    Open(&'a BytesStart<'a>),
    /// Has the name without its prefix.
    Close(&'a str),
    Text(&'a str),
}

/// A part that cannot be read ends early, and the other parts stay readable.
pub(crate) struct Archive<'a> {
    zip: ZipArchive<Positioned<'a>>,
    /// By normalized name.
    parts: HashMap<String, Part>,
    remaining_bytes: Cell<u64>,
    first_problem: OnceCell<Refusal>,
}

struct Part {
    location: ZipArchiveEntryWayfinder,
    method: CompressionMethod,
    is_encrypted: bool,
}

impl<'a> Archive<'a> {
    pub fn open(input: &'a File) -> Result<Self, Refusal> {
        let length = input.metadata().map_err(Refusal::failed)?.len();
        let mut buffer = vec![0; rawzip::RECOMMENDED_BUFFER_SIZE];
        let zip = ZipLocator::new()
            .locate_in_reader(Positioned(input), &mut buffer, length)
            .map_err(|_| Refusal::Damaged)?;
        let mut parts = HashMap::new();
        let mut entries = zip.entries(&mut buffer);
        while let Ok(Some(entry)) = entries.next_entry() {
            if parts.len() == PARTS_MAX {
                return Err(Refusal::TooLarge);
            }
            let part = Part {
                location: entry.wayfinder(),
                method: entry.compression_method(),
                is_encrypted: entry.flags().is_encrypted(),
            };
            parts.insert(resolve("", &String::from_utf8_lossy(entry.file_path().as_ref())), part);
        }
        Ok(Self {
            zip,
            parts,
            remaining_bytes: Cell::new(EXPANDED_BYTES_MAX),
            first_problem: OnceCell::new(),
        })
    }

    /// Takes a name as [`resolve`] returns it, like all methods here.
    pub fn contains(&self, name: &str) -> bool {
        self.parts.contains_key(name)
    }

    /// The reason why the first unreadable part could not be read.
    pub fn into_problem(self) -> Option<Refusal> {
        self.first_problem.into_inner()
    }

    pub fn report(&self, problem: Refusal) {
        let problem = if self.remaining_bytes.get() == 0 { Refusal::TooLarge } else { problem };
        self.first_problem.get_or_init(|| problem);
    }

    /// The readable start of a part.
    pub fn read(&self, name: &str) -> Vec<u8> {
        let mut bytes = Vec::new();
        let result = self.reader(name).and_then(|reader| {
            reader.take(MARKUP_BYTES_MAX).read_to_end(&mut bytes).map_err(|_| Refusal::Damaged)
        });
        if let Err(problem) = result {
            self.report(problem);
        }
        bytes
    }

    /// Visits an XML part in document order. Entities that the document defines are not expanded.
    pub fn walk(&self, name: &str, mut visit: impl FnMut(Node<'_>) -> ControlFlow<()>) {
        if let Err(problem) = self.try_walk(name, &mut visit) {
            self.report(problem);
        }
    }

    /// Visits the start tags of an XML part.
    pub fn elements(&self, name: &str, mut visit: impl FnMut(&BytesStart<'_>)) {
        let mut count = 0;
        self.walk(name, |node| {
            if let Node::Open(element) = node {
                visit(element);
                count += 1;
            }
            // Callers collect lists of parts and styles.
            stop_if(count > 4 * PARTS_MAX)
        });
    }

    fn try_walk(
        &self,
        name: &str,
        visit: &mut dyn FnMut(Node<'_>) -> ControlFlow<()>,
    ) -> Result<(), Refusal> {
        // The parser reads only valid UTF-8, and one wrong byte should not cost the rest of the text.
        let source = DecodeReaderBytesBuilder::new()
            .encoding(Some(UTF_8))
            .bom_override(true)
            .build(self.reader(name)?);
        let mut reader = quick_xml::Reader::from_reader(BufReader::new(source).take(0));
        reader.config_mut().expand_empty_elements = true;
        reader.config_mut().allow_dangling_amp = true;
        let mut buffer = Vec::new();
        let mut depth = 0_usize;
        loop {
            buffer.clear();
            reader.get_mut().set_limit(TOKEN_BYTES_MAX);
            let event = reader.read_event_into(&mut buffer);
            if reader.get_ref().limit() == 0 || depth > DEPTH_MAX {
                return Err(Refusal::TooLarge);
            }
            let flow = match event.map_err(|_| Refusal::Damaged)? {
                Event::Start(element) => {
                    depth += 1;
                    visit(Node::Open(&element))
                }
                Event::End(element) => {
                    depth = depth.saturating_sub(1);
                    visit(Node::Close(element.local_name().as_ref()))
                }
                Event::Text(text) => visit(Node::Text(&text)),
                Event::CData(text) => visit(Node::Text(&text)),
                Event::GeneralRef(entity) => {
                    let entity = format!("&{};", &*entity);
                    visit(Node::Text(quick_xml::escape::unescape(&entity).as_deref().unwrap_or(" ")))
                }
                Event::Eof if depth > 0 => return Err(Refusal::Damaged),
                Event::Eof => return Ok(()),
                Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) | Event::DocType(_) => {
                    continue;
                }
            };
            if flow.is_break() {
                return Ok(());
            }
        }
    }

    fn reader(&self, name: &str) -> Result<impl Read, Refusal> {
        let part = self.parts.get(name).ok_or(Refusal::Damaged)?;
        if part.is_encrypted {
            return Err(Refusal::Protected);
        }
        let stored = self.zip.get_entry(part.location).map_err(|_| Refusal::Damaged)?.reader();
        let inner: Box<dyn Read> = match part.method {
            CompressionMethod::STORE => Box::new(stored),
            CompressionMethod::DEFLATE => Box::new(DeflateDecoder::new(stored)),
            _ => return Err(Refusal::Damaged),
        };
        Ok(Metered { inner, remaining_bytes: &self.remaining_bytes })
    }
}

pub(super) fn stop_if(condition: bool) -> ControlFlow<()> {
    if condition { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

/// The value of an attribute, by its name without a prefix. A prefixed one wins: `r:id` over `id`.
pub(crate) fn attribute(element: &BytesStart<'_>, name: &str) -> Option<String> {
    let mut attributes = element.attributes();
    let all = attributes.with_checks(false).map_while(Result::ok);
    let found = all
        .filter(|found| found.key.local_name().as_ref() == name)
        .max_by_key(|found| found.key.prefix().is_some())?;
    Some(quick_xml::escape::unescape(&found.value).ok()?.into_owned())
}

/// The normalized name of the part that a link in the part `base` points to. Case does not matter.
pub(super) fn resolve(base: &str, link: &str) -> String {
    let link = percent_decode(link).to_lowercase();
    let mut segments: Vec<&str> =
        if link.starts_with(['/', '\\']) { Vec::new() } else { base.split('/').collect() };
    segments.pop();
    for segment in link.split(['/', '\\']) {
        match segment {
            "" | "." => {}
            ".." => _ = segments.pop(),
            _ => segments.push(segment),
        }
    }
    segments.join("/")
}

fn percent_decode(link: &str) -> String {
    let mut pieces = link.split('%');
    let mut bytes = Vec::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        let escape =
            piece.split_at_checked(2).and_then(|(hex, rest)| Some((u8::from_str_radix(hex, 16).ok()?, rest)));
        let (byte, rest) = escape.unwrap_or((b'%', piece));
        bytes.push(byte);
        bytes.extend(rest.bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

struct Positioned<'a>(&'a File);

impl ReaderAt for Positioned<'_> {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        FileExt::read_at(self.0, buffer, offset)
    }
}

/// Counts the bytes that are really produced, because the sizes in an archive can be false.
struct Metered<'a> {
    inner: Box<dyn Read + 'a>,
    remaining_bytes: &'a Cell<u64>,
}

impl Read for Metered<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.remaining_bytes.get() == 0 {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        let count = self.inner.read(buffer)?;
        self.remaining_bytes.set(self.remaining_bytes.get().saturating_sub(count as u64));
        Ok(count)
    }
}
