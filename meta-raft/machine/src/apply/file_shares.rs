//! Shares of single files. They are stored among a bucket's links, and follow their file as links do.

use super::{Step, Tx};
use crate::{
    command::{Outcome, Rejection},
    keys::{self, Tree},
    people,
    records::FileShare,
};
use holdfast_core::{ids::BucketId, kv::View};

/// File shares of one bucket. Each rename and deletion in the bucket reads them all.
const FILE_SHARES_MAX: usize = 1000;

impl<V: View + ?Sized> Tx<'_, V> {
    /// Shares a file with a user, or changes the role. With `writes` of `None`, removes the share.
    pub(super) fn share_file(
        &mut self,
        bucket: BucketId,
        path: Vec<u8>,
        user: String,
        writes: Option<bool>,
        issuer: Option<String>,
    ) -> Step<Outcome> {
        self.usage(bucket)?;
        if user.is_empty() || path.is_empty() || path.ends_with(b"/") {
            return Err(Rejection::Malformed.into());
        }
        let all = people::file_shares(&self.kv, Some(bucket), None)?;
        let count = all.len();
        let known = all.into_iter().find(|(_, _, share)| share.path == path && share.user == user);
        match (known, writes) {
            (Some((_, number, _)), None) => self.kv.delete(keys::file_share(bucket, number)),
            (Some((_, number, share)), Some(writes)) => {
                self.write(keys::file_share(bucket, number), &FileShare { writes, issuer, ..share });
            }
            (None, None) => return Err(Rejection::NoSuchKey.into()),
            (None, Some(writes)) => {
                let (_, current) = self.walk(Tree::Live, bucket, &path)?.file.ok_or(Rejection::NoSuchKey)?;
                if count >= FILE_SHARES_MAX {
                    return Err(Rejection::TooLarge.into());
                }
                let number = self.header.next_version;
                self.header.next_version += 1;
                let share = FileShare { path, user, writes, since: current.version, issuer };
                self.write(keys::file_share(bucket, number), &share);
            }
        }
        Ok(Outcome::Done)
    }
}
