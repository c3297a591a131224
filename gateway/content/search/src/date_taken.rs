//! Reads when a picture or a video was taken, from a few blocks of its file.
//!
//! This runs in the gateway, because a child process for each photo would take hours for a large collection. So nothing
//! here recurses, decompresses or decodes a picture, and the input is at most [`BLOCKS_MAX`] blocks.

use exif::{In, Tag, Value};
use std::{
    collections::BTreeMap,
    io::{self, BufRead, Read, Seek, SeekFrom},
    ops::Range,
};
use time::{Date, Month, UtcOffset};

const BLOCK_BYTES: u64 = 256 << 10;

/// A video needs up to four: its start, the start of its index, and what follows two long tracks there.
const BLOCKS_MAX: usize = 5;

/// Boxes that are read on one level of a video, and bytes of its metadata.
const BOXES_MAX: usize = 64;
const METADATA_BYTES_MAX: u64 = 64 << 10;

/// Videos count seconds from 1904.
const SECONDS_FROM_1904_TO_1970: i64 = 2_082_844_800;

const DAY_SECONDS: i64 = 24 * 3600;

/// A file of which only some blocks are known. It seems to end at a block that is not, and notes which one was wanted.
pub struct Blocks {
    length: u64,
    known: BTreeMap<u64, Vec<u8>>,
    position: u64,
    wanted: Option<u64>,
}

impl Blocks {
    pub fn new(length: u64) -> Self {
        Self { length, known: BTreeMap::new(), position: 0, wanted: None }
    }

    /// The bytes with which another [`read`] would get further.
    pub fn missing(&self) -> Option<Range<u64>> {
        let start = self.wanted.filter(|_| self.known.len() < BLOCKS_MAX)?;
        Some(start..self.length.min(start + BLOCK_BYTES))
    }

    pub fn add_missing(&mut self, bytes: Vec<u8>) {
        self.known.extend(self.wanted.take().map(|start| (start, bytes)));
    }

    fn array_at<const N: usize>(&mut self, position: u64) -> Option<[u8; N]> {
        let mut bytes = [0; N];
        self.position = position;
        self.read_exact(&mut bytes).ok().map(|()| bytes)
    }
}

impl BufRead for Blocks {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        let offset = self.position % BLOCK_BYTES;
        let block = self.known.get(&(self.position - offset));
        if block.is_none() && self.position < self.length {
            self.wanted.get_or_insert(self.position - offset);
        }
        Ok(block.and_then(|block| block.get(offset as usize..)).unwrap_or_default())
    }

    fn consume(&mut self, amount: usize) {
        self.position += amount as u64;
    }
}

impl Read for Blocks {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let amount = self.fill_buf()?.read(buffer)?;
        self.consume(amount);
        Ok(amount)
    }
}

impl Seek for Blocks {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::End(offset) => self.length.checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
        };
        self.position = position.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}

/// The date in seconds since 1970. A date without a time zone counts as UTC. The result is final once no block is missing.
pub fn read(file: &mut Blocks, now: i64) -> Option<i64> {
    // A camera whose clock was never set writes 0, and a wrong future date would stay first for ever.
    let is_plausible = |date: &i64| *date != 0 && *date < now + 2 * DAY_SECONDS;
    let date = match &file.array_at::<4>(4)? {
        b"ftyp" | b"moov" | b"mdat" | b"wide" | b"free" => of_video(file).or_else(|| of_picture(file)),
        _ => of_picture(file),
    };
    date.filter(is_plausible)
}

fn of_picture(file: &mut Blocks) -> Option<i64> {
    file.position = 0;
    let parsed = exif::Reader::new().continue_on_error(true).read_from_container(file);
    let exif = parsed.or_else(|error| error.distill_partial_result(drop)).ok()?;
    let text = |tag| {
        let Value::Ascii(texts) = &exif.get_field(tag, In::PRIMARY)?.value else { return None };
        texts.first()
    };
    [(Tag::DateTimeOriginal, Tag::OffsetTimeOriginal), (Tag::DateTimeDigitized, Tag::OffsetTimeDigitized)]
        .into_iter()
        .find_map(|(date, zone)| parse_date(text(date)?, text(zone).map_or(&[], Vec::as_slice)))
}

/// The content of the first box of this type in a part of an MP4 or QuickTime file.
fn find_box(file: &mut Blocks, mut within: Range<u64>, wanted: &[u8; 4]) -> Option<Range<u64>> {
    for _ in 0..BOXES_MAX {
        if within.end.checked_sub(within.start)? < 8 {
            break;
        }
        let (header, size) = match u32::from_be_bytes(file.array_at(within.start)?) {
            0 => (8, within.end - within.start),
            1 => (16, u64::from_be_bytes(file.array_at(within.start + 8)?)),
            size => (8, size.into()),
        };
        let end = within.start.checked_add(size).filter(|end| size >= header && *end <= within.end)?;
        if file.array_at(within.start + 4)? == *wanted {
            return Some(within.start + header..end);
        }
        within.start = end;
    }
    None
}

fn of_video(file: &mut Blocks) -> Option<i64> {
    let movie = find_box(file, 0..file.length, b"moov")?;
    let header = find_box(file, movie.clone(), b"mvhd")?.start;
    let created = match file.array_at(header)? {
        [0] => u32::from_be_bytes(file.array_at(header + 4)?).into(),
        _ => i64::from_be_bytes(file.array_at(header + 4)?),
    };
    let created = created.checked_sub(SECONDS_FROM_1904_TO_1970).filter(|created| *created > 0);
    apple_date(file, movie).or(created)
}

/// An iPhone rewrites a video's header when it exports or trims it, but keeps this date.
fn apple_date(file: &mut Blocks, movie: Range<u64>) -> Option<i64> {
    let (meta, mut bytes) = (find_box(file, movie, b"meta")?, Vec::new());
    file.position = meta.start;
    file.take(METADATA_BYTES_MAX.min(meta.end - meta.start)).read_to_end(&mut bytes).ok()?;
    memchr::memmem::find(&bytes, b"com.apple.quicktime.creationdate")?;
    // It is the only text value that looks like 2024-05-03T14:22:01+0200. A locale of four bytes precedes each value.
    memchr::memmem::find_iter(&bytes, b"data\0\0\0\x01").find_map(|start| {
        let (date, zone) = bytes.get(start + 12..)?.split_at_checked(19)?;
        parse_date(date, zone)
    })
}

/// Reads "2024:05:03 14:22:01" with any separators. `zone` begins with "+02:00" or "+0200", or is ignored.
fn parse_date(date: &[u8], zone: &[u8]) -> Option<i64> {
    fn number<T: std::str::FromStr>(text: &[u8], digits: Range<usize>) -> Option<T> {
        let digits = text.get(digits).filter(|digits| digits.iter().all(u8::is_ascii_digit))?;
        str::from_utf8(digits).ok()?.parse().ok()
    }
    let month = Month::try_from(number::<u8>(date, 5..7)?).ok()?;
    let year = number(date, 0..4).filter(|year| *year >= 1800)?;
    let day = Date::from_calendar_date(year, month, number(date, 8..10)?).ok()?;
    let time = day.with_hms(number(date, 11..13)?, number(date, 14..16)?, number(date, 17..19)?).ok()?;
    let offset = || {
        let sign = [(b'+', 1), (b'-', -1)].into_iter().find(|(sign, _)| zone.first() == Some(sign))?.1;
        let minutes = number::<i8>(zone, if zone.get(3) == Some(&b':') { 4..6 } else { 3..5 })?;
        UtcOffset::from_hms(sign * number::<i8>(zone, 1..3)?, sign * minutes, 0).ok()
    };
    Some(time.assume_offset(offset().unwrap_or(UtcOffset::UTC)).unix_timestamp())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    /// 2024-05-03T12:22:01Z
    const TAKEN: i64 = 1_714_738_921;

    /// The date, and the number of bytes that were read for it.
    fn date_of(file: &[u8]) -> (Option<i64>, usize) {
        let (mut blocks, mut bytes) = (Blocks::new(file.len() as u64), 0);
        loop {
            let date = read(&mut blocks, TAKEN + DAY_SECONDS);
            let Some(range) = blocks.missing() else { return (date, bytes) };
            let block = file[range.start as usize..range.end as usize].to_vec();
            bytes += block.len();
            blocks.add_missing(block);
        }
    }

    fn jpeg(date: &str, zone: &str) -> Vec<u8> {
        let field = |tag, text: &str| exif::Field {
            tag,
            ifd_num: In::PRIMARY,
            value: Value::Ascii(vec![text.into()]),
        };
        let fields = [field(Tag::DateTimeOriginal, date), field(Tag::OffsetTimeOriginal, zone)];
        let (mut writer, mut tiff) = (exif::experimental::Writer::new(), io::Cursor::new(Vec::new()));
        fields.iter().for_each(|field| writer.push_field(field));
        writer.write(&mut tiff, false).expect("EXIF");
        let length = (tiff.get_ref().len() as u16 + 8).to_be_bytes();
        [&b"\xff\xd8\xff\xe1"[..], &length, b"Exif\0\0", tiff.get_ref(), b"\xff\xd9"].concat()
    }

    fn mp4_box(name: &[u8; 4], content: &[u8]) -> Vec<u8> {
        [&(content.len() as u32 + 8).to_be_bytes(), name, content].concat()
    }

    fn video(created: i64, metadata: &[u8], frame_bytes: usize) -> Vec<u8> {
        let header = mp4_box(b"mvhd", &((created + SECONDS_FROM_1904_TO_1970) as u64).to_be_bytes());
        let movie =
            [header, mp4_box(b"trak", &vec![0; frame_bytes / 8]), mp4_box(b"meta", metadata)].concat();
        [mp4_box(b"ftyp", b"qt  "), mp4_box(b"mdat", &vec![0; frame_bytes]), mp4_box(b"moov", &movie)]
            .concat()
    }

    const APPLE: &[u8] = b"com.apple.quicktime.creationdate data\0\0\0\x01\0\0\0\0Apple \
                           data\0\0\0\x01\0\0\0\x002024-05-03T05:22:01-0700";

    #[test]
    fn dates_are_read_with_their_zones_and_implausible_ones_are_ignored() {
        for (number, (file, date)) in [
            (jpeg("2024:05:03 14:22:01", "+02:00"), Some(TAKEN)),
            (jpeg("2024:05:03 08:52:01", "-03:30"), Some(TAKEN)),
            (jpeg("2024-05-03 12:22:01", "   :  "), Some(TAKEN)),
            (jpeg("1969:12:31 23:59:00", ""), Some(-60)),
            (jpeg("0000:00:00 00:00:00", ""), None),
            (jpeg("1970:01:01 00:00:00", ""), None),
            (jpeg("2024:02:30 12:00:00", ""), None),
            (jpeg("2099:01:01 12:00:00", ""), None),
            (video(TAKEN, b"", 100), Some(TAKEN)),
            (video(TAKEN + 500, APPLE, 100), Some(TAKEN)),
            (video(-SECONDS_FROM_1904_TO_1970, b"", 100), None),
            (Vec::new(), None),
        ]
        .into_iter()
        .enumerate()
        {
            assert_eq!(date_of(&file).0, date, "case {number}");
        }
    }

    #[test]
    fn only_a_few_blocks_of_a_large_file_are_read() {
        let most = BLOCKS_MAX * BLOCK_BYTES as usize;
        let (date, bytes) = date_of(&video(0, APPLE, 8 << 20));
        assert!(date == Some(TAKEN) && bytes < most, "{date:?} {bytes}");
        assert_eq!(date_of(&[&b"\xff\xd8"[..], &vec![1; 8 << 20]].concat()), (None, most));
    }

    #[test]
    fn a_damaged_file_has_a_plausible_date_or_none() {
        let mut random = StdRng::seed_from_u64(1);
        let samples = [jpeg("2024:05:03 14:22:01", "+02:00"), video(TAKEN, APPLE, 16)];
        for round in 0..20_000 {
            let mut file = samples[round % 2].clone();
            for _ in 0..random.random_range(1..4) {
                let at = random.random_range(0..file.len());
                file[at] = [0, 1, 0xff, random.random()][random.random_range(0..4)];
            }
            file.truncate(random.random_range(0..file.len() * 4));
            assert!(date_of(&file).0.is_none_or(|date| date < TAKEN + 3 * DAY_SECONDS), "{file:?}");
        }
    }
}
