//! Changes of shares that record an issuer.

use super::{Step, Tx};
use crate::{
    command::{Outcome, Rejection, ShareChange},
    keys, people,
    records::{FileShare, Shares},
};
use holdfast_core::{ids::BucketId, kv::View};

impl<V: View + ?Sized> Tx<'_, V> {
    pub(super) fn change_shares(&mut self, bucket: BucketId, change: ShareChange) -> Step<Outcome> {
        self.usage(bucket)?;
        let (path, guest, writes, issuer) = match change {
            ShareChange::Issue { path, guest, writes, issuer } => (path, guest, Some(writes), Some(issuer)),
            ShareChange::Adopt { path, guest, issuer } => {
                let Shares(folders) = people::shares_for(&self.kv, bucket, &guest)?;
                let files = people::file_shares(&self.kv, Some(bucket), Some(&guest))?;
                let folders = folders.into_iter().map(|share| (share.path, share.writes));
                let files = files.into_iter().map(|(_, _, share)| (share.path, share.writes));
                let (_, writes) =
                    folders.chain(files).find(|(known, _)| *known == path).ok_or(Rejection::NoSuchKey)?;
                (path, guest, Some(writes), Some(issuer))
            }
            ShareChange::Remove { path, guest } => (path, guest, None, None),
            ShareChange::AdoptLink { id, creator } => return self.adopt_link(bucket, &id, creator),
            ShareChange::Restrict { path, node, members } => {
                return self.restrict(bucket, path, node, members);
            }
            ShareChange::RestrictHistory { node, members } => {
                return self.restrict_history(bucket, node, members);
            }
            ShareChange::HandOver { owner, issuer } => return self.hand_shares_over(bucket, &owner, &issuer),
        };
        if path.is_empty() || path.ends_with(b"/") {
            self.share(bucket, path, &guest, writes, issuer)
        } else {
            self.share_file(bucket, path, guest, writes, issuer)
        }
    }

    fn hand_shares_over(&mut self, bucket: BucketId, owner: &str, issuer: &str) -> Step<Outcome> {
        let next = |known: Option<String>| {
            Some(known.filter(|known| known != owner).unwrap_or_else(|| issuer.to_owned()))
        };
        for (_, guest, mut shares) in people::shares(&self.kv, Some(bucket), None)? {
            if guest == owner {
                self.kv.delete(keys::share(bucket, &guest));
                continue;
            }
            for share in &mut shares.0 {
                share.issuer = next(share.issuer.take());
            }
            self.write(keys::share(bucket, &guest), &shares);
        }
        for (_, number, mut share) in people::file_shares(&self.kv, Some(bucket), None)? {
            if share.user == owner {
                self.kv.delete(keys::file_share(bucket, number));
                continue;
            }
            let issuer = next(share.issuer.take());
            self.write(keys::file_share(bucket, number), &FileShare { issuer, ..share });
        }
        Ok(Outcome::Done)
    }
}
