//! Names from providers: comparing DNs, showing directory IDs, and choosing user names.

use crate::{OWNER, Records};

/// Lower-case letters with diacritics, and their usual spelling in ASCII.
const TRANSLITERATIONS: [(&str, &str); 24] = [
    ("äæ", "ae"),
    ("öøœ", "oe"),
    ("ü", "ue"),
    ("ß", "ss"),
    ("þ", "th"),
    ("àáâãåāăą", "a"),
    ("çćč", "c"),
    ("ďđð", "d"),
    ("èéêëēėęě", "e"),
    ("ğģ", "g"),
    ("ìíîïīįı", "i"),
    ("ķ", "k"),
    ("ĺļľł", "l"),
    ("ñńņň", "n"),
    ("òóôõōő", "o"),
    ("ŕř", "r"),
    ("śşšș", "s"),
    ("ţťț", "t"),
    ("ùúûūůűų", "u"),
    ("ŵ", "w"),
    ("ýÿ", "y"),
    ("źżž", "z"),
    ("ĳ", "ij"),
    ("'’", ""),
];

/// Leaves room for a suffix within the 64 characters of a user name.
const STEM_MAX: usize = 56;

/// One spelling for all that mean the same DN (RFC 4514). Case, spaces around separators and the form of escapes do not count.
pub(super) fn canonical_dn(dn: &str) -> String {
    let (mut canonical, mut part, mut rest) = (String::new(), Vec::new(), dn.as_bytes());
    let mut is_value = false;
    let finish = |part: &[u8]| {
        let text = String::from_utf8_lossy(part).trim().to_lowercase();
        text.replace('\\', r"\5c").replace(',', r"\2c").replace('+', r"\2b").replace('=', r"\3d")
    };
    while let Some((&byte, after)) = rest.split_first() {
        rest = after;
        if byte == b'\\' {
            let decoded = rest.get(..2).and_then(|digits| hex::decode(digits).ok());
            let length = if decoded.is_some() { 2 } else { rest.len().min(1) };
            part.extend(decoded.unwrap_or_else(|| rest[..length].to_vec()));
            rest = &rest[length..];
        } else if byte == b',' || byte == b'+' || (byte == b'=' && !is_value) {
            canonical.push_str(&finish(&part));
            canonical.push(char::from(byte));
            part.clear();
            is_value = byte == b'=';
        } else {
            part.push(byte);
        }
    }
    canonical + finish(&part).as_str()
}

/// A directory entry's ID as text, or as a GUID in Active Directory's byte order.
pub(super) fn readable_id(id: &[u8]) -> Option<String> {
    if let Some(text) = str::from_utf8(id).ok().filter(|text| !text.contains(char::is_control)) {
        return Some(text.to_owned());
    }
    let mut guid = <[u8; 16]>::try_from(id).ok()?;
    for field in [0..4, 4..6, 6..8] {
        guid[field].reverse();
    }
    Some([0..4, 4..6, 6..8, 8..10, 10..16].map(|field| hex::encode(&guid[field])).join("-"))
}

/// Text without control characters, of at most 100 characters. `None` if it is blank.
pub(super) fn display_name(name: Option<&str>) -> Option<String> {
    let name = name.filter(|name| !name.trim().is_empty())?;
    Some(name.chars().filter(|letter| !letter.is_control()).take(100).collect())
}

/// A valid user name that is close to the wanted one, and that nobody has or had.
pub(crate) fn free_name(records: &Records, wanted: &str) -> String {
    let mut stem = String::new();
    for letter in wanted.trim().to_lowercase().chars().take(STEM_MAX) {
        match TRANSLITERATIONS.iter().find(|(letters, _)| letters.contains(letter)) {
            Some((_, ascii)) => stem.push_str(ascii),
            None if letter.is_ascii_alphanumeric() || ".@_-".contains(letter) => stem.push(letter),
            // A combining accent.
            None if ('\u{300}'..='\u{36f}').contains(&letter) => {}
            None => stem.push('-'),
        }
    }
    stem.truncate(STEM_MAX);
    if !stem.bytes().any(|byte| byte.is_ascii_alphanumeric()) {
        stem = "user".to_owned();
    }
    let is_free = |name: &String| {
        name != OWNER && !["user", "gone"].iter().any(|kind| records.contains_key(&format!("{kind}/{name}")))
    };
    std::iter::once(stem.clone())
        .chain((2..).map(|number| format!("{stem}-{number}")))
        .find(is_free)
        .unwrap_or(stem)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    #[test]
    fn spellings_of_a_dn_are_equal_and_other_dns_are_not() {
        for (left, right, expected) in [
            (r"cn=Sales\, North,dc=org", r"CN=sales\2C north, DC=org", true),
            (r"cn=J\C3\9Crgen,dc=org", "cn = jürgen ,dc=org", true),
            (r"cn=a\=b", "cn=a=b", true),
            (r"cn=a\,ou=b,dc=org", "cn=a,ou=b,dc=org", false),
            (r"cn=a\\2Cb", r"cn=a\2Cb", false),
        ] {
            assert_eq!(canonical_dn(left) == canonical_dn(right), expected, "{left} and {right}");
        }
    }

    #[test]
    fn the_canonical_form_of_any_text_is_stable() {
        let (mut random, pieces) = (StdRng::seed_from_u64(1), ["\\", ",", "=", "+", " ", "2", "C", "Ü", "x"]);
        for _ in 0..5000 {
            let text: String = (0..12).map(|_| pieces[random.random_range(0..pieces.len())]).collect();
            assert_eq!(canonical_dn(&canonical_dn(&text)), canonical_dn(&text), "{text}");
        }
    }

    #[test]
    fn names_and_ids_stay_readable() {
        for (wanted, name) in
            [("Jürgen", "juergen"), ("José Ñ", "jose-n"), ("李", "user"), ("holdfast", "holdfast-2")]
        {
            assert_eq!(free_name(&Records::default(), wanted), name);
        }
        assert_eq!(readable_id(b"1b4e-28ba").as_deref(), Some("1b4e-28ba"));
        let guid: Vec<u8> = (0..16).collect();
        assert_eq!(readable_id(&guid).as_deref(), Some("03020100-0504-0706-0809-0a0b0c0d0e0f"));
    }
}
