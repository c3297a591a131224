//! What was before: versions and their names, what was deleted, and bringing it back.

use super::{Answer, At, Refused, Session, read::missing, refuse, say};
use crate::{
    clock::unix_ms,
    engine::EngineError,
    lifecycle::{
        KEPT_MAX, VERSION_NAME,
        aside::{MARK, numbered},
        rules::{Day, Keeping, Rule, spared, surplus},
        spacing_ms,
    },
    s3::{Origin, lifecycle_of, name_of, owners, replication},
};
use holdfast_client_link::Stream;
use holdfast_core::ids::VersionId;
use holdfast_meta_raft_machine::{
    ask::{DocumentsOf, LookedUp, Object, VersionsOf},
    command::{
        Command, Demand, Guarded, NewContent, NewObject, Outcome, Precondition, Rejection, TreeChange,
        VersionChange,
    },
    list::VersionShown,
    records::{Content, ENCRYPTION, ENDED_IN, Extra, STORAGE_CLASS, VersionName, Versioning},
};
use holdfast_meta_raft_server::MetaError;
use holdfast_proto::sync::{
    self, Committed, Done, ListVersions, NameVersion, REPLACED_MARK, Restore, RestoreTo, Restored, Versions,
    failure::Code, reply::Reply,
};
use hyper::HeaderMap;

/// Bytes of a version's name.
const NAME_MAX: usize = 256;

/// Files that one call makes what they were, at least, where there are so many; and those of one commit.
const CHANGES: usize = 200;
const AT_ONCE: usize = 100;

/// Why a version cannot simply be there again; and bytes that are sealed for that while somebody waits.
const UNSEALED: &str = "it was written before the space encrypted: S3's CopyObject writes it again";
const RESEALED_MAX: u64 = 4 << 30;

/// A walk through the history of all keys.
#[derive(Default)]
struct Walk {
    after: Vec<u8>,
    marker: Option<VersionName>,
    /// The key whose history is being read.
    open: Option<Then>,
    /// The last key whose history was read.
    finished: Vec<u8>,
    ended: bool,
}

impl Walk {
    fn finish(&mut self, done: &mut Vec<Then>) {
        if let Some(open) = self.open.take() {
            self.finished.clone_from(&open.newest.key);
            done.push(open);
        }
    }
}

/// What brings a file back.
struct Back {
    path: Vec<u8>,
    change: TreeChange,
    /// The version that is wanted, of a file that was deleted.
    deleted: Option<VersionId>,
}

/// What a key has now, and what it had at a moment, which may be a marker.
struct Then {
    newest: VersionShown,
    wanted: Option<VersionShown>,
    /// Of all its versions: how many are behind the newest, and what the oldest is called.
    older: usize,
    oldest: VersionName,
    /// When the one was written that took the place of the wanted one, or the oldest that there is.
    until_ms: u64,
}

impl Then {
    /// Whether the version that was there at the moment may have been taken by rules, or by one that was written while none were
    /// kept.
    fn may_be_gone(&self, rules: &[Rule], spacing_ms: Option<u64>, at_ms: u64) -> bool {
        if self.wanted.is_none() && self.oldest == VersionName::Null {
            return true;
        }
        // What follows another soon, and is replaced soon, is not kept for long.
        let is_near = |wanted: &VersionShown| {
            let near = spacing_ms.is_some_and(|spacing| at_ms < wanted.modified_ms + 2 * spacing);
            let is_thinned = near && self.older >= spared(rules);
            is_thinned && wanted.id != self.newest.id && self.until_ms + Day::REAL.hour_ms() <= unix_ms()
        };
        if self.wanted.as_ref().is_some_and(is_near) {
            return true;
        }
        let may = |rule: &Rule| rule.may_have_removed(&self.newest.key, self.older, self.until_ms, unix_ms());
        // Of what was replaced today, rules take nothing from between.
        let is_certain = |wanted: &VersionShown| {
            wanted.id == self.newest.id || Day::REAL.after(self.until_ms, 1) > unix_ms()
        };
        !self.wanted.as_ref().is_some_and(is_certain) && rules.iter().any(may)
    }
}

impl Session {
    /// A version of a file that is no marker, by its number or the newest one.
    async fn find_version(&self, at: &At, path: &[u8], number: Option<u64>) -> Result<VersionShown, Refused> {
        let (mut after, mut marker) = (Vec::new(), None);
        loop {
            let (shown, more) = self.seen(at, path, after, marker).await?;
            let last = shown.last().filter(|last| more && last.key == path);
            let next = last.map(|last| (last.key.clone(), Some(last.name)));
            let mut mine = shown.into_iter().filter(|shown| shown.key == path && !shown.marker);
            if let Some(found) = mine.find(|shown| number.is_none_or(|number| shown.id.0 == number)) {
                return Ok(found);
            }
            (after, marker) = next.ok_or_else(missing)?;
        }
    }

    pub(super) async fn list_versions(&self, stream: &mut Stream, asked: ListVersions) -> Answer {
        let at = self.at(&asked.space).await?;
        let asked = ListVersions { path: at.full(&asked.path), ..asked };
        at.demand("s3:GetObject", Some(&asked.path))?;
        let (mut mine, mut after, mut marker) = (Vec::new(), Vec::new(), None);
        while mine.len() < KEPT_MAX {
            let (shown, more) = self.seen(&at, &asked.path, after, marker).await?;
            // What follows is of other files.
            let last = shown.last().filter(|last| more && last.key == asked.path).map(|last| last.name);
            mine.extend(shown.into_iter().filter(|shown| shown.key == asked.path));
            if last.is_none() {
                break;
            }
            (after, marker) = (asked.path.clone(), last);
        }
        if mine.is_empty() {
            return Err(missing().into());
        }
        let name = &at.bucket.bucket.name;
        let (_, newest) = self.door.s3.look(name, Some((asked.path, None))).await.map_err(Refused::from)?;
        let LookedUp::Found(newest) = newest else { return Err(missing().into()) };
        let wanted = mine.iter().map(|shown| (shown.key.clone(), Some(shown.name))).collect();
        let question = DocumentsOf { bucket: at.bucket.bucket.id, wanted, name: VERSION_NAME.to_owned() };
        let names = self.door.meta().ask(question).await?;
        let pinned = mine.iter().zip(&names).filter_map(|(shown, name)| name.as_ref().map(|_| shown.id));
        let config = &at.bucket.config;
        let keeping =
            Keeping { spacing_ms: spacing_ms(config), pinned: pinned.collect(), ..Keeping::default() };
        let surplus = surplus(&lifecycle_of(config), &keeping, &mine);
        let versions = mine.into_iter().zip(names).enumerate().map(|(at, (shown, name))| sync::Version {
            version: shown.id.0,
            node: newest.version.node.0,
            bytes: shown.bytes,
            modified_ms: shown.modified_ms,
            deleted: shown.marker,
            latest: shown.latest,
            name: name.unwrap_or_default(),
            surplus: surplus.contains(&at),
        });
        say(stream, Reply::Versions(Versions { versions: versions.collect() })).await
    }

    /// Writes a version once more, above all others: its bytes are where they are.
    pub(super) async fn restore(&self, stream: &mut Stream, asked: Restore) -> Answer {
        let at = self.at(&asked.space).await?;
        let path = at.full(&asked.path);
        let newest = self.newest(&at, &path).await?;
        if asked.version.is_none() && !newest.extra.marker {
            refuse(Code::Exists, "the file is there: say which version is to be restored")?;
        }
        let id = self.find_version(&at, &path, asked.version).await?.id;
        let change = self.again(&at, path.clone(), &newest, id, true).await?;
        let deleted = newest.extra.marker.then_some(id);
        let outcomes = self.bring_back(&at, &Back { path, change, deleted }).await?;
        say(stream, Reply::Committed(Committed { outcomes })).await
    }

    /// Brings one file back. Where its owner may store no more, the delete marker is taken away instead, if the very version that
    /// is wanted is under it: that takes no more room.
    async fn bring_back(&self, at: &At, back: &Back) -> Result<Vec<sync::Outcome>, Refused> {
        let done = self.change_all(at, vec![back.change.clone()]).await;
        if let (Err(EngineError::Rejected(Rejection::OverQuota)), Some(id)) = (&done, back.deleted)
            && let Some(marker) = self.marker_over(at, &back.path, id).await?
        {
            let command = Command::DeleteVersion {
                bucket: at.bucket.bucket.id,
                key: back.path.clone(),
                version: Some(marker),
                precondition: Precondition::default(),
                bypass: false,
                owner: at.scene.writer(),
                demand: Demand::None,
            };
            self.door.s3.engine.run(command).await?;
            return Ok(Vec::new());
        }
        Ok(done?)
    }

    /// The name of a path's delete marker, where a version is right under it.
    async fn marker_over(&self, at: &At, path: &[u8], id: VersionId) -> Result<Option<VersionName>, Refused> {
        let newest = self.newest(at, path).await?;
        let name = name_of(newest.version.id, &newest.extra);
        let (below, _) = self.history(at, path, path.to_vec(), Some(name)).await?;
        let is_under = below.first().is_some_and(|below| below.key == path && below.id == id);
        Ok((newest.extra.marker && is_under).then_some(name))
    }

    /// What a path has now, which may be a marker.
    pub(super) async fn newest(&self, at: &At, path: &[u8]) -> Result<Object, Refused> {
        let name = &at.bucket.bucket.name;
        match self.door.s3.look(name, Some((path.to_vec(), None))).await?.1 {
            LookedUp::Found(newest) => Ok(*newest),
            LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => Err(missing()),
        }
    }

    /// Makes all of the changes, or none.
    pub(super) async fn change_all(
        &self,
        at: &At,
        changes: Vec<TreeChange>,
    ) -> Result<Vec<sync::Outcome>, EngineError> {
        let (bucket, owner) = (at.bucket.bucket.id, at.scene.writer());
        let changes = changes.into_iter().map(Guarded::from).collect();
        let command = Command::ChangeTree { bucket, owner, changes };
        let Outcome::Changed(done) = self.door.s3.engine.run(command).await? else {
            return Err(MetaError::Unreachable("it answered something else".to_owned()).into());
        };
        let told = |done: &holdfast_meta_raft_machine::command::Changed| sync::Outcome {
            node: done.node.0,
            version: done.version.map(|id| id.0),
        };
        Ok(done.iter().map(told).collect())
    }

    /// The change by which a path has a version's bytes again. Those that were written before the space encrypted are read and
    /// sealed for that, where it may take `long`; or else it is [`UNSEALED`].
    async fn again(
        &self,
        at: &At,
        path: Vec<u8>,
        newest: &Object,
        id: VersionId,
        long: bool,
    ) -> Result<TreeChange, Refused> {
        at.demand("s3:GetObject", Some(&path))?;
        at.demand("s3:PutObject", Some(&path))?;
        let wanted = vec![(newest.version.node, id)];
        let question = VersionsOf { bucket: at.bucket.bucket.id, wanted };
        let found = self.door.meta().ask(question).await?.into_iter().next().flatten();
        let (version, mut extra) = found.ok_or_else(missing)?;
        at.demand_object("s3:GetObjectVersion", &path, &extra)?;
        // What was told of a copy elsewhere is not so of this one, nor what it was called, nor where it ended.
        extra.documents.retain(|name, _| {
            !name.starts_with("replica") && ![VERSION_NAME, ENDED_IN].contains(&name.as_str())
        });
        let is_unsealed = at.bucket.encryption.is_some() && !extra.documents.contains_key(ENCRYPTION);
        if is_unsealed && !(long && version.bytes <= RESEALED_MAX) {
            return refuse(Code::Invalid, UNSEALED);
        }
        let encryption = if is_unsealed { self.writing(at).await?.encryption } else { None };
        let content = match (&encryption, &version.content) {
            (Some(encryption), _) => {
                let (engine, bucket) = (&self.door.s3.engine, at.bucket.bucket.id);
                let pool = engine.pool_for(extra.documents.get(STORAGE_CLASS).map(String::as_str));
                let sealed = engine.rewritten(bucket, &version, None, Some(&encryption.seal), pool).await?;
                sealed.name_plain(&mut extra);
                encryption.keep(&mut extra)?;
                engine.register(sealed).await?
            }
            (None, Content::Inline) => NewContent::Inline(self.inline(at, &version).await?.to_vec()),
            (None, Content::Segments(segments)) => NewContent::Segments(segments.clone()),
        };
        let object = NewObject {
            bytes: version.bytes,
            etag: version.etag,
            content,
            attributes: version.attributes,
            checksum: version.checksum,
            parts: version.parts,
        };
        let on = (!newest.extra.marker).then_some((newest.version.node, newest.version.id));
        let owner = at.scene.writer();
        let mut extra = Extra { owner, documents: extra.documents, tags: extra.tags, ..Extra::default() };
        let key = String::from_utf8_lossy(&path);
        owners::note(&self.door.s3, &at.bucket, &extra.owner).await?;
        Origin::keep(&self.door.s3, &at.scene, ("Put", None), &mut extra).await?;
        replication::mark(&at.scene, &HeaderMap::new(), &at.bucket, &key, None, &mut extra)?;
        Ok(TreeChange::Put { path, on, object: Box::new(object), extra })
    }

    /// Calls a version something, so that it is kept.
    pub(super) async fn name_version(&self, stream: &mut Stream, asked: NameVersion) -> Answer {
        let at = self.at(&asked.space).await?;
        let path = at.full(&asked.path);
        at.demand("s3:PutObject", Some(&path))?;
        if asked.name.len() > NAME_MAX || asked.name.chars().any(char::is_control) {
            refuse(Code::Invalid, format!("a version's name has at most {NAME_MAX} bytes"))?;
        }
        let wanted = self.find_version(&at, &path, Some(asked.version)).await?;
        let text = Some(asked.name).filter(|name| !name.is_empty());
        let change = Command::ChangeVersion {
            bucket: at.bucket.bucket.id,
            key: path,
            version: Some(wanted.name),
            judged: wanted.id,
            change: VersionChange::Document(VERSION_NAME.to_owned(), text),
        };
        self.door.s3.engine.run(change).await?;
        say(stream, Reply::Done(Done::default())).await
    }

    /// Makes files what they were at a moment.
    pub(super) async fn restore_to(&self, stream: &mut Stream, asked: RestoreTo) -> Answer {
        let at = self.at(&asked.space).await?;
        if asked.at_ms < at.bucket.bucket.created_ms {
            refuse(Code::Invalid, "the space did not exist then")?;
        }
        if at.bucket.config.versioning != Versioning::Enabled {
            refuse(Code::Invalid, "this bucket keeps no versions: nobody knows what its files were then")?;
        }
        let path = at.full(&asked.path);
        let bare = path.strip_suffix(b"/").unwrap_or(&path).to_vec();
        if asked.names {
            return self.rewind(stream, at, &bare, &asked).await;
        }
        let is_in = |key: &[u8]| {
            let rest = key.strip_prefix(bare.as_slice());
            bare.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(b"/"))
        };
        if asked.after.is_empty() && !bare.is_empty() {
            self.check_same(&at, &bare, asked.at_ms).await?;
        }
        let (rules, spacing_ms) = (lifecycle_of(&at.bucket.config), spacing_ms(&at.bucket.config));
        let mut is_any = !asked.after.is_empty() || bare.is_empty();
        let mut earlier = 0;
        // The caller is told how far it is, and of no key beside its space by that.
        let prefix = if bare.len() < at.base.len() { &at.base } else { &bare };
        let mut walk = Walk { after: asked.after, ..Walk::default() };
        let (mut changes, mut unknown) = (Vec::new(), 0);
        while changes.len() < CHANGES && !walk.ended {
            for then in self.next_keys(&at, prefix, &mut walk, asked.at_ms).await? {
                if !is_in(&then.newest.key) {
                    continue;
                }
                is_any = true;
                let may_be_gone = then.may_be_gone(&rules, spacing_ms, asked.at_ms);
                let had_none = then.wanted.as_ref().is_none_or(|wanted| wanted.marker);
                let would_go = had_none && !then.newest.marker;
                if would_go && (may_be_gone || self.has_hidden(&at, &then.newest.key, then.older + 1).await?)
                {
                    // It may have been there: it is not taken away for having been saved often, or elsewhere.
                    unknown += 1;
                    continue;
                }
                let change = match self.back(&at, then).await {
                    Err(Refused(failure)) if failure.message == UNSEALED => {
                        unknown += 1;
                        continue;
                    }
                    change => change?,
                };
                let is_put = |back: &Back| matches!(back.change, TreeChange::Put { .. });
                earlier += u32::from(may_be_gone && change.as_ref().is_some_and(is_put));
                changes.extend(change);
            }
        }
        if !is_any {
            refuse(Code::NotFound, "no file is there, or ever was")?;
        }
        let is_removal = |back: &&Back| matches!(back.change, TreeChange::RemoveFile { .. });
        let removed = changes.iter().filter(is_removal).count() as u32;
        let mut taken = Vec::new();
        for some in changes.chunks(AT_ONCE) {
            taken.extend(self.bring_all_back(&at, some).await?);
        }
        let files = (changes.len() - taken.len()) as u32;
        let taken = taken.iter().map(|path| at.short(path.clone())).collect();
        // What was begun of the next key is read again.
        let after = (!walk.ended).then_some(walk.finished);
        let done = Restored { files, after, removed, unknown, earlier, taken, ..Restored::default() };
        say(stream, Reply::Restored(done)).await
    }

    /// Brings files back: together, or one by one where something is in the way of one. The paths of those that stay as they are.
    async fn bring_all_back(&self, at: &At, some: &[Back]) -> Result<Vec<Vec<u8>>, Refused> {
        let all = some.iter().map(|back| back.change.clone()).collect();
        match self.change_all(at, all).await {
            Err(EngineError::Rejected(Rejection::Overtaken { .. } | Rejection::OverQuota)) => {}
            done => return Ok(done.map(|_| Vec::new())?),
        }
        let mut taken = Vec::new();
        for back in some {
            match self.bring_back(at, back).await {
                Err(Refused(failure)) if failure.code() == Code::Overtaken => taken.push(back.path.clone()),
                done => drop(done?),
            }
        }
        Ok(taken)
    }

    /// Refuses to make a file or directory what another one was that had its name at that moment, or that of one above it: what was
    /// deleted from that has gone aside.
    async fn check_same(&self, at: &At, path: &[u8], at_ms: u64) -> Result<(), Refused> {
        let ends = path.iter().enumerate().filter(|(_, byte)| **byte == b'/').map(|(end, _)| end);
        let mut other = self.replaced(at, path, at_ms).await?;
        for end in ends.chain([path.len()]).filter(|end| *end >= at.base.len()) {
            if other.is_some() {
                break;
            }
            other = self.gone_aside(at, path.split_at(end), at_ms).await?;
        }
        let Some(other) = other else { return Ok(()) };
        let other = String::from_utf8_lossy(&at.short(other)).into_owned();
        refuse(
            Code::Invalid,
            format!("another had this name then: restore \"{other}\", or the directory above"),
        )
    }

    /// Where a file is that was there at a moment, and that another has been moved over since.
    async fn replaced(&self, at: &At, path: &[u8], at_ms: u64) -> Result<Option<Vec<u8>>, Refused> {
        let (prefix, mut walk) = ([path, REPLACED_MARK].concat(), Walk::default());
        let was_there = |then: &Then| {
            let is_file = matches!(numbered(&then.newest.key[prefix.len()..]), Some((_, [] | [b' ', ..])));
            is_file && then.newest.marker && then.wanted.as_ref().is_some_and(|wanted| !wanted.marker)
        };
        while !walk.ended && path.starts_with(&at.base) {
            let some = self.next_keys(at, &prefix, &mut walk, at_ms).await?;
            if let Some(then) = some.into_iter().find(was_there) {
                return Ok(Some(then.newest.key));
            }
        }
        Ok(None)
    }

    /// Where something is that was deleted after a moment from a directory whose name another one has now: the `rest` of a path
    /// in it.
    async fn gone_aside(
        &self,
        at: &At,
        (directory, rest): (&[u8], &[u8]),
        at_ms: u64,
    ) -> Result<Option<Vec<u8>>, Refused> {
        let prefix = [directory, MARK].concat();
        let (mut after, mut marker, mut found) = (Vec::new(), None, None::<(u64, Vec<u8>)>);
        loop {
            let (shown, more) = self.seen(at, &prefix, after, marker).await?;
            for deleted in
                shown.iter().filter(|shown| shown.latest && shown.marker && shown.modified_ms > at_ms)
            {
                let Some((_, inside)) = numbered(&deleted.key[prefix.len()..]) else { continue };
                let is_in = inside.strip_prefix(rest).is_some_and(|inside| matches!(inside, [] | [b'/', ..]));
                let is_first = found.as_ref().is_none_or(|(first, _)| deleted.modified_ms < *first);
                if is_in && is_first {
                    let name = &deleted.key[..deleted.key.len() - inside.len()];
                    found = Some((deleted.modified_ms, [name, rest].concat()));
                }
            }
            match shown.last().filter(|_| more) {
                Some(last) => (after, marker) = (last.key.clone(), Some(last.name)),
                None => return Ok(found.map(|(_, path)| path)),
            }
        }
    }

    /// What the next keys have, and had at a moment: those whose whole history was seen.
    async fn next_keys(
        &self,
        at: &At,
        prefix: &[u8],
        walk: &mut Walk,
        at_ms: u64,
    ) -> Result<Vec<Then>, Refused> {
        let marker = walk.marker.or((!walk.after.is_empty()).then_some(VersionName::BEHIND_ALL));
        let (shown, truncated) = self.seen(at, prefix, walk.after.clone(), marker).await?;
        let mut done = Vec::new();
        for version in shown {
            (walk.after, walk.marker) = (version.key.clone(), Some(version.name));
            if walk.open.as_ref().is_none_or(|open| open.newest.key != version.key) {
                walk.finish(&mut done);
                let (newest, oldest) = (version.clone(), version.name);
                let until_ms = version.modified_ms;
                walk.open = Some(Then { newest, wanted: None, older: 0, oldest, until_ms });
            } else if let Some(open) = &mut walk.open {
                (open.older, open.oldest) = (open.older + 1, version.name);
            }
            let Some(open) = walk.open.as_mut().filter(|open| open.wanted.is_none()) else { continue };
            match version.modified_ms <= at_ms {
                true => open.wanted = Some(version),
                false => open.until_ms = version.modified_ms,
            }
        }
        walk.ended = !truncated;
        if walk.ended {
            walk.finish(&mut done);
        }
        Ok(done)
    }

    /// The change by which a key has what it had, if it has something else.
    async fn back(&self, at: &At, then: Then) -> Result<Option<Back>, Refused> {
        let Then { newest, wanted, .. } = then;
        let path = newest.key.clone();
        match wanted.filter(|wanted| !wanted.marker) {
            Some(wanted) if wanted.id == newest.id => Ok(None),
            Some(wanted) if !newest.marker && (wanted.etag, wanted.bytes) == (newest.etag, newest.bytes) => {
                Ok(None)
            }
            Some(wanted) => {
                let deleted = newest.marker.then_some(wanted.id);
                let newest = self.newest(at, &path).await?;
                let change = self.again(at, path.clone(), &newest, wanted.id, false).await?;
                Ok(Some(Back { path, change, deleted }))
            }
            None if newest.marker => Ok(None),
            None => {
                at.demand("s3:DeleteObject", Some(&path))?;
                let newest = self.newest(at, &path).await?;
                let on = (newest.version.node, newest.version.id);
                let change = TreeChange::RemoveFile { path: path.clone(), on };
                Ok(Some(Back { path, change, deleted: None }))
            }
        }
    }
}
