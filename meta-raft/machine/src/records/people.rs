//! What people may have, and what they let others have.

use super::Record;
use holdfast_core::{
    codec,
    ids::{NodeId, VersionId},
    kv::KvError,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What an owner of buckets stores, where that is limited.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Account {
    /// Bytes of all versions, and of parts of uploads, in all buckets that it owns.
    pub used: u64,
    pub quota: u64,
}
record!(Account, "an account");

/// Users and groups, each with whether it may write.
pub type Members = BTreeMap<String, bool>;

/// A [restricted folder](crate::restrictions).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restriction {
    pub node: NodeId,
    /// Its key, or the key of its trash. `None` once it is purged.
    pub path: Option<Vec<u8>>,
    pub is_deleted: bool,
    pub members: Members,
    /// Earlier keys, oldest first, each with the number of the first journal record after it.
    pub former_paths: Vec<(u64, Vec<u8>)>,
    /// Set if it has no folder yet, and restricts the next one at a key that a restricted folder has left.
    pub reserved_until_ms: Option<u64>,
}
record!(Restriction, "a restricted folder");

/// A directory of a bucket that somebody else may see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    /// Ends in `/`; empty for the whole bucket.
    pub path: Vec<u8>,
    /// Whether what is in it may be changed, too.
    pub writes: bool,
    /// Who gave the share; `None` for the bucket's owner. Only [`IssuedShares`] serializes it.
    #[serde(skip)]
    pub issuer: Option<String>,
    /// When the share was given, or last reduced from editor to viewer; 0 if that was before cluster version 24. Only
    /// [`DatedShares`] serializes it.
    #[serde(skip)]
    pub granted_ms: u64,
}

/// What of a bucket is shared with one user.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Shares(pub Vec<Share>);

/// [`Shares`] with their issuers, as they are stored and sent from cluster version 23 on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedShares(Vec<(Option<String>, Share)>);

impl From<Shares> for IssuedShares {
    fn from(Shares(shares): Shares) -> Self {
        Self(shares.into_iter().map(|mut share| (share.issuer.take(), share)).collect())
    }
}

impl From<IssuedShares> for Shares {
    fn from(IssuedShares(shares): IssuedShares) -> Self {
        Self(shares.into_iter().map(|(issuer, share)| Share { issuer, ..share }).collect())
    }
}

/// [`Shares`] with their times and issuers, as they are stored and sent from cluster version 24 on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatedShares(Vec<(u64, Option<String>, Share)>);

impl From<Shares> for DatedShares {
    fn from(Shares(shares): Shares) -> Self {
        Self(shares.into_iter().map(|mut share| (share.granted_ms, share.issuer.take(), share)).collect())
    }
}

impl From<DatedShares> for Shares {
    fn from(DatedShares(shares): DatedShares) -> Self {
        let join = |(granted_ms, issuer, share)| Share { issuer, granted_ms, ..share };
        Self(shares.into_iter().map(join).collect())
    }
}

/// The stored form of [`Shares`]. A record is written in the oldest form that can hold it.
#[derive(Serialize, Deserialize)]
enum StoredShares {
    V1(Shares),
    V2(IssuedShares),
    V3(DatedShares),
}

/// The stored form of a file share. A record without issuers stays `V1`, which every release reads.
#[derive(Serialize, Deserialize)]
enum Stored<Plain, Issued> {
    V1(Plain),
    V2(Issued),
}

impl Record for Shares {
    const WHAT: &'static str = "shares";

    fn to_bytes(&self) -> Vec<u8> {
        let shares = self.clone();
        codec::encode(&if self.0.iter().any(|share| share.granted_ms != 0) {
            StoredShares::V3(shares.into())
        } else if self.0.iter().any(|share| share.issuer.is_some()) {
            StoredShares::V2(shares.into())
        } else {
            StoredShares::V1(shares)
        })
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, KvError> {
        Ok(match codec::decode::<StoredShares>(Self::WHAT, bytes)? {
            StoredShares::V1(shares) => shares,
            StoredShares::V2(issued) => issued.into(),
            StoredShares::V3(dated) => dated.into(),
        })
    }
}

/// A single file that is shared with a user.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileShare {
    pub path: Vec<u8>,
    pub user: String,
    /// Whether the user may write new versions.
    pub writes: bool,
    /// The file's version when it was shared. The user sees no earlier one.
    pub since: VersionId,
    /// Who gave the share; `None` for the bucket's owner. Only [`IssuedFileShare`] serializes it.
    #[serde(skip)]
    pub issuer: Option<String>,
}

/// A [`FileShare`] with its issuer, as it is stored and sent from cluster version 23 on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuedFileShare(Option<String>, FileShare);

impl From<FileShare> for IssuedFileShare {
    fn from(mut share: FileShare) -> Self {
        Self(share.issuer.take(), share)
    }
}

impl From<IssuedFileShare> for FileShare {
    fn from(IssuedFileShare(issuer, share): IssuedFileShare) -> Self {
        Self { issuer, ..share }
    }
}

impl Record for FileShare {
    const WHAT: &'static str = "a file share";

    fn to_bytes(&self) -> Vec<u8> {
        let has_issuer = self.issuer.is_some();
        codec::encode(&if has_issuer {
            Stored::V2(IssuedFileShare::from(self.clone()))
        } else {
            Stored::V1(self)
        })
    }

    fn from_bytes(bytes: &[u8]) -> Result<Self, KvError> {
        Ok(match codec::decode::<Stored<Self, IssuedFileShare>>(Self::WHAT, bytes)? {
            Stored::V1(share) => share,
            Stored::V2(issued) => issued.into(),
        })
    }
}

/// A link by which whoever has it reads a file, or what is in a directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// A directory's ends in `/`; empty for the whole bucket.
    pub path: Vec<u8>,
    /// Who made it: it is good as long as that user may read what it leads to.
    pub creator: String,
    pub created_ms: u64,
    /// The hash of a password that is asked for.
    pub password: Option<String>,
    /// When it ends, on the metadata's clock.
    pub until_ms: Option<u64>,
    /// How many downloads are left.
    pub downloads: Option<u64>,
}
record!(Link, "a link");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_without_an_issuer_keep_their_released_bytes() {
        let shares = |issuer: Option<&str>, granted_ms| {
            let issuer = issuer.map(str::to_owned);
            Shares(vec![Share { path: b"d/".to_vec(), writes: true, issuer, granted_ms }])
        };
        let (plain, issued, dated) = (shares(None, 0), shares(Some("ann"), 0), shares(Some("ann"), 7));
        assert_eq!(issued.to_bytes(), [1, 1, 1, 3, b'a', b'n', b'n', 2, b'd', b'/', 1]);
        assert_eq!(plain.to_bytes(), [0, 1, 2, b'd', b'/', 1]);
        assert_eq!(codec::encode(&issued), codec::encode(&plain), "older questions keep their answers");
        for record in [plain, issued, dated] {
            assert_eq!(Shares::from_bytes(&record.to_bytes()).expect("it is read"), record);
        }
    }
}
