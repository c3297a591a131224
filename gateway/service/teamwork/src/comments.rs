//! Comments on files. Every user who may read a file may comment on it. Guests read only the comments that were written
//! within their share.

use crate::{
    details::leads_to,
    mentions::{mentioned_login, mentioned_words},
    readers::{Named, if_reachable, may_find, readers_among},
};
use holdfast_boxed::boxed;
use holdfast_core::ids::NodeId;
use holdfast_gateway_common::clock::unix_ms;
use holdfast_gateway_files::{
    COMMENT_PREFIX, COMMENTS_MAX, Caller, ErrorKind, Files, GatewayError, Result, Space, StoredComment,
};
use holdfast_gateway_identity::{
    Identities,
    attached::{self, Attached, Edit, Expect},
    groups,
};
use holdfast_gateway_inbox::{Event, Target, notify};
use std::{sync::Arc, time::Duration};

/// Characters of a comment: about two pages.
const TEXT_MAX: usize = 4000;

/// Mentions in a comment. Each costs a permission check.
const MENTIONS_MAX: usize = 20;

/// Comments by one author at once, and the pause between further ones. All comments in a space share one budget of bytes.
const COMMENTS_AT_ONCE: u32 = 100;
const COMMENT_PAUSE: Duration = Duration::from_secs(10);

/// Earlier commenters who are told of a new comment, the latest first. Each costs a permission check.
const FOLLOWERS_MAX: usize = 50;

/// Characters of a comment that a notification quotes.
const EXCERPT_MAX: usize = 200;

/// Bytes of an id. A UUID fits.
const ID_MAX: usize = 64;

/// People who are suggested for a mention, and the candidates whose access is checked for that.
const SUGGESTIONS_MAX: usize = 10;
const CANDIDATES_MAX: usize = 16;

/// Users with access whose names one request for suggestions compares.
const COMPARED_MAX: usize = 20_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Comment {
    pub id: String,
    pub author: Named,
    pub text: String,
    pub mentions: Vec<Named>,
    pub created_ms: u64,
    pub edited_ms: Option<u64>,
    pub can_edit: bool,
    pub can_delete: bool,
    /// The comment is about a deleted file that had the same name. Only its author and the space's owner see it.
    pub earlier_file: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedComment {
    pub comment: Comment,
    /// Mentioned users who cannot read the file, as far as the author may find them.
    pub not_notified: Vec<Named>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Added {
    Saved(SavedComment),
    /// Nothing was saved. The author can comment again after this time.
    RateLimited(Duration),
}

/// The comments of a file that the caller may read.
pub struct Thread<'a> {
    files: &'a Files,
    caller: &'a Caller,
    space: &'a Space,
    key: Vec<u8>,
    node: NodeId,
    version: u64,
    records: Attached,
}

fn invalid<T>(message: String) -> Result<T> {
    Err(GatewayError::new(ErrorKind::Invalid, message))
}

fn no_such_comment() -> GatewayError {
    GatewayError::new(ErrorKind::NotFound, "the comment does not exist: it may have been deleted")
}

fn record_name(id: &str) -> Result<String> {
    let is_plain = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_');
    if !is_plain || !(1..=ID_MAX).contains(&id.len()) {
        return invalid(format!(
            "a comment's id must have 1 to {ID_MAX} letters, digits, hyphens or underscores"
        ));
    }
    Ok(format!("{COMMENT_PREFIX}{id}"))
}

fn checked_text(text: &str) -> Result<&str> {
    let text = text.trim();
    if !(1..=TEXT_MAX).contains(&text.chars().count()) {
        return invalid(format!("a comment must have 1 to {TEXT_MAX} characters"));
    }
    if text.chars().any(|letter| letter.is_control() && !matches!(letter, '\n' | '\r' | '\t')) {
        return invalid("a comment cannot contain control characters: remove them".to_owned());
    }
    Ok(text)
}

/// Opens the comments of the file at `path`. `space` must have been opened by `caller`.
///
/// # Errors
/// If the file does not exist, or the caller may not read it.
pub async fn open_thread<'a>(
    files: &'a Files,
    caller: &'a Caller,
    space: &'a Space,
    path: &[u8],
) -> Result<Thread<'a>> {
    holdfast_gateway_files::check_path(path)?;
    let path = space.resolve(path).await?;
    let key = space.checked_key(&path)?;
    let (version, _) = space.version(&path, None).await?;
    let records = Attached::new(files.gateway().meta(), space.holder_of(version.node));
    Ok(Thread { files, caller, space, key, node: version.node, version: version.id.0, records })
}

/// The number of comments that the caller sees on a file; 0 if the caller cannot read it.
#[boxed]
pub(crate) async fn count_comments(
    files: &Files,
    caller: &Caller,
    space: &Space,
    path: Vec<u8>,
) -> Result<u64> {
    let Some(thread) = if_reachable(open_thread(files, caller, space, &path).await)? else { return Ok(0) };
    let records = thread.record_count().await?;
    // The only other record of a file is `REPLACED_AT`, and with it `since` is not 0.
    if records == 0 || (space.is_owned_by_caller() && thread.since().await? == 0) {
        return Ok(records);
    }
    Ok(thread.list().await?.len() as u64)
}

impl Thread<'_> {
    fn identities(&self) -> Arc<Identities> {
        self.files.gateway().identities.directory.now()
    }

    async fn record_count(&self) -> Result<u64> {
        let holders = [self.space.holder_of(self.node)];
        Ok(attached::counts(self.files.gateway().meta(), &holders).await?.into_iter().sum())
    }

    async fn since(&self) -> Result<u64> {
        self.space.comments_since(&self.key, self.node).await
    }

    /// All comments with their ids, oldest first.
    async fn stored(&self) -> Result<Vec<(String, StoredComment)>> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let page = self.records.page::<StoredComment>(COMMENT_PREFIX, after, COMMENTS_MAX).await?;
            for (name, comment) in page.records {
                all.push((name.strip_prefix(COMMENT_PREFIX).unwrap_or(&name).to_owned(), comment));
            }
            after = page.next;
            if after.is_none() {
                all.sort_by_key(|(_, comment)| comment.created_ms);
                return Ok(all);
            }
        }
    }

    fn present(&self, id: String, stored: StoredComment, since: u64) -> Comment {
        let (identities, is_own) = (self.identities(), stored.author == self.caller.user);
        Comment {
            id,
            author: Named::new(&identities, &stored.author),
            mentions: stored.mentions.iter().map(|user| Named::new(&identities, user)).collect(),
            text: stored.text,
            created_ms: stored.created_ms,
            edited_ms: stored.edited_ms,
            can_edit: is_own && stored.version >= since,
            can_delete: is_own || self.space.is_owned_by_caller(),
            earlier_file: stored.version < since,
        }
    }

    /// The comments, oldest first.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn list(&self) -> Result<Vec<Comment>> {
        let mut stored = self.stored().await?;
        self.space.hide_comments(&self.key, &mut stored).await?;
        let since = if stored.is_empty() { 0 } else { self.since().await? };
        let all = stored.into_iter().map(|(id, comment)| self.present(id, comment, since));
        Ok(all.filter(|comment| !comment.earlier_file || comment.can_delete).collect())
    }

    /// The mentioned users who can read the file, and the others whom the caller may find.
    async fn resolve_mentions(&self, text: &str) -> Result<(Vec<String>, Vec<Named>)> {
        // Words are counted, not users, so that the error does not reveal which users exist.
        let (identities, words) = (self.identities(), mentioned_words(text));
        if words.len() > MENTIONS_MAX {
            return invalid(format!("a comment can mention at most {MENTIONS_MAX} people: split it"));
        }
        let is_user = |name: &str| identities.has_user(name);
        let mut users: Vec<String> = words.iter().filter_map(|word| mentioned_login(word, is_user)).collect();
        users.sort();
        users.dedup();
        let readers = readers_among(self.files, self.caller, self.node, &users).await?;
        users.retain(|user| {
            !readers.contains(user)
                && identities.is_enabled(user)
                && may_find(&identities, &self.caller.user, user, true)
        });
        Ok((readers, users.iter().map(|user| Named::new(&identities, user)).collect()))
    }

    /// Notifies `mentioned` of a mention, and `followers` of a comment.
    async fn announce(&self, id: &str, text: &str, mentioned: &[String], followers: &[String]) {
        let name = self.key.rsplit(|byte| *byte == b'/').next().unwrap_or_default();
        let target = || Target {
            node: self.node.0,
            bucket: self.space.bucket().bucket.name.clone(),
            name: String::from_utf8_lossy(name).into_owned(),
            is_folder: false,
        };
        let (meta, identities, by) = (self.files.gateway().meta(), self.identities(), &self.caller.user);
        let excerpt: String = text.chars().take(EXCERPT_MAX).collect();
        if !mentioned.is_empty() {
            let event = Event::Mentioned {
                by: by.clone(),
                target: target(),
                comment: id.to_owned(),
                excerpt: excerpt.clone(),
            };
            notify(meta, &identities, mentioned, event).await;
        }
        if !followers.is_empty() {
            let event =
                Event::Commented { by: by.clone(), target: target(), comment: id.to_owned(), excerpt };
            notify(meta, &identities, followers, event).await;
        }
    }

    /// The space's owner and the latest commenters, if they can read the file. A team is not notified as a whole.
    async fn followers(
        &self,
        earlier: &[(String, StoredComment)],
        since: u64,
        mentioned: &[String],
    ) -> Result<Vec<String>> {
        let mut users = vec![self.space.bucket().config.owner.clone()];
        for (_, comment) in earlier.iter().rev() {
            if comment.version >= since && users.len() <= FOLLOWERS_MAX && !users.contains(&comment.author) {
                users.push(comment.author.clone());
            }
        }
        let identities = self.identities();
        users.retain(|user| {
            identities.has_user(user.as_str()) && *user != self.caller.user && !mentioned.contains(user)
        });
        readers_among(self.files, self.caller, self.node, &users).await
    }

    /// Applies the limits for a new comment on a file that has `count`. Returns the time that the author must wait, if any.
    async fn admit(&self, count: usize) -> Result<Option<Duration>> {
        if count >= COMMENTS_MAX as usize {
            return invalid(format!("a file can have at most {COMMENTS_MAX} comments: delete some"));
        }
        let key = format!("comment/{}", self.caller.user);
        self.files.accounts().count_attempt(&key, COMMENTS_AT_ONCE, COMMENT_PAUSE).await
    }

    /// Adds a comment. A repeated request with the same `id` returns the stored comment and notifies no one again.
    ///
    /// # Errors
    /// `Invalid` beyond a limit, and `Exists` if another user's comment has the id.
    #[boxed]
    pub async fn add(&self, id: Option<String>, text: &str) -> Result<Added> {
        let id = id.unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()));
        let (name, text) = (record_name(&id)?, checked_text(text)?);
        attached::require_available(self.files.gateway().meta()).await?;
        let (mentions, not_notified) = self.resolve_mentions(text).await?;
        let (earlier, since) = (self.stored().await?, self.since().await?);
        if earlier.iter().all(|(known, _)| *known != id)
            && let Some(wait) = self.admit(earlier.len()).await?
        {
            return Ok(Added::RateLimited(wait));
        }
        let (folders, file_shares) = self.space.comment_audience(&self.key).await?;
        let followers = self.followers(&earlier, since, &mentions).await?;
        let mut comment = StoredComment {
            author: self.caller.user.clone(),
            text: text.to_owned(),
            mentions,
            // The clocks of gateways differ, and a reply must sort after the comment that it answers.
            created_ms: unix_ms().max(earlier.last().map_or(0, |(_, last)| last.created_ms + 1)),
            edited_ms: None,
            version: self.version,
            folders,
            file_shares,
        };
        let value = Some(attached::to_text(&comment)?);
        if self.records.edit(vec![Edit { name: name.clone(), expect: Expect::Value(None), value }]).await? {
            self.announce(&id, text, &comment.mentions, &followers).await;
        } else {
            let taken =
                || GatewayError::new(ErrorKind::Exists, "another comment has this id: choose a random one");
            let existing = self.records.get::<StoredComment>(&name).await?;
            comment = existing.filter(|existing| existing.author == self.caller.user).ok_or_else(taken)?;
        }
        Ok(Added::Saved(SavedComment { comment: self.present(id, comment, since), not_notified }))
    }

    /// Changes the text of the caller's own comment. Only newly mentioned users are notified.
    ///
    /// # Errors
    /// If the comment does not exist or is another user's, or the text is invalid.
    #[boxed]
    pub async fn edit(&self, id: &str, text: &str) -> Result<SavedComment> {
        let (name, text) = (record_name(id)?, checked_text(text)?);
        let (mentions, not_notified) = self.resolve_mentions(text).await?;
        let since = self.since().await?;
        let change = |record: &mut Option<StoredComment>| -> Result<(StoredComment, Vec<String>)> {
            let comment =
                record.as_mut().filter(|comment| comment.version >= since).ok_or_else(no_such_comment)?;
            if comment.author != self.caller.user {
                return Err(GatewayError::new(ErrorKind::Denied, "only its author can edit a comment"));
            }
            let added = mentions.iter().filter(|user| !comment.mentions.contains(user)).cloned().collect();
            if comment.text != text {
                (comment.text, comment.edited_ms) = (text.to_owned(), Some(unix_ms()));
            }
            comment.mentions.clone_from(&mentions);
            Ok((comment.clone(), added))
        };
        let (comment, added) = self.records.update(&name, change).await?;
        self.announce(id, text, &added, &[]).await;
        Ok(SavedComment { comment: self.present(id.to_owned(), comment, since), not_notified })
    }

    /// # Errors
    /// If the comment does not exist, or the caller is neither its author nor the space's owner.
    #[boxed]
    pub async fn delete(&self, id: &str) -> Result<()> {
        let name = record_name(id)?;
        let remove = |record: &mut Option<StoredComment>| -> Result<()> {
            let comment = record.take().ok_or_else(no_such_comment)?;
            if comment.author != self.caller.user && !self.space.is_owned_by_caller() {
                let message = "only its author or the owner of the space can delete a comment";
                return Err(GatewayError::new(ErrorKind::Denied, message));
            }
            Ok(())
        };
        self.records.update(&name, remove).await
    }

    /// Other people who can read the file, and whose login or name contains `search`. They come from the owner and from
    /// the shares that the caller may see. A group's members are included only if the caller may find them.
    ///
    /// # Errors
    /// If the metadata service does not answer.
    #[boxed]
    pub async fn suggest(&self, search: &str) -> Result<Vec<Named>> {
        let mut subjects = vec![self.space.bucket().config.owner.clone()];
        subjects.extend(self.space.members().into_iter().map(|(member, _)| member));
        let shares = self.space.visible_shares().await?;
        subjects.extend(
            shares.into_iter().filter(|share| leads_to(&share.key, &self.key)).map(|share| share.subject),
        );
        let candidates = self.candidates(&subjects, &search.to_lowercase());
        let readers = readers_among(self.files, self.caller, self.node, &candidates).await?;
        let identities = self.identities();
        Ok(readers.iter().take(SUGGESTIONS_MAX).map(|user| Named::new(&identities, user)).collect())
    }

    fn candidates(&self, subjects: &[String], search: &str) -> Vec<String> {
        let (identities, mut found) = (self.identities(), Vec::<String>::new());
        let direct = subjects.iter().map(|subject| (subject.clone(), true));
        let groups = subjects.iter().filter_map(|subject| groups::name_of(subject));
        let members = groups.flat_map(|group| identities.members_of(group, None)).map(|user| (user, false));
        for (user, is_direct) in direct.chain(members).take(COMPARED_MAX) {
            let Some(known) = identities.user(&user) else { continue };
            if [user.as_str(), known.user.display_name.as_str()]
                .iter()
                .any(|name| name.to_lowercase().contains(search))
                && user != self.caller.user
                && !found.contains(&user)
                && (is_direct || may_find(&identities, &self.caller.user, &user, false))
            {
                found.push(user.to_owned());
                if found.len() == CANDIDATES_MAX {
                    break;
                }
            }
        }
        found
    }
}
