//! Cache keys. A client can neither choose a key nor make two contents share one.

use crate::REVISION;
use futures::TryStreamExt;
use holdfast_gateway_convert::{Format, Job};
use holdfast_gateway_files::{GatewayError, OpenFile};
use holdfast_meta_raft_machine::records::Content;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Key(pub blake3::Hash);

impl Key {
    /// Identifies a version's bytes. The server names segments, they never change, and copies share them.
    pub(crate) async fn of_content(file: &OpenFile) -> Result<Self, GatewayError> {
        let mut hasher = blake3::Hasher::new();
        match &file.version.content {
            Content::Segments(segments) => {
                hasher.update(b"segments");
                for segment in segments {
                    hasher.update(segment.id.as_bytes()).update(&segment.bytes.to_le_bytes());
                }
            }
            // Inline contents have about a kilobyte at most.
            Content::Inline => {
                hasher.update(b"inline");
                let mut content = file.read(0..file.version.bytes).await?;
                while let Some(piece) = content.try_next().await? {
                    hasher.update(&piece);
                }
            }
        }
        Ok(Self(hasher.finalize()))
    }

    /// Identifies the result of `job` on this content. The same bytes may be readable in only one format.
    pub(crate) fn of_result(self, format: Format, job: Job) -> Self {
        let job = match job {
            Job::Thumbnail { side } => side.to_string(),
            Job::Pdf => "pdf".to_owned(),
            Job::Data => "data".to_owned(),
            Job::Attachment { message, attachment } => format!("attachment {message} {attachment}"),
            Job::Text => "text".to_owned(),
            Job::Ocr => "ocr".to_owned(),
        };
        let label = format!("{REVISION} {} {job}", format.name());
        Self(blake3::keyed_hash(self.0.as_bytes(), label.as_bytes()))
    }

    #[cfg(test)]
    pub(crate) fn sample(number: u8) -> Self {
        Self(blake3::hash(&[number]))
    }
}
