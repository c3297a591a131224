//! Resolves a path that a person gives to the Unicode form in which its names are stored.
//!
//! An exact match always wins, so names that S3 clients or the sync engine stored side by side stay reachable. Resolve a
//! path before it is authorized: policies, shares and locks apply to the stored key.

use crate::{
    Files, LinkKind, LinkVisit, Operation, Placed, Space, fail,
    share::file_share::file_name,
    tree::paths::{Node, check_name_length, explain, join, not_found, quoted, split, with_slash},
};
use holdfast_core::limits::KEY_BYTES_MAX;
use holdfast_gateway_bucket::{BucketView, ErrorKind, Result};
use holdfast_meta_raft_machine::{
    ask::LookedUp,
    command::{Guarded, TreeChange},
    restrictions::folders_of,
};
use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};

/// A longer path fits no key in any form, because composing shrinks text to a third at most.
const PATH_BYTES_MAX: usize = 3 * KEY_BYTES_MAX;

/// The composed form (NFC) of a text. Two spellings of one name have the same.
pub fn composed(text: &str) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(text).into_owned()
}

/// NFD as macOS writes it, which leaves three ranges of characters as they are.
fn decomposed_by_macos(text: &str) -> String {
    let is_kept =
        |letter: char| matches!(u32::from(letter), 0x2000..=0x2fff | 0xf900..=0xfaff | 0x2_f800..=0x2_faff);
    let mut result = String::new();
    for run in text.split_inclusive(is_kept) {
        let head = run.strip_suffix(is_kept).unwrap_or(run);
        result.push_str(&DecomposingNormalizerBorrowed::new_nfd().normalize(head));
        result.push_str(&run[head.len()..]);
    }
    result
}

/// The distinct spellings of a name or a path, beginning with the given one.
fn spellings(name: &[u8]) -> Vec<Vec<u8>> {
    let mut all = vec![name.to_vec()];
    let Some(text) = str::from_utf8(name).ok().filter(|text| !text.is_ascii()) else { return all };
    let nfc = composed(text);
    let nfd = DecomposingNormalizerBorrowed::new_nfd().normalize(text).into_owned();
    let macos = [decomposed_by_macos(text), decomposed_by_macos(&nfc)];
    for form in [nfc, nfd].into_iter().chain(macos).map(String::into_bytes) {
        if !all.contains(&form) {
            all.push(form);
        }
    }
    all
}

/// Which file a path names if it is exactly that of a deleted file, and another spelling is that of a live one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Prefer {
    Live,
    Exact,
}

/// Resolves paths below the directory with the key `base`.
struct Resolver<'a> {
    files: &'a Files,
    bucket: &'a BucketView,
    base: &'a [u8],
}

impl Resolver<'_> {
    /// `None` if the path has no file, and otherwise whether the file is deleted.
    async fn is_deleted(&self, path: &[u8]) -> Result<Option<bool>> {
        let key = [self.base, path].concat();
        let (_, found) = self.files.gateway().lookup(&self.bucket.bucket.name, Some((key, None))).await?;
        let LookedUp::Found(object) = found else { return Ok(None) };
        Ok(Some(object.extra.marker))
    }

    async fn is_folder(&self, path: &[u8]) -> Result<bool> {
        let key = with_slash(&[self.base, path].concat());
        Ok(self.files.directory_node(self.bucket.bucket.id, &key).await?.is_some())
    }

    /// Keeps a slash at the end of the path. Names that do not exist stay as they are given.
    async fn resolve(&self, path: &[u8], prefer: Prefer) -> Result<Vec<u8>> {
        if path.is_ascii()
            || path.len() > PATH_BYTES_MAX
            || path.starts_with(b"/")
            || spellings(path).len() == 1
        {
            return Ok(path.to_vec());
        }
        match path.strip_suffix(b"/") {
            Some(folder) => Ok(with_slash(&Box::pin(self.find(folder, false, prefer)).await?)),
            None => Box::pin(self.find(path, true, prefer)).await,
        }
    }

    async fn find(&self, path: &[u8], may_be_file: bool, prefer: Prefer) -> Result<Vec<u8>> {
        let exact = if may_be_file { self.is_deleted(path).await? } else { None };
        if exact.is_some_and(|is_deleted| !is_deleted || prefer == Prefer::Exact)
            || self.is_folder(path).await?
        {
            return Ok(path.to_vec());
        }
        let names: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
        let mut found = Vec::new();
        for (index, name) in names.iter().enumerate() {
            match self.child(&found, name, may_be_file && index + 1 == names.len()).await? {
                Some(child) => found = child,
                None => return self.deleted_or_new(&found, &names[index..].join(&b'/')).await,
            }
        }
        Ok(found)
    }

    /// The path of the live entry `name` in `folder`. A name with only one spelling is not looked up.
    async fn child(&self, folder: &[u8], name: &[u8], may_be_file: bool) -> Result<Option<Vec<u8>>> {
        let forms = spellings(name);
        let is_only = forms.len() == 1;
        for form in forms {
            let path = join(folder, &form);
            if is_only
                || (may_be_file && self.is_deleted(&path).await? == Some(false))
                || self.is_folder(&path).await?
            {
                return Ok(Some(path));
            }
        }
        Ok(None)
    }

    /// A deleted file keeps its spelling, so that writing it again continues its history.
    async fn deleted_or_new(&self, folder: &[u8], rest: &[u8]) -> Result<Vec<u8>> {
        for form in spellings(rest) {
            let path = join(folder, &form);
            if self.is_deleted(&path).await?.is_some() {
                return Ok(path);
            }
        }
        Ok(join(folder, rest))
    }
}

impl Files {
    /// The stored spelling of a path below the directory with the key `base`.
    pub(crate) async fn resolve_below(
        &self,
        bucket: &BucketView,
        base: &[u8],
        path: &[u8],
    ) -> Result<Vec<u8>> {
        Resolver { files: self, bucket, base }.resolve(path, Prefer::Live).await
    }

    /// The stored spelling of a path below a download link. An upload link reveals nothing about its folder.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn resolve_in_link(&self, visit: &LinkVisit, path: &[u8]) -> Result<Vec<u8>> {
        if visit.kind != LinkKind::Download || !visit.is_directory() {
            return Ok(path.to_vec());
        }
        let resolver = Resolver { files: self, bucket: &visit.bucket, base: &visit.link.path };
        resolver.resolve(path, Prefer::Live).await
    }
}

impl Space {
    /// The stored spelling of a path. An ASCII path needs no lookup.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn resolve(&self, path: &[u8]) -> Result<Vec<u8>> {
        self.resolve_as(path, Prefer::Live).await
    }

    /// [`resolve`](Self::resolve) for versions and the trash, where the exact path of a deleted file names that file.
    pub(crate) async fn resolve_in_history(&self, path: &[u8]) -> Result<Vec<u8>> {
        self.resolve_as(path, Prefer::Exact).await
    }

    pub(crate) async fn resolve_all(&self, paths: &[Vec<u8>], prefer: Prefer) -> Result<Vec<Vec<u8>>> {
        let mut resolved = Vec::with_capacity(paths.len());
        for path in paths {
            resolved.push(self.resolve_as(path, prefer).await?);
        }
        Ok(resolved)
    }

    async fn resolve_as(&self, path: &[u8], prefer: Prefer) -> Result<Vec<u8>> {
        if let Some(share) = &self.file {
            let name = file_name(share);
            let is_same = spellings(name).iter().any(|form| form.as_slice() == path);
            return Ok(if is_same { name.to_vec() } else { path.to_vec() });
        }
        let resolver = Resolver { files: &self.files, bucket: &self.bucket, base: &self.base };
        let resolved = resolver.resolve(path, prefer).await?;
        // The spelling of a name in a closed folder would show that it exists.
        let Some(closed) = folders_of(&resolved)
            .find(|folder| resolved != path && self.auth.is_closed(&self.to_key(folder)))
        else {
            return Ok(resolved);
        };
        let given = folders_of(path).nth(folders_of(closed).count() - 1).unwrap_or(path);
        Ok([closed, &path[given.len()..]].concat())
    }

    /// Refuses a key if a policy denies writing to another spelling of it, which would lead to the same file.
    pub(crate) fn require_no_denied_spelling(&self, key: &[u8]) -> Result<()> {
        let (action, _) = Operation::Write.actions();
        if !key.is_ascii()
            && spellings(key).iter().any(|form| self.auth.is_denied(action, &String::from_utf8_lossy(form)))
        {
            return fail(ErrorKind::Denied, "a policy forbids writing to this name: ask an administrator");
        }
        Ok(())
    }

    /// Refuses a free key if another spelling of it is locked. A program keeps its lock while its file is renamed away.
    pub(crate) async fn require_no_locked_spelling(&self, key: &[u8]) -> Result<()> {
        for form in spellings(key).into_iter().skip(1) {
            Box::pin(self.require_unlocked(&form)).await?;
        }
        Ok(())
    }

    /// The new path for a move that changes only the Unicode form of an entry's name. `None` for any other move.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    pub async fn respelled(&self, from: &[u8], target: &Self, to: &[u8]) -> Result<Option<Vec<u8>>> {
        let (old, new) = (split(from).1, split(to).1);
        let form = |name: &[u8]| composed(&String::from_utf8_lossy(name));
        if old == new || form(old) != form(new) || self.bucket.bucket.id != target.bucket.bucket.id {
            return Ok(None);
        }
        let (from, to) = (self.resolve(from).await?, target.resolve(to).await?);
        Ok((self.to_key(&from) == target.to_key(&to)).then(|| join(split(&to).0, new)))
    }

    /// Makes a move that changes only the Unicode form of an entry's name. `None` for any other move.
    pub(crate) async fn respell(&self, from: &[u8], target: &Self, to: &[u8]) -> Result<Option<Placed>> {
        let Some(path) = self.respelled(from, target, to).await? else { return Ok(None) };
        let from = self.resolve(from).await?;
        self.require_unambiguous(&from).await?;
        let found = self.node_at(&from).await?.ok_or_else(|| not_found(&from))?;
        let (old, new) = (self.entry_key(&from)?, target.entry_key(&path)?);
        let (node, old, new) = match &found {
            Node::File(file) => (file.version.node, old, new),
            Node::Folder(node) => (*node, with_slash(&old), with_slash(&new)),
        };
        self.may_move(&old, &new).await?;
        if old != new {
            target.require_no_denied_spelling(&new)?;
            // A policy names one form, and would silently stop applying.
            if self.policies_vary_under(&join(split(old.strip_suffix(b"/").unwrap_or(&old)).0, b"")) {
                let text = "access policies differ within this folder, so the Unicode form of a name in it \
                     cannot be changed: ask an administrator";
                return fail(ErrorKind::Denied, text);
            }
            check_name_length(split(&path).1)?;
            if target.node_at(&path).await?.is_some() {
                return fail(
                    ErrorKind::Exists,
                    format!("{} already exists: choose another name", quoted(&path)),
                );
            }
            let change = Guarded::from(TreeChange::Move { node, from: old, to: new });
            target.commit_guarded(vec![change]).await.map_err(explain)?;
        }
        Ok(Some(Placed { entry: found.entry(&path), path, replaced: false }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_its_own_spelling_first_and_each_other_once() {
        for (name, expected) in [
            ("plain", &["plain"][..]),
            ("日本語", &["日本語"][..]),
            ("caf\u{e9}", &["caf\u{e9}", "cafe\u{301}"][..]),
            ("cafe\u{301}", &["cafe\u{301}", "caf\u{e9}"][..]),
            ("\u{bcf4}", &["\u{bcf4}", "\u{1107}\u{1169}"][..]),
            ("\u{e9}\u{2260}", &["\u{e9}\u{2260}", "e\u{301}=\u{338}", "e\u{301}\u{2260}"][..]),
        ] {
            let expected: Vec<&[u8]> = expected.iter().map(|form| form.as_bytes()).collect();
            assert_eq!(spellings(name.as_bytes()), expected, "{name}");
        }
        assert_eq!(spellings(b"\xff\xc3\xa9").len(), 1);
    }
}
