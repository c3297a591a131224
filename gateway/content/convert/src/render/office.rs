//! Converts Office files with LibreOffice.

use super::{INPUT, open, read, tool};
use crate::{
    Access, Format, Program, Refusal,
    child::NO_SPACE,
    confine, decode_text,
    program::{Tool, Tools},
    text,
};
use std::{
    fs::{self, File},
    io::Read,
};

/// The name of the result of [`to_pdf`].
pub(super) const PDF: &str = "input.pdf";

/// A spreadsheet can print on many thousands of pages.
const PREVIEW_PAGES_MAX: u32 = 500;

/// LibreOffice exits with this code after it has set up a new profile.
const RESTART: i32 = 81;

/// The libraries of Writer, Calc and Impress, which distributions package separately.
const COMPONENTS: [&str; 3] = ["libswlo.so", "libsclo.so", "libsdlo.so"];

/// The starts of ZIP, compound, RTF, WordPerfect and early Excel files.
const SIGNATURES: [&[u8]; 5] = [b"PK", b"\xd0\xcf\x11\xe0", b"{\\rtf", b"\xffWPC", b"\x09"];

/// The profile's settings as path, name and value: no macros, no linked content and no lock files.
const SETTINGS: [(&str, &str, &str); 7] = [
    ("Common/Security/Scripting", "DisableMacrosExecution", "true"),
    ("Common/Security/Scripting", "MacroSecurityLevel", "3"),
    ("Common/Security/Scripting", "DisableActiveContent", "true"),
    ("Common/Security/Scripting", "BlockUntrustedRefererLinks", "true"),
    ("Common/Misc", "UseLocking", "false"),
    ("Writer/Content/Update", "Link", "2"),
    ("Calc/Content/Update", "Link", "1"),
];

#[derive(Clone, Copy)]
pub(super) enum Pages {
    First,
    All,
}

pub(super) fn to_pdf(tools: &Tools, pages: Pages) -> Result<File, Refusal> {
    let last = match pages {
        Pages::First => 1,
        Pages::All => PREVIEW_PAGES_MAX,
    };
    // This filter exports every kind of document, despite its name.
    let target = format!(r#"pdf:writer_pdf_Export:{{"PageRange":{{"type":"string","value":"1-{last}"}}}}"#);
    convert(tools, &[&target])
}

/// Unlike a PDF, an OpenDocument file has all sheets, notes and the whole text of each cell.
pub(super) fn to_open_document(tools: &Tools) -> Result<File, Refusal> {
    let compound = cfb::CompoundFile::open(open(INPUT)?).ok();
    let has = |name: &str| compound.as_ref().is_some_and(|file| file.is_stream(name));
    let targets: &[&str] = if has("WordDocument") {
        &["odt"]
    } else if has("Workbook") || has("Book") {
        &["ods"]
    } else if has("PowerPoint Document") {
        &["odp"]
    } else {
        &["odt", "ods", "odp", "odg"]
    };
    convert(tools, targets)
}

/// Converts to the first target that suits the kind of document.
fn convert(tools: &Tools, targets: &[&str]) -> Result<File, Refusal> {
    // LibreOffice would open any other file as plain text.
    let head = read(open(INPUT)?, 4096)?;
    if !SIGNATURES.iter().any(|start| head.starts_with(start)) && decode_text(&head).is_none() {
        return Err(Refusal::Damaged);
    }
    if expanded_bytes(open(INPUT)?).is_some_and(|bytes| bytes > EXPANDED_BYTES_MAX) {
        return Err(Refusal::TooLarge);
    }
    let profile = create_profile()?;
    for target in targets {
        let arguments =
            [&profile, "--headless", "--norestore", "--nolockcheck", "--convert-to", target, INPUT];
        let run = || tool::run(tools, Tool::Soffice, &arguments, tool::MESSAGES_BYTES_MAX);
        let first = run()?;
        let finished = if first.code == Some(RESTART) { run()? } else { first };
        let extension = target.split(':').next().unwrap_or(target);
        match finished.success().and_then(|_| open(&format!("{INPUT}.{extension}"))) {
            Err(Refusal::Damaged) => {}
            result => return result,
        }
    }
    Err(cause_of_failure(tools)?)
}

/// LibreOffice would spend all its time on a larger archive. An archive that understates its size meets the time limit.
const EXPANDED_BYTES_MAX: u64 = 1 << 30;

/// The declared size of a ZIP archive's entries. `None` for other files.
fn expanded_bytes(file: File) -> Option<u64> {
    let mut buffer = vec![0; rawzip::RECOMMENDED_BUFFER_SIZE];
    let archive = rawzip::ZipArchive::from_file(file, &mut buffer).ok()?;
    let (mut entries, mut bytes) = (archive.entries(&mut buffer), 0_u64);
    while let Ok(Some(entry)) = entries.next_entry() {
        bytes = bytes.saturating_add(entry.uncompressed_size_hint());
    }
    Some(bytes)
}

/// Returns the argument that selects the profile.
fn create_profile() -> Result<String, Refusal> {
    let items = SETTINGS.map(|(path, name, value)| {
        format!(r#"<item oor:path="/org.openoffice.Office.{path}"><prop oor:name="{name}"><value>{value}</value></prop></item>"#)
    });
    let settings = format!(
        r#"<oor:items xmlns:oor="http://openoffice.org/2001/registry">{}</oor:items>"#,
        items.concat()
    );
    fs::create_dir_all("profile/user")
        .and_then(|()| fs::write("profile/user/registrymodifications.xcu", settings))
        .map_err(|_| Refusal::failed(NO_SPACE))?;
    let path = std::path::absolute("profile").map_err(Refusal::failed)?;
    let escape = |byte: &u8| {
        if byte.is_ascii_alphanumeric() || b"/-._".contains(byte) {
            char::from(*byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    let url: String = path.as_os_str().as_encoded_bytes().iter().map(escape).collect();
    Ok(format!("-env:UserInstallation=file://{url}"))
}

/// LibreOffice gives the same message for every file that it cannot load.
fn cause_of_failure(tools: &Tools) -> Result<Refusal, Refusal> {
    let is_complete = tools
        .path(Tool::Soffice)
        .is_some_and(|path| COMPONENTS.iter().all(|name| path.with_file_name(name).exists()));
    let (compound, package) = (open(INPUT)?, open(INPUT)?);
    confine(Access::OpenFiles)?;
    let is_protected = |format| text::extract(format, &package) == Err(Refusal::Protected);
    Ok(if is_encrypted(compound) || is_protected(Format::Office) || is_protected(Format::Slides) {
        Refusal::Protected
    } else if is_complete {
        Refusal::Damaged
    } else {
        Refusal::MissingProgram(Program::LibreOffice)
    })
}

/// Whether a binary Word or Excel file is encrypted.
fn is_encrypted(file: File) -> bool {
    let Ok(mut compound) = cfb::CompoundFile::open(file) else { return false };
    let mut head = |name: &str| {
        let mut bytes = [0; 28];
        compound.open_stream(name).and_then(|mut stream| stream.read_exact(&mut bytes)).ok().map(|()| bytes)
    };
    // [MS-DOC] `fEncrypted`; [MS-XLS] a `FilePass` record after `BOF` or `WriteProtect`.
    head("WordDocument").is_some_and(|bytes| bytes[11] & 1 == 1)
        || head("Workbook")
            .is_some_and(|bytes| matches!(bytes[20..], [0x2f, 0, ..] | [0x86, 0, 0, 0, 0x2f, 0, ..]))
}
