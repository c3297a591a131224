//! The documents of the index: one for each file and folder, and one for each indexed bucket.

use crate::{
    find::photos::{self, is_photo},
    kind::Kind,
    mode::Mode,
    terms,
};
use holdfast_core::ids::{BucketId, NodeId, VersionId};
use holdfast_gateway_bucket::{author::Author, properties::Properties};
use holdfast_gateway_convert::{Format, Refusal};
use holdfast_gateway_index::Document;
use holdfast_meta_raft_machine::{
    names::FileShown,
    node_state::NodeState,
    records::{AUTHOR, ENCRYPTION},
};
use serde::{Deserialize, Serialize};

/// The exact values by which documents are filtered. Only files and folders have a `bucket` keyword.
pub(crate) mod keyword {
    use super::Stage;
    use crate::kind::Kind;
    use holdfast_core::ids::{BucketId, NodeId};
    use holdfast_gateway_convert::Program;
    use holdfast_gateway_index::TERM_BYTES_MAX;

    pub const BUCKET_STATE: &str = "bucket-state";
    pub const FILE: &str = "file";
    pub const PHOTO: &str = "photo";
    pub const HAS_TEXT: &str = "text:stored";
    /// The text is not extracted yet, but will be soon. Scans are not included: they may wait for tesseract.
    pub const PENDING: &str = "text:pending";
    /// The extraction has a final result, which files with the same content can take.
    pub const SETTLED: &str = "text:settled";
    pub const UNREADABLE: &str = "text:unreadable";

    fn cut(mut keyword: String) -> String {
        while keyword.len() > TERM_BYTES_MAX {
            keyword.pop();
        }
        keyword
    }

    pub fn bucket(bucket: BucketId) -> String {
        format!("bucket:{bucket}")
    }

    /// Of everything below a folder, at any depth. The bucket's root has none.
    pub fn folder(folder: NodeId) -> String {
        format!("folder:{folder}")
    }

    /// Of everything below `folder`, as indexed while that was in `parent`. It tells what a move left outdated.
    pub fn placement(parent: NodeId, folder: NodeId) -> String {
        format!("placement:{parent}/{folder}")
    }

    pub fn node(node: NodeId) -> String {
        format!("node:{node}")
    }

    pub fn kind(kind: Kind) -> String {
        format!("kind:{}", kind.name())
    }

    /// Takes the result of `terms::extension`.
    pub fn extension(extension: &str) -> String {
        cut(format!("extension:{extension}"))
    }

    /// The user who saved the current version.
    pub fn person(user: &str) -> String {
        cut(format!("person:{user}"))
    }

    pub fn generation(generation: u64) -> String {
        format!("generation:{generation}")
    }

    pub fn content(key: &str) -> String {
        format!("content:{key}")
    }

    pub fn waiting(stage: Stage) -> String {
        format!("waiting:{stage:?}")
    }

    pub fn postponed_in(round: u64) -> String {
        format!("postponed:{round}")
    }

    /// The extraction needs a program that was missing, or with `None` the sandbox.
    pub fn needs(stage: Stage, program: Option<Program>) -> String {
        format!("needs:{stage:?}:{}", program.map_or("sandbox", |program| program.name()))
    }
}

/// A file or folder as it was indexed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub bucket: BucketId,
    pub node: NodeId,
    /// Outermost first, without the bucket's root.
    pub ancestors: Vec<NodeId>,
    pub name: String,
    /// Of the bucket's latest walk when this was written.
    pub generation: u64,
    /// `None` for a folder.
    pub file: Option<FileRecord>,
    /// `None` if the content is not indexed.
    pub text: Option<Text>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileRecord {
    pub version: VersionId,
    pub bytes: u64,
    /// The time that the writer gave, or else `saved_ms`.
    pub modified_ms: i64,
    pub saved_ms: u64,
    pub author: Option<String>,
    pub is_encrypted: bool,
}

/// The extraction of a file's text.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Text {
    /// See [`content_key`].
    pub key: String,
    pub stage: Stage,
    pub state: TextState,
    /// The length of the stored text.
    pub bytes: usize,
    /// Attempts that ran out of wall time.
    #[serde(default)]
    pub timeouts: u8,
    /// When a picture or a video was taken, in seconds since 1970, if its content says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub taken: Option<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Stage {
    Quick,
    /// May need LibreOffice.
    Conversion,
    /// Needs OCR.
    Scan,
    /// Reads when a picture or a video was taken. A picture is scanned afterwards.
    Date,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TextState {
    Waiting,
    /// Failed for a passing reason in this round of retries.
    Postponed(u64),
    Done,
    Refused(Refusal),
}

impl Stage {
    /// `None` for a format without text.
    fn first(format: Format) -> Option<Self> {
        match format {
            Format::Text | Format::Html | Format::Mail | Format::Outlook | Format::Office | Format::Pdf => {
                Some(Self::Quick)
            }
            Format::LegacyOffice | Format::Slides => Some(Self::Conversion),
            Format::Image | Format::Heif | Format::Video => Some(Self::Date),
            Format::Svg => None,
        }
    }
}

impl Text {
    /// The keyword of a refusal that a change of the host can lift.
    fn needs(&self) -> Option<String> {
        if let TextState::Refused(Refusal::MissingProgram(program)) = &self.state {
            return Some(keyword::needs(self.stage, Some(*program)));
        }
        (self.state == TextState::Refused(Refusal::NoSandbox)).then(|| keyword::needs(self.stage, None))
    }

    pub fn is_settled(&self) -> bool {
        matches!(self.state, TextState::Done | TextState::Refused(_)) && self.needs().is_none()
    }

    fn keywords(&self) -> Vec<String> {
        let mut keywords = vec![keyword::content(&self.key)];
        let is_waiting = matches!(self.state, TextState::Waiting | TextState::Postponed(_));
        let is_scan = self.stage == Stage::Scan;
        let is_refused = matches!(self.state, TextState::Refused(_));
        let flags = [
            (keyword::HAS_TEXT, self.bytes > 0),
            (keyword::PENDING, is_waiting && matches!(self.stage, Stage::Quick | Stage::Conversion)),
            (keyword::SETTLED, self.is_settled()),
            (keyword::UNREADABLE, is_refused && self.bytes == 0 && (!is_scan || self.is_settled())),
        ];
        keywords.extend(flags.into_iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag.to_owned()));
        keywords.extend(is_waiting.then(|| keyword::waiting(self.stage)));
        keywords.extend(self.needs());
        if let TextState::Postponed(round) = self.state {
            keywords.push(keyword::postponed_in(round));
        }
        keywords
    }
}

/// Names the text of a file: files with equal keys have equal texts. `None` for a folder or an unknown format. A stored
/// text is current if its key equals this one.
///
/// Buckets share no texts. Otherwise fast indexing would tell a user that another owner has the same file.
pub(crate) fn content_key(state: &NodeState) -> Option<String> {
    let file = state.named.file.as_ref()?;
    let format = Format::of(&String::from_utf8_lossy(&state.named.name))?.name();
    Some(match file.content {
        Some(hash) => format!("{format}:{}-{}", state.bucket, hex::encode(hash)),
        None => format!("{format}:{}-{}-{}", state.named.node, file.version, file.modified_ms),
    })
}

impl FileRecord {
    fn of(file: &FileShown, state: &NodeState) -> Self {
        let documents = &state.extra.documents;
        let mtime_ns = Properties::parse(file.described.as_deref()).mtime_ns;
        let author = documents.get(AUTHOR).and_then(|text| Author::parse(text));
        Self {
            version: file.version,
            bytes: file.bytes,
            modified_ms: mtime_ns.map_or(file.modified_ms as i64, |ns| ns.div_euclid(1_000_000)),
            saved_ms: file.modified_ms,
            author: author.map(|author| author.user).filter(|user| !user.is_empty()),
            is_encrypted: documents.contains_key(ENCRYPTION),
        }
    }
}

impl Record {
    /// The record of a node whose text is not extracted yet.
    pub fn of(state: &NodeState, mode: Mode, generation: u64) -> Self {
        let name = String::from_utf8_lossy(&state.named.name).into_owned();
        let file = state.named.file.as_ref();
        let has_content =
            file.is_some_and(|file| file.bytes > 0 && !Properties::parse(file.described.as_deref()).link);
        let stage =
            Format::of(&name).and_then(Stage::first).filter(|_| has_content && mode.covers(&state.extra));
        let text = stage.and_then(|stage| {
            let key = content_key(state)?;
            Some(Text { key, stage, state: TextState::Waiting, bytes: 0, timeouts: 0, taken: None })
        });
        Self {
            bucket: state.bucket,
            node: state.named.node,
            ancestors: state.ancestors.clone(),
            name,
            generation,
            file: file.map(|file| FileRecord::of(file, state)),
            text,
        }
    }

    /// The id of a node's document.
    pub fn id(node: NodeId) -> String {
        node.to_string()
    }

    pub fn parse(record: &str) -> Option<Self> {
        serde_json::from_str(record).ok()
    }

    pub fn content_key(&self) -> Option<&str> {
        self.text.as_ref().map(|text| text.key.as_str())
    }

    pub fn text_bytes(&self) -> usize {
        self.text.as_ref().map_or(0, |text| text.bytes)
    }

    /// When a photo was taken, or else when the file was modified, in seconds since 1970.
    pub fn taken(&self) -> i64 {
        let modified = self.file.as_ref().map_or(0, |file| file.modified_ms.div_euclid(1000));
        self.text.as_ref().and_then(|text| text.taken).unwrap_or(modified)
    }

    pub fn keywords(&self) -> Vec<String> {
        let mut keywords = vec![
            keyword::bucket(self.bucket),
            keyword::node(self.node),
            keyword::kind(Kind::of(&self.name, self.file.is_none())),
            keyword::generation(self.generation),
        ];
        let parents = std::iter::once(&NodeId::ROOT).chain(&self.ancestors);
        for (parent, folder) in parents.zip(&self.ancestors) {
            keywords.extend([keyword::folder(*folder), keyword::placement(*parent, *folder)]);
        }
        if let Some(file) = &self.file {
            keywords.push(keyword::FILE.to_owned());
            keywords.extend(is_photo(&self.name).then(|| keyword::PHOTO.to_owned()));
            keywords.extend(terms::extension(&self.name).as_deref().map(keyword::extension));
            keywords.extend(file.author.as_deref().map(keyword::person));
        }
        keywords.extend(self.text.iter().flat_map(Text::keywords));
        keywords
    }

    /// Splits the name and the text into terms, which is heavy work. A folder's numbers are 0.
    pub fn document(&self, text: String) -> Document {
        let file = self.file.as_ref();
        Document {
            id: Self::id(self.node),
            record: serde_json::to_string(self).unwrap_or_default(),
            keywords: self.keywords(),
            name: terms::of_name(&self.name),
            name_grams: terms::grams_of_name(&self.name),
            content: terms::of_text(&text),
            text,
            bytes: file.map_or(0, |file| file.bytes as i64),
            modified: file.map_or(0, |file| file.modified_ms),
            saved: file.map_or(0, |file| file.saved_ms as i64),
            taken: file.map_or(0, |_| photos::position(self.taken(), self.node)),
        }
    }
}

/// How far a bucket is indexed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct BucketState {
    pub bucket: BucketId,
    /// Tells the bucket from one with the same id in another cluster, or before a restore.
    pub created_ms: u64,
    pub mode: Mode,
    pub generation: u64,
    /// The first pass has ended, so the index has every name up to `cursor`.
    pub is_complete: bool,
    /// The number of the next journal record to read.
    pub cursor: u64,
    /// Identifies the record before `cursor`, to notice a journal that has diverged.
    pub mark: Option<Mark>,
    /// The remaining work of the first pass.
    pub walks: Vec<Walk>,
    /// Moved folders, below which documents may have outdated ancestors.
    pub moved: Vec<NodeId>,
}

/// The raft index, the node and the version of a journal record.
pub(crate) type Mark = (u64, NodeId, VersionId);

/// A walk over all names below a folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Walk {
    pub folder: NodeId,
    /// The last name that was read, relative to the folder.
    pub after: Vec<u8>,
}

impl BucketState {
    pub fn id(bucket: BucketId) -> String {
        format!("bucket-{bucket}")
    }

    pub fn parse(record: &str) -> Option<Self> {
        serde_json::from_str(record).ok()
    }

    /// `saved` holds the bucket's id, so that all states can be read in pages.
    pub fn document(&self) -> Document {
        Document {
            id: Self::id(self.bucket),
            record: serde_json::to_string(self).unwrap_or_default(),
            keywords: vec![keyword::BUCKET_STATE.to_owned()],
            saved: self.bucket.0 as i64,
            ..Document::default()
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use holdfast_gateway_convert::Program;
    use holdfast_meta_raft_machine::{names::Named, records::Extra};

    /// A file in the folder 11, which is in the folder 10.
    pub fn file_state(node: u64, name: &str, content: u8) -> NodeState {
        let file = FileShown {
            version: VersionId(node),
            bytes: 5,
            modified_ms: 1000,
            content: Some([content; 32]),
            described: None,
        };
        NodeState {
            bucket: BucketId(1),
            key: format!("a/b/{name}").into_bytes(),
            ancestors: vec![NodeId(10), NodeId(11)],
            named: Named { node: NodeId(node), parent: NodeId(11), name: name.into(), file: Some(file) },
            extra: Extra::default(),
        }
    }

    #[test]
    fn the_content_key_depends_on_the_hash_and_the_format() {
        let key = content_key(&file_state(20, "a.txt", 1));
        assert_eq!(key, content_key(&file_state(21, "b.txt", 1)));
        assert_ne!(key, content_key(&file_state(20, "a.txt", 2)));
        assert_ne!(key, content_key(&file_state(20, "a.pdf", 1)));
        assert_ne!(key, content_key(&NodeState { bucket: BucketId(999), ..file_state(20, "a.txt", 1) }));
        let without_hash = |node| {
            let mut state = file_state(node, "a.txt", 1);
            state.named.file.as_mut().expect("a file").content = None;
            content_key(&state)
        };
        assert_ne!(without_hash(20), without_hash(21));
    }

    #[test]
    fn only_covered_contents_wait_for_extraction() {
        for (name, is_encrypted, mode, stage) in [
            ("a.docx", false, Mode::Contents, Some(Stage::Quick)),
            ("a.doc", false, Mode::Contents, Some(Stage::Conversion)),
            ("a.png", false, Mode::Contents, Some(Stage::Date)),
            ("a.svg", false, Mode::Contents, None),
            ("a.docx", false, Mode::Names, None),
            ("a.docx", true, Mode::Contents, None),
            ("a.docx", true, Mode::AllContents, Some(Stage::Quick)),
        ] {
            let mut state = file_state(20, name, 1);
            state.extra.documents.extend(is_encrypted.then(|| (ENCRYPTION.to_owned(), "{}".to_owned())));
            let record = Record::of(&state, mode, 1);
            assert_eq!(record.text.as_ref().map(|text| text.stage), stage, "{name} {mode:?}");
            assert_eq!(Record::parse(&record.document(String::new()).record), Some(record));
        }
    }

    #[test]
    fn a_missing_program_is_not_final_and_makes_no_picture_unreadable() {
        let missing = |program| TextState::Refused(Refusal::MissingProgram(program));
        for (stage, state, is_settled, is_unreadable) in [
            (Stage::Quick, TextState::Done, true, false),
            (Stage::Quick, TextState::Postponed(1), false, false),
            (Stage::Quick, TextState::Refused(Refusal::Protected), true, true),
            (Stage::Quick, missing(Program::Poppler), false, true),
            (Stage::Scan, missing(Program::Tesseract), false, false),
        ] {
            let text = Text { key: "key".to_owned(), stage, state, bytes: 0, timeouts: 0, taken: None };
            let has = |flag: &str| text.keywords().iter().any(|keyword| keyword == flag);
            assert_eq!(
                (has(keyword::SETTLED), has(keyword::UNREADABLE)),
                (is_settled, is_unreadable),
                "{text:?}"
            );
        }
    }
}
