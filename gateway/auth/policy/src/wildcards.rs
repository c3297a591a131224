//! Patterns of `*` and `?`, held against texts in a time that their authors cannot stretch: it goes with the text's length, once
//! for each 64 bytes of what lies between two `*`.

/// What stands for any run of bytes, and for any one: no text in UTF-8 has these (RFC 3629).
pub const ANY_RUN: u8 = 0xff;
pub const ANY_ONE: u8 = 0xfe;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Case {
    Counts,
    Ignored,
}

impl Case {
    fn same(self, one: u8, other: u8) -> bool {
        one == other || self == Self::Ignored && one.eq_ignore_ascii_case(&other)
    }
}

/// A pattern as people write it.
pub fn read(text: &str) -> impl Iterator<Item = u8> {
    text.bytes().map(|byte| match byte {
        b'*' => ANY_RUN,
        b'?' => ANY_ONE,
        byte => byte,
    })
}

/// Whether an entry of a statement's `Action` covers `action`.
pub fn covers_action(pattern: &str, action: &str) -> bool {
    matches(&Vec::from_iter(read(pattern)), action.as_bytes(), Case::Ignored)
}

/// Whether a pattern stands for all of a text.
pub fn matches(pattern: &[u8], text: &[u8], case: Case) -> bool {
    let mut parts = pattern.split(|byte| *byte == ANY_RUN);
    let first = parts.next().unwrap_or_default();
    let Some(last) = parts.next_back() else { return fits(first, text, case) };
    let Some(between) = text.len().checked_sub(first.len() + last.len()) else { return false };
    let (head, rest) = text.split_at(first.len());
    let (middle, tail) = rest.split_at(between);
    // What comes first leaves most to those after it.
    fits(first, head, case)
        && fits(last, tail, case)
        && parts.try_fold(middle, |rest, part| rest.get(end_of(part, rest, case)?..)).is_some()
}

fn fits(part: &[u8], text: &[u8], case: Case) -> bool {
    let same = |(unit, byte): (&u8, &u8)| *unit == ANY_ONE || case.same(*unit, *byte);
    part.len() == text.len() && part.iter().zip(text).all(same)
}

/// Where the first piece of a text ends that a part without `*` stands for: shift-and, as in Baeza-Yates and Gonnet, "A new
/// approach to text searching" (1992), on as many words as the part needs.
fn end_of(part: &[u8], text: &[u8], case: Case) -> Option<usize> {
    let Some(last) = part.len().checked_sub(1) else { return Some(0) };
    let words = last / 64 + 1;
    // For each byte, the places of the part at which it may be; and those at which any may.
    let (mut places, mut anywhere) = (vec![0_u64; 256 * words], vec![0_u64; words]);
    for (at, unit) in part.iter().enumerate() {
        let (word, bit) = (at / 64, 1 << (at % 64));
        match (*unit, case) {
            (ANY_ONE, _) => anywhere[word] |= bit,
            (unit, Case::Counts) => places[usize::from(unit) * words + word] |= bit,
            (unit, Case::Ignored) => {
                for unit in [unit.to_ascii_lowercase(), unit.to_ascii_uppercase()] {
                    places[usize::from(unit) * words + word] |= bit;
                }
            }
        }
    }
    // Up to which places the part is there, where the text is read to.
    let mut there = vec![0_u64; words];
    for (at, byte) in text.iter().enumerate() {
        let mut begins = 1;
        let places = &places[usize::from(*byte) * words..];
        for ((there, place), any) in there.iter_mut().zip(places).zip(&anywhere) {
            let goes_on = *there >> 63;
            *there = (*there << 1 | begins) & (place | any);
            begins = goes_on;
        }
        if there[words - 1] >> (last % 64) & 1 == 1 {
            return Some(at + 1);
        }
    }
    None
}
