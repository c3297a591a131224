//! Who saved a version, for the version history and the activity feed.

/// The user and the device that saved a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Author {
    /// A user's name, or an ARN. Empty for an anonymous request.
    pub user: String,
    pub device: String,
}

impl Author {
    /// Reads the version's [`AUTHOR`](holdfast_meta_raft_machine::records::AUTHOR) document.
    pub fn parse(document: &str) -> Option<Self> {
        let (user, device) = document.split_once('\n')?;
        Some(Self { user: user.to_owned(), device: device.to_owned() })
    }

    pub fn to_document(&self) -> String {
        format!("{}\n{}", self.user, self.device)
    }
}
