//! Who saved a version, for the version history and the activity feed.

use holdfast_gateway_identity::Identities;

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

    /// [`parse`](Self::parse) for people to see. A deleted user with an alias has no device, whose name could tell who it was.
    pub fn shown(identities: &Identities, document: &str) -> Option<Self> {
        let author = Self::parse(document)?;
        Some(identities.alias_of(&author.user).map_or(author, |user| Self { user, device: String::new() }))
    }

    pub fn to_document(&self) -> String {
        format!("{}\n{}", self.user, self.device)
    }
}
