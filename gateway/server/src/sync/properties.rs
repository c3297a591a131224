//! A file's time and mode. They are one document, and change without a new version: who changes the one leaves the other as it is
//! by then.

use super::{At, Refused, Session, refuse};
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_meta_raft_machine::{
    ask::VersionsOf,
    command::{Command, TreeChange},
    records::FILE,
};
use holdfast_proto::sync::{Properties, failure::Code};
use serde::{Deserialize, Serialize};

/// A file's path, and its newest version.
type Newest = (Vec<u8>, (NodeId, VersionId));

/// What a file is beside its bytes, as its document says it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Described {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mtime_ns: Option<i64>,
    #[serde(default)]
    executable: bool,
    #[serde(default)]
    link: bool,
}

/// The document of a file.
pub(super) fn describe(properties: &Properties) -> Option<String> {
    let Properties { mtime_ns, executable, link } = *properties;
    serde_json::to_string(&Described { mtime_ns, executable, link }).ok()
}

/// What such a document says.
pub(super) fn read(text: Option<&str>) -> Properties {
    let described = text.and_then(|text| serde_json::from_str(text).ok());
    let Described { mtime_ns, executable, link } = described.unwrap_or_default();
    Properties { mtime_ns, executable, link }
}

/// The document of a file's copy: it is a link, or may be run, as that, and is as new as the copy is.
pub(crate) fn of_copy(text: &str) -> Option<String> {
    let properties = Properties { mtime_ns: None, ..read(Some(text)) };
    describe(&properties).filter(|_| properties.executable || properties.link)
}

impl Session {
    /// The change that gives a file another mode.
    pub(super) async fn marked(
        &self,
        at: &At,
        file: Newest,
        wanted: Properties,
    ) -> Result<TreeChange, Refused> {
        if self.door.s3.is_before(Command::REDESCRIBE_SINCE).await? {
            let (path, on) = file;
            return Ok(TreeChange::Describe { path, on, name: FILE.to_owned(), text: describe(&wanted) });
        }
        self.redescribed(at, file, |was| Properties { mtime_ns: was.mtime_ns.or(wanted.mtime_ns), ..wanted })
            .await
    }

    /// The change that gives it another time.
    pub(super) async fn touched(&self, at: &At, file: Newest, mtime_ns: i64) -> Result<TreeChange, Refused> {
        self.refuse_before(Command::REDESCRIBE_SINCE).await?;
        self.redescribed(at, file, |was| Properties { mtime_ns: Some(mtime_ns), ..was }).await
    }

    /// Refuses a change that is known from a cluster version on, as a gateway of an earlier one does.
    pub(super) async fn refuse_before(&self, version: u32) -> Result<(), Refused> {
        match self.door.s3.is_before(version).await? {
            true => refuse(Code::Malformed, "the cluster is being upgraded"),
            false => Ok(()),
        }
    }

    async fn redescribed(
        &self,
        at: &At,
        (path, on): Newest,
        change: impl FnOnce(Properties) -> Properties,
    ) -> Result<TreeChange, Refused> {
        let question = VersionsOf { bucket: at.bucket.bucket.id, wanted: vec![on] };
        let found = self.door.meta().ask(question).await?.pop().flatten();
        let was = found.and_then(|(_, mut extra)| extra.documents.remove(FILE));
        let text = describe(&change(read(was.as_deref())));
        Ok(TreeChange::Redescribe { path, on, was, text })
    }
}
