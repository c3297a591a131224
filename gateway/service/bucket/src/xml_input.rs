//! Rewrites an XML request body in the plain form that s3s reads correctly.
//!
//! s3s drops CDATA sections, compares names with their namespace prefixes, reads only UTF-8, keeps carriage returns, and rejects
//! most character references above U+FFFF. Unless a body is normalized first, it can name another key than its sender meant.

use holdfast_core::text;
use quick_xml::{
    Reader,
    escape::{resolve_xml_entity, unescape},
    events::{BytesRef, BytesStart, Event},
};
use std::{borrow::Cow, fmt::Display};
use thiserror::Error;

const S3_NAMESPACES: [&str; 2] =
    ["http://s3.amazonaws.com/doc/2006-03-01/", "http://awss3control.amazonaws.com/doc/2018-08-20/"];
const XSI_NAMESPACE: &str = "http://www.w3.org/2001/XMLSchema-instance";

/// The most namespace prefixes in scope at once. This bounds the time to resolve one.
const PREFIXES_MAX: usize = 64;

/// Why a body cannot be read.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("The XML you provided was not well-formed or did not validate against our published schema: {0}")]
pub struct XmlError(String);

fn invalid(reason: impl Display) -> XmlError {
    // The reason can quote the body.
    XmlError(text::in_one_line(&reason.to_string().chars().take(200).collect::<String>()))
}

/// A document in plain form.
#[derive(Debug)]
pub struct Normalized {
    /// UTF-8 without a prolog, comments, CDATA sections or namespaces.
    pub text: String,
    /// Whether s3s would read the original differently, or not at all.
    pub differs: bool,
}

/// Normalizes a document.
///
/// # Errors
/// If it is not well-formed, has an unsupported encoding, defines entities, or has an element of a foreign namespace.
pub fn normalize(bytes: &[u8]) -> Result<Normalized, XmlError> {
    let source = decode(bytes)?;
    let mut writer = Writer { differs: source.as_bytes() != bytes, ..Writer::default() };
    let mut reader = Reader::from_str(&source);
    reader.config_mut().expand_empty_elements = true;
    loop {
        match reader.read_event().map_err(invalid)? {
            Event::Start(start) | Event::Empty(start) => writer.start(&start)?,
            Event::End(end) => writer.end(end.local_name().into_inner()),
            Event::Text(text) => writer.text(&text),
            Event::CData(text) => {
                writer.differs = true;
                writer.text(&text);
            }
            Event::GeneralRef(reference) => writer.reference(&reference)?,
            Event::DocType(definition) => {
                // An external DTD is never fetched. These declarations would change the document's content.
                if ["<!ENTITY", "<!ATTLIST"].iter().any(|declaration| definition.contains(declaration)) {
                    return Err(invalid("entity and attribute definitions are not accepted"));
                }
            }
            Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
            Event::Eof if writer.depth > 0 => return Err(invalid("an element is not closed")),
            Event::Eof => return Ok(Normalized { text: writer.out, differs: writer.differs }),
        }
    }
}

/// The lowercase encoding in the XML declaration at the start of `bytes`, and whether the version is 1.1.
fn declaration(bytes: &[u8]) -> (Option<String>, bool) {
    if !bytes.starts_with(b"<?xml") {
        return (None, false);
    }
    let Ok(Event::Decl(declared)) = Reader::from_reader(bytes).read_event() else { return (None, false) };
    let encoding = declared.encoding().and_then(Result::ok);
    let encoding = encoding.map(|name| name.to_ascii_lowercase());
    (encoding, declared.version().is_ok_and(|version| version == "1.1"))
}

/// Decodes a document and normalizes its line ends (XML 1.0, sections 2.11 and 4.3.3).
fn decode(bytes: &[u8]) -> Result<String, XmlError> {
    // A byte order mark, or the zero bytes of UTF-16, hide the declaration here and decide the encoding instead.
    let declared = declaration(bytes).0.filter(|_| !bytes.is_ascii());
    let unicode: Cow<'_, [u8]> = match declared.as_deref() {
        // Some libraries declare UTF-16 and send UTF-8.
        None | Some("utf-8" | "utf8" | "utf-16") => bytes.into(),
        Some("iso-8859-1" | "latin1") => {
            bytes.iter().copied().map(char::from).collect::<String>().into_bytes().into()
        }
        Some(other) => return Err(invalid(format!("the encoding {other} is not supported; send UTF-8"))),
    };
    // This replaces CRLF.
    let mut decoded = text::decode(&unicode).map_err(|_| invalid("the body is not UTF-8 or UTF-16"))?;
    if decoded.contains('\0') {
        return Err(invalid("the body contains a zero character"));
    }
    if declaration(decoded.as_bytes()).1 {
        decoded = decoded.replace("\r\u{85}", "\n").replace(['\u{85}', '\u{2028}'], "\n");
    }
    Ok(if decoded.contains('\r') { decoded.replace('\r', "\n") } else { decoded })
}

/// A namespace prefix that the element at `depth` declares.
struct Binding {
    depth: usize,
    prefix: String,
    namespace: String,
}

#[derive(Default)]
struct Writer {
    out: String,
    differs: bool,
    depth: usize,
    bindings: Vec<Binding>,
    /// The namespace of the root element, if that has a prefix.
    root_namespace: Option<String>,
}

impl Writer {
    fn namespace(&self, prefix: &str) -> Option<&str> {
        let binding = self.bindings.iter().rev().find(|binding| binding.prefix == prefix);
        binding.map(|binding| binding.namespace.as_str())
    }

    fn start(&mut self, start: &BytesStart<'_>) -> Result<(), XmlError> {
        self.depth += 1;
        let mut types = Vec::new();
        for attribute in start.attributes().with_checks(false) {
            let attribute = attribute.map_err(invalid)?;
            let (name, written) = (attribute.key.into_inner(), &attribute.value);
            let value = || unescape(written).map(Cow::into_owned).map_err(invalid);
            match name.split_once(':') {
                Some(("xmlns", prefix)) => {
                    let (depth, prefix) = (self.depth, prefix.to_owned());
                    self.bindings.push(Binding { depth, prefix, namespace: value()? });
                }
                Some((prefix, "type")) => types.push((prefix, value()?, written.contains('&'))),
                Some(_) | None => {}
            }
            if self.bindings.len().max(types.len()) > PREFIXES_MAX {
                return Err(invalid(format!("more than {PREFIXES_MAX} namespace prefixes are in use")));
            }
        }
        let name = self.local_name(start.name().into_inner())?;
        self.out.extend(["<", name]);
        // The type of a grantee is the only attribute that S3 reads. Its value is a name, and may have a prefix too.
        let is_xsi = |prefix: &str| prefix == "xsi" || self.namespace(prefix) == Some(XSI_NAMESPACE);
        if let Some((prefix, value, has_references)) = types.iter().find(|(prefix, ..)| is_xsi(prefix)) {
            let local = value.rsplit(':').next().unwrap_or_default();
            self.differs |= *prefix != "xsi" || local != value || *has_references;
            self.out.push_str(" xsi:type=\"");
            self.text(local);
            self.out.push('"');
        }
        self.out.push('>');
        Ok(())
    }

    /// An element's name without its prefix.
    fn local_name<'a>(&mut self, name: &'a str) -> Result<&'a str, XmlError> {
        let Some((prefix, local)) = name.split_once(':') else { return Ok(name) };
        self.differs = true;
        if self.out.is_empty() {
            self.root_namespace = self.namespace(prefix).map(str::to_owned);
        }
        let is_own = |uri: &str| S3_NAMESPACES.contains(&uri) || self.root_namespace.as_deref() == Some(uri);
        match self.namespace(prefix) {
            Some(uri) if is_own(uri) && !local.contains(':') => Ok(local),
            Some(_) => Err(invalid(format!("the element {name} is not in the namespace of S3"))),
            None => Err(invalid(format!("the namespace prefix of {name} is not declared"))),
        }
    }

    fn end(&mut self, local_name: &str) {
        self.out.extend(["</", local_name, ">"]);
        while self.bindings.pop_if(|binding| binding.depth == self.depth).is_some() {}
        self.depth = self.depth.saturating_sub(1);
    }

    /// Writes character data. Like s3s, it ignores any outside the root element.
    fn text(&mut self, text: &str) {
        if self.depth == 0 {
            return;
        }
        for letter in text.chars() {
            match letter {
                '&' => self.out.push_str("&amp;"),
                '<' => self.out.push_str("&lt;"),
                '"' => self.out.push_str("&quot;"),
                '\r' => self.out.push_str("&#13;"),
                _ => self.out.push(letter),
            }
        }
    }

    fn reference(&mut self, reference: &BytesRef<'_>) -> Result<(), XmlError> {
        let name: &str = reference;
        match reference.resolve_char_ref().map_err(invalid)? {
            Some(letter @ ('\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..)) => {
                self.differs |= letter > '\u{ffff}';
                self.text(letter.encode_utf8(&mut [0; 4]));
            }
            Some(_) => return Err(invalid(format!("&{name}; is not an XML character"))),
            None => {
                let undefined = || invalid(format!("the entity &{name}; is not defined"));
                self.text(resolve_xml_entity(name).ok_or_else(undefined)?);
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::xml::from_xml;
    use proptest::prelude::*;
    use s3s::dto::Delete;

    fn key_in(document: &str) -> Option<String> {
        Some(from_xml::<Delete>(document)?.objects.first()?.key.clone())
    }

    proptest! {
        /// Every mix of forms gives the key that an XML parser reads, and `differs` never misses a misreading by s3s.
        #[test]
        fn all_forms_of_a_key_are_read_alike(pieces in prop::collection::vec((0..6_u8, "[a&<>\"\\] \n\rü😀]"), 1..8)) {
            let write = |(form, piece): &(u8, String)| {
                let code = piece.chars().next().map_or(0, u32::from);
                let plain = quick_xml::escape::escape(piece);
                match form {
                    _ if piece == "\r" => "&#13;".to_owned(),
                    0 => format!("<![CDATA[{piece}]]>"),
                    1 => format!("&#{code};"),
                    2 => format!("&#x{code:x};"),
                    3 => format!("<!-- & -->{plain}<?pi <?>"),
                    _ => plain.into_owned(),
                }
            };
            let key: String = pieces.iter().map(|(_, piece)| piece.as_str()).collect();
            let written: String = pieces.iter().map(write).collect();
            let document = format!("<Delete><Object><Key>{written}</Key></Object></Delete>");
            let normalized = normalize(document.as_bytes()).expect("valid XML");
            prop_assert_eq!(key_in(&normalized.text), Some(key.clone()));
            prop_assert!(normalized.differs || key_in(&document) == Some(key));
        }
    }
}
