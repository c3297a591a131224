//! Tells the kinds of zipped documents apart by their content.

use std::fs::File;

use super::{archive::Archive, epub, ooxml, open_document, read_start, sink::Sink};
use crate::Refusal;

pub(super) fn extract(input: &File, sink: &mut Sink) -> Result<(), Refusal> {
    match read_start(input, 2)?.as_slice() {
        // File managers create new documents as empty files.
        b"" => return Ok(()),
        b"PK" => {}
        _ if is_encrypted_package(input) => return Err(Refusal::Protected),
        _ => return Err(Refusal::Unsupported),
    }
    let archive = Archive::open(input)?;
    if archive.contains(ooxml::ROOT_RELATIONSHIPS) {
        ooxml::extract(&archive, sink)?;
    } else if archive.contains(epub::CONTAINER) {
        epub::extract(&archive, sink);
    } else if open_document::is_encrypted(&archive) {
        return Err(Refusal::Protected);
    } else {
        open_document::extract(&archive, sink);
    }
    archive.into_problem().filter(|_| sink.is_empty()).map_or(Ok(()), Err)
}

/// Office stores an encrypted document in a compound file (MS-OFFCRYPTO).
fn is_encrypted_package(input: &File) -> bool {
    cfb::CompoundFile::open(input).is_ok_and(|file| file.is_stream("/EncryptedPackage"))
}
