//! The buckets, folders and single files that a search across spaces covers.

use crate::{
    Caller, Files, Operation, Space, SpaceLabel, display_name_of, fail,
    share::{
        SHOWN_MAX,
        file_share::{file_name, space_name},
        issuer::is_active,
        share_listing::fair_selection,
    },
};
use futures::future::try_join_all;
use holdfast_boxed::boxed;
use holdfast_core::ids::{BucketId, NodeId};
use holdfast_gateway_bucket::{AuthContext, BucketView, ErrorKind, Result, buckets::is_hidden};
use holdfast_meta_raft_machine::{ask::LookedUp, trash::is_suspended};
use std::{collections::BTreeMap, sync::Arc};

/// Metadata queries that one search sends at once.
const QUERIES_AT_ONCE: usize = 32;

/// A place to search. It grants nothing: open `space` to authorize what is found there.
#[derive(Clone)]
pub struct SearchRoot {
    pub bucket: Arc<BucketView>,
    /// The name that [`Files::open`] takes, and the name that the caller sees.
    pub space: String,
    pub space_name: String,
    /// Empty for a whole bucket. A folder's key ends with a slash.
    pub key: Vec<u8>,
    /// [`NodeId::ROOT`] for a whole bucket.
    pub node: NodeId,
    pub is_file: bool,
    /// Whether the root can be a result itself, as a shared folder can.
    pub includes_itself: bool,
}

/// A share's bucket, its key, and the number of a file share.
type Shared = (BucketId, Vec<u8>, Option<u64>);

impl SearchRoot {
    fn new(bucket: Arc<BucketView>, space: String, key: Vec<u8>, node: NodeId, is_file: bool) -> Self {
        let space_name = if key.is_empty() {
            display_name_of(&bucket.bucket.name, &bucket.config)
        } else {
            SpaceLabel::shared(String::from_utf8_lossy(&key).trim_end_matches('/')).display_name
        };
        Self { bucket, space, space_name, key, node, is_file, includes_itself: true }
    }

    fn whole(bucket: Arc<BucketView>) -> Self {
        let space = bucket.bucket.name.clone();
        Self::new(bucket, space, Vec::new(), NodeId::ROOT, false)
    }
}

impl Files {
    /// Everything that the caller can open, wider roots first, and whether shares were left out. As in the list of
    /// spaces, at most 1,000 folders and 1,000 files count.
    ///
    /// # Errors
    /// If the caller is no longer valid.
    #[boxed]
    pub async fn search_roots(&self, caller: &Caller) -> Result<(Vec<SearchRoot>, bool)> {
        let (who, mut views, mut roots) = (self.identify(caller).await?, BTreeMap::new(), Vec::new());
        for (bucket, config) in self.reachable_buckets(&who).await? {
            let view = Arc::new(self.gateway().view(bucket, config));
            let auth = AuthContext::for_files(who.clone(), view.clone(), caller.peer);
            if !is_hidden(&view.bucket.name) && Operation::List.is_allowed(&auth, None, None, false) {
                roots.push(SearchRoot::whole(view.clone()));
                views.insert(view.bucket.id, view);
            }
        }
        let identities = self.gateway().identities.directory.now();
        let mut shares: Vec<(Option<String>, Shared)> = Vec::new();
        for subject in identities.subjects_of(&caller.user) {
            let folders = self.folder_shares(None, Some(subject.clone()));
            let (folders, files) = tokio::try_join!(folders, self.file_shares(None, Some(subject.as_str())))?;
            // The space of a whole bucket includes the rights of its folder shares.
            for (bucket, _, found) in folders.into_iter().filter(|(bucket, ..)| !views.contains_key(bucket)) {
                shares.extend(found.0.into_iter().map(|share| (share.issuer, (bucket, share.path, None))));
            }
            for (bucket, number, share) in files {
                shares.push((share.issuer, (bucket, share.path, Some(number))));
            }
        }
        let names = self.bucket_owners(shares.iter().map(|(_, (bucket, ..))| *bucket).collect()).await?;
        let (mut folders, mut files) = (Vec::new(), Vec::new());
        for (issuer, share) in shares {
            let Some((_, owner)) = names.get(&share.0) else { continue };
            if is_active(&identities, share.0, owner, issuer.as_deref()) && !is_suspended(&share.1) {
                let list = if share.2.is_some() { &mut files } else { &mut folders };
                list.push((issuer.unwrap_or_else(|| owner.clone()), share));
            }
        }
        let is_cut = folders.len().max(files.len()) > SHOWN_MAX;
        let mut shares: Vec<Shared> = fair_selection(folders, SHOWN_MAX);
        shares.extend(fair_selection(files, SHOWN_MAX));
        shares.sort();
        shares.dedup();
        for some in shares.chunks(QUERIES_AT_ONCE) {
            let lookups: Vec<_> = some.iter().map(|share| self.shared_root(&names, share)).collect();
            roots.extend(try_join_all(lookups).await?.into_iter().flatten());
        }
        roots.sort_by_key(|root| (root.is_file, root.key.len()));
        Ok((roots, is_cut))
    }

    /// `None` if the folder or file is deleted.
    async fn shared_root(
        &self,
        names: &BTreeMap<BucketId, (String, String)>,
        share: &Shared,
    ) -> Result<Option<SearchRoot>> {
        let (bucket, key, number) = share;
        let Some((name, _)) = names.get(bucket) else { return Ok(None) };
        let (view, object) = self.gateway().lookup(name, number.map(|_| (key.clone(), None))).await?;
        let Some(view) = view.filter(|view| view.bucket.id == *bucket) else { return Ok(None) };
        if let Some(number) = number {
            let LookedUp::Found(object) = object else { return Ok(None) };
            let root =
                SearchRoot::new(view, space_name(name, *number), key.clone(), object.version.node, true);
            return Ok((!object.extra.marker).then_some(root));
        }
        if key.is_empty() {
            return Ok(Some(SearchRoot::whole(view)));
        }
        let node = self.directory_node(*bucket, key).await?;
        Ok(node.map(|node| SearchRoot::new(view, format!("{name}/@{node}"), key.clone(), node, false)))
    }

    /// The contents of the folder at `path` below `root`, if it exists. `path` has no slash at either end, and can
    /// be in any Unicode form.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn search_root_below(&self, root: &SearchRoot, path: &[u8]) -> Result<Option<SearchRoot>> {
        if path.is_empty() || root.is_file {
            return Ok(path.is_empty().then(|| SearchRoot { includes_itself: root.is_file, ..root.clone() }));
        }
        let folder = [path, b"/".as_slice()].concat();
        let folder = self.resolve_below(&root.bucket, &root.key, &folder).await?;
        let key = [root.key.as_slice(), folder.as_slice()].concat();
        let node = self.directory_node(root.bucket.bucket.id, &key).await?;
        Ok(node.map(|node| SearchRoot { key, node, includes_itself: false, ..root.clone() }))
    }
}

impl Space {
    /// The contents of a folder of the space. The empty path is the whole space.
    ///
    /// # Errors
    /// If the folder does not exist.
    #[boxed]
    pub async fn search_root(&self, folder: &[u8]) -> Result<SearchRoot> {
        let (key, node) = match &self.file {
            Some(share) => (share.path.clone(), self.stat(file_name(share)).await?.map(|entry| entry.node)),
            None if self.base.is_empty() => (Vec::new(), Some(NodeId::ROOT)),
            None => (self.base.clone(), self.directory_at(&self.base).await?),
        };
        if let Some(node) = node {
            let root = SearchRoot::new(self.bucket.clone(), self.name.clone(), key, node, self.is_file());
            let folder = folder.strip_suffix(b"/").unwrap_or(folder);
            if let Some(root) = self.files.search_root_below(&root, folder).await?
                && !self.hides_root(&root)
            {
                return Ok(root);
            }
        }
        fail(ErrorKind::NotFound, "the folder does not exist: it may have been renamed, moved or deleted")
    }
}
