//! The parts of comments, details and the home page that need the inside of a space.

use crate::{
    ActivityPage, Caller, Files, Role, Space, fail,
    share::issuer::is_active,
    tree::paths::{Node, join, kept_changing, not_found, with_slash},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::{NodeId, VersionId};
use holdfast_gateway_bucket::{ErrorKind, Result, grants};
use holdfast_gateway_identity::attached::{self, Attached, Edit, Expect, Holder};
pub use holdfast_gateway_inbox::COMMENT_PREFIX;
use holdfast_meta_raft_machine::{
    ask::LookedUp, attached::REPLACED_AT, records::Shares, trash::is_suspended,
};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// Comments on one file.
pub const COMMENTS_MAX: u32 = 1000;

/// Comments that one command carries to another space. The largest ones must fit.
pub(crate) const CARRIED_AT_ONCE: u32 = 32;

/// Pages of a space's activity that one request searches for the events of a file.
const ACTIVITY_PAGES: usize = 5;

/// Buckets that are asked for the times of a user's shares. Each costs a query.
const DATED_BUCKETS_MAX: usize = 200;

/// A comment, as it is stored.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredComment {
    pub author: String,
    pub text: String,
    /// The mentioned users who could read the file.
    pub mentions: Vec<String>,
    pub created_ms: u64,
    pub edited_ms: Option<u64>,
    /// The file's version when the comment was added to it.
    pub version: u64,
    /// The folders around the file then, written as in `ENDED_IN`, and the numbers of its file shares.
    pub folders: String,
    pub file_shares: Vec<u64>,
}

/// A share that the caller may know of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VisibleShare {
    /// A key of the bucket, which can be above the caller's space.
    pub key: Vec<u8>,
    /// A user, or `group:NAME`.
    pub subject: String,
    pub role: Role,
    pub suspended: bool,
}

/// A share that a user has received. Its target is not authorized yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceivedShare {
    pub bucket: String,
    pub node: NodeId,
    pub issuer: String,
    /// Shares of single files record no time.
    pub at_ms: Option<u64>,
}

impl Space {
    /// Whether the caller owns the space, or manages it for a team.
    pub fn is_owned_by_caller(&self) -> bool {
        self.require_owner().is_ok()
    }

    /// The attached records of a file in this space. It checks no permission.
    pub fn holder_of(&self, node: NodeId) -> Holder {
        Holder::File { bucket: self.bucket.bucket.id, node }
    }

    /// The first version of the present file at `key`, or 0. A file that takes the name of a deleted one continues its
    /// node, so comments on earlier versions are about another file. A restore from the trash removes the delete marker.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn comments_since(&self, key: &[u8], node: NodeId) -> Result<u64> {
        let (versions, _) = self.history(key, Vec::new(), None).await?;
        let markers = versions.iter().filter(|shown| shown.key == key && shown.marker && !shown.latest);
        let since = markers.map(|shown| shown.id.0).max().unwrap_or(0);
        // Read second, so that a marker that is pruned meanwhile is in one of the two.
        let pruned =
            Attached::new(self.gateway().meta(), self.holder_of(node)).get::<u64>(REPLACED_AT).await?;
        Ok(since.max(pruned.unwrap_or(0)))
    }

    /// The `folders` and `file_shares` of a new comment on the file at `key`.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn comment_audience(&self, key: &[u8]) -> Result<(String, Vec<u64>)> {
        let mut folders = Vec::new();
        for end in (0..key.len()).filter(|end| key[*end] == b'/') {
            folders.extend(self.directory_at(&key[..=end]).await?.map(|node| node.0.to_string()));
        }
        let shares = self.files.file_shares(Some(self.bucket.bucket.id), None).await?;
        Ok((folders.join(" "), shares.iter().filter(|it| it.2.path == key).map(|it| it.1).collect()))
    }

    /// All comments of a node, with the names of their records.
    async fn stored_comments(&self, node: NodeId) -> Result<Vec<(String, StoredComment)>> {
        let (records, mut all, mut after) =
            (Attached::new(self.gateway().meta(), self.holder_of(node)), Vec::new(), None);
        loop {
            let page = records.page::<StoredComment>(COMMENT_PREFIX, after, CARRIED_AT_ONCE).await?;
            all.extend(page.records);
            after = page.next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }

    /// The comments on the present file at `key`.
    #[boxed]
    pub(crate) async fn comments_of(&self, key: &[u8], node: NodeId) -> Result<Vec<(String, StoredComment)>> {
        let mut all = self.stored_comments(node).await?;
        let since = if all.is_empty() { 0 } else { self.comments_since(key, node).await? };
        all.retain(|(_, comment)| comment.version >= since);
        Ok(all)
    }

    /// The edits that add the comments which the file lacks. Clients choose the ids, so one that is taken is changed.
    #[boxed]
    pub(crate) async fn missing_comments(
        &self,
        key: &[u8],
        comments: Vec<(String, StoredComment)>,
    ) -> Result<Option<(NodeId, Vec<Edit>)>> {
        if comments.is_empty() {
            return Ok(None);
        }
        let LookedUp::Found(file) = self.look_up(key).await? else { return Err(kept_changing()) };
        let (node, VersionId(version)) = (file.version.node, file.version.id);
        let (known, since) = (self.stored_comments(node).await?, self.comments_since(key, node).await?);
        let mut edits = Vec::new();
        for (mut name, comment) in comments {
            let is_same = |old: &StoredComment| {
                (&old.author, old.created_ms) == (&comment.author, comment.created_ms)
                    && (old.text == comment.text || old.edited_ms != comment.edited_ms)
            };
            let mut expect = Expect::Value(None);
            match known.iter().find(|(_, old)| is_same(old)) {
                Some((_, old)) if old.version >= since && old.edited_ms >= comment.edited_ms => continue,
                Some((own, _)) => (name, expect) = (own.clone(), Expect::Any),
                None if known.iter().any(|(taken, _)| *taken == name) => {
                    name = format!("{COMMENT_PREFIX}{:032x}", rand::random::<u128>());
                }
                None => {}
            }
            edits.push(Edit {
                name,
                expect,
                value: Some(attached::to_text(&StoredComment { version, ..comment })?),
            });
        }
        let shown = known.iter().filter(|(_, old)| old.version >= since).count();
        if shown + edits.len() > COMMENTS_MAX as usize {
            return fail(
                ErrorKind::Invalid,
                format!("a file can have at most {COMMENTS_MAX} comments: delete some"),
            );
        }
        Ok((!edits.is_empty()).then_some((node, edits)))
    }

    pub(crate) async fn require_room_for_comments(
        &self,
        key: &[u8],
        comments: &[(String, StoredComment)],
    ) -> Result<()> {
        self.missing_comments(key, comments.to_vec()).await.map(drop)
    }

    pub(crate) async fn attach_comments(&self, node: NodeId, edits: Vec<Edit>) -> Result<()> {
        let records = Attached::new(self.gateway().meta(), self.holder_of(node));
        for some in edits.chunks(CARRIED_AT_ONCE as usize) {
            if !records.edit(some.to_vec()).await? {
                return fail(ErrorKind::Busy, "the file's comments changed during the move: try again");
            }
        }
        Ok(())
    }

    /// Adds the comments of a file that has become a version of the file at `key`. They are read before that commit, which
    /// can remove them, and written after it, so that a refused move reveals none. The move is durable, so a failure is logged.
    pub(crate) async fn adopt_comments(&self, key: &[u8], comments: Vec<(String, StoredComment)>) {
        let work = async {
            let Some((node, edits)) = self.missing_comments(key, comments).await? else { return Ok(()) };
            self.attach_comments(node, edits).await
        };
        if let Err(error) = work.await {
            tracing::warn!(%error, "cannot keep the comments of a moved file");
        }
    }

    /// All shares of the bucket for an owner, and the active ones for a team's members. Others get the active shares at and
    /// below their own, and a guest from outside only the guest's own.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn visible_shares(&self) -> Result<Vec<VisibleShare>> {
        let (bucket, mut all) = (Some(self.bucket.bucket.id), Vec::new());
        for (_, subject, Shares(shares)) in self.files.folder_shares(bucket, None).await? {
            all.extend(
                shares.into_iter().map(|share| (share.path, subject.clone(), share.writes, share.issuer)),
            );
        }
        let files = self.files.file_shares(bucket, None).await?;
        all.extend(
            files.into_iter().map(|(_, _, share)| (share.path, share.user, share.writes, share.issuer)),
        );
        let (identities, is_owner) = (self.gateway().identities.directory.now(), self.is_owned_by_caller());
        let mut visible = Vec::new();
        for (key, subject, writes, issuer) in all {
            let suspended =
                !is_active(&identities, self.bucket.bucket.id, &self.bucket.config.owner, issuer.as_deref())
                    || self.require_listed(&key, &subject).is_err();
            let is_reached = self.file.as_ref().is_some_and(|own| own.path == key)
                || self.shares.iter().any(|own| key.starts_with(&own.path))
                || self.auth.is_team_member();
            let is_hidden = self.auth.is_guest() && subject != self.caller.user || self.auth.is_closed(&key);
            if !is_suspended(&key) && (is_owner || is_reached && !suspended && !is_hidden) {
                visible.push(VisibleShare { key, subject, role: Role::of_guest(writes), suspended });
            }
        }
        Ok(visible)
    }

    /// The [activity](Self::activity) of one file, or in one folder. An empty path is the whole space.
    ///
    /// # Errors
    /// If the path does not exist, or a policy denies listing versions.
    #[boxed]
    pub async fn activity_at(&self, path: &[u8], before: Option<u64>) -> Result<ActivityPage> {
        if path.is_empty() {
            return self.activity(before).await;
        }
        let path = self.resolve(path).await?;
        let Node::File(file) = self.node_at(&path).await?.ok_or_else(|| not_found(&path))? else {
            let folder = Space { base: with_slash(&self.to_key(&path)), ..self.clone() };
            let mut page = folder.activity(before).await?;
            for event in &mut page.events {
                event.path = join(&path, &event.path);
                event.from = event.from.take().map(|from| join(&path, &from));
            }
            return Ok(page);
        };
        let mut found = ActivityPage { events: Vec::new(), before };
        for _ in 0..ACTIVITY_PAGES {
            let mut page = self.activity(found.before).await?;
            page.events
                .retain(|event| event.node.map_or(event.path == path, |node| node == file.version.node));
            found = page;
            if found.before.is_none() || !found.events.is_empty() {
                break;
            }
        }
        Ok(found)
    }
}

impl Files {
    /// The newest `max` folder shares that others gave the caller, then the newest `max` file shares.
    ///
    /// # Errors
    /// If the caller is no longer valid.
    #[boxed]
    pub async fn received_shares(&self, caller: &Caller, max: usize) -> Result<Vec<ReceivedShare>> {
        self.identify(caller).await?;
        let identities = self.gateway().identities.directory.now();
        let mut buckets_read = 0;
        let (mut all, subjects) = (Vec::new(), identities.subjects_of(&caller.user));
        for subject in &subjects {
            for (bucket, ..) in self.folder_shares(None, Some(subject.clone())).await? {
                if buckets_read == DATED_BUCKETS_MAX {
                    break;
                }
                buckets_read += 1;
                let shares = self.shares_for(bucket, subject.clone()).await?.0;
                all.extend(shares.into_iter().map(|it| (false, it.granted_ms, bucket, it.path, it.issuer)));
            }
            // A file share's number grows with time.
            let files = self.file_shares(None, Some(subject.as_str())).await?;
            all.extend(
                files.into_iter().map(|(bucket, number, it)| (true, number, bucket, it.path, it.issuer)),
            );
        }
        all.sort_by_key(|share| (share.0, Reverse(share.1)));
        let buckets = self.bucket_owners(all.iter().map(|share| share.2).collect()).await?;
        let (mut received, mut taken) = (Vec::new(), [0, 0]);
        for (is_file, order, bucket, key, issuer) in all {
            let Some((name, owner)) = buckets.get(&bucket) else { continue };
            let is_open = !is_suspended(&key) && is_active(&identities, bucket, owner, issuer.as_deref());
            if !is_open
                || grants::manages(&identities, &caller.user, bucket, owner)
                || taken[usize::from(is_file)] == max
            {
                continue;
            }
            taken[usize::from(is_file)] += 1;
            let node = if key.is_empty() {
                Some(NodeId::ROOT)
            } else if !is_file {
                self.directory_node(bucket, &key).await?
            } else if let (_, LookedUp::Found(file)) = self.gateway().lookup(name, Some((key, None))).await? {
                Some(file.version.node)
            } else {
                None
            };
            let (issuer, at_ms) =
                (issuer.unwrap_or_else(|| owner.clone()), (!is_file && order > 0).then_some(order));
            received.extend(node.map(|node| ReceivedShare { bucket: name.clone(), node, issuer, at_ms }));
        }
        Ok(received)
    }
}
