//! Public links: a space's owner creates, lists and removes them.

use crate::{Space, fail};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_core::limits::KEY_BYTES_MAX;
use holdfast_gateway_bucket::{Action, ErrorKind, Result};
use holdfast_gateway_common::{LINK_PREFIX, clock::unix_ms};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    ask::LinksOf,
    command::{Command, Rejection},
    records::Link,
};
use holdfast_meta_raft_server::audit_log::add_detail;

/// Hexadecimal digits of a link's id that form its name.
const NAME_DIGITS: usize = 12;

/// A link to create.
#[derive(Clone, Default)]
pub struct NewLink {
    /// A file or a directory; empty for the whole space.
    pub path: Vec<u8>,
    pub password: Option<String>,
    /// When the link expires, in milliseconds since 1970.
    pub until_ms: Option<u64>,
    pub downloads: Option<u64>,
}

#[derive(Clone, PartialEq, Eq)]
pub struct CreatedLink {
    /// The URL contains the link's secret, which is not stored and cannot be shown again.
    pub url: String,
    pub name: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkInfo {
    pub name: String,
    pub path: Vec<u8>,
    pub until_ms: Option<u64>,
    /// Downloads that are left.
    pub downloads: Option<u64>,
    pub has_password: bool,
}

/// The id under which the link with this secret is stored.
pub(crate) fn link_id(secret: &[u8; 16]) -> [u8; 32] {
    *blake3::hash(secret).as_bytes()
}

fn name_of(id: &[u8; 32]) -> String {
    hex::encode(id)[..NAME_DIGITS].to_owned()
}

impl Space {
    /// # Errors
    /// If the caller is not the owner, nothing has that path, or the link could never be used.
    pub async fn create_link(&self, new: NewLink) -> Result<CreatedLink> {
        let path = String::from_utf8_lossy(&new.path).into_owned();
        let mut details = vec![("path", path), ("has_password", new.password.is_some().to_string())];
        details.extend(new.until_ms.map(|until| ("until_ms", until.to_string())));
        details.extend(new.downloads.map(|downloads| ("downloads", downloads.to_string())));
        self.audited("link.create", details, self.store_link(new)).await
    }

    async fn store_link(&self, new: NewLink) -> Result<CreatedLink> {
        self.require_owner()?;
        let NewLink { path, password, until_ms, downloads } = new;
        let key = self.to_key(&path);
        self.require(Action::GetObject, Some(&key))?;
        if key.len() > KEY_BYTES_MAX {
            return fail(ErrorKind::Malformed, "a path that is too long");
        }
        if downloads == Some(0) {
            return fail(ErrorKind::Invalid, "a link is good for one download at least");
        }
        if until_ms.is_some_and(|until| until <= unix_ms()) {
            return fail(ErrorKind::Invalid, "the link would have ended already");
        }
        let password = match password {
            Some(password) => Some(self.files.hash_password(password).await?),
            None => None,
        };
        let secret: [u8; 16] = rand::random();
        let (id, bucket, creator) = (link_id(&secret), self.bucket.bucket.id, self.caller.user.clone());
        add_detail("link", name_of(&id));
        let link = Link { path: key, creator, created_ms: unix_ms(), password, until_ms, downloads };
        let create = |link: Link| self.change_link(Command::MakeLink { bucket, id, link: Box::new(link) });
        let may_be_file = !link.path.is_empty() && !link.path.ends_with(b"/");
        match create(link.clone()).await {
            // No file has the name, but a directory may.
            Err(error) if may_be_file && error.kind() == ErrorKind::NotFound => {
                create(Link { path: [link.path.as_slice(), b"/"].concat(), ..link }).await?;
            }
            created => created?,
        }
        let (base, secret) = (&self.files.0.public_url, BASE64_URL_SAFE_NO_PAD.encode(secret));
        Ok(CreatedLink {
            url: format!("{base}{LINK_PREFIX}{}/{secret}", self.bucket.bucket.name),
            name: name_of(&id),
        })
    }

    /// The links into the space that have not expired.
    ///
    /// # Errors
    /// If the caller is not the owner.
    pub async fn list_links(&self) -> Result<Vec<LinkInfo>> {
        self.require_owner()?;
        let links = self.meta().ask(LinksOf { bucket: self.bucket.bucket.id }).await?;
        let is_listed = |link: &Link| {
            link.path.starts_with(&self.base) && link.until_ms.is_none_or(|until| unix_ms() < until)
        };
        let info = |(id, link): ([u8; 32], Link)| LinkInfo {
            name: name_of(&id),
            path: self.to_path(link.path),
            until_ms: link.until_ms,
            downloads: link.downloads,
            has_password: link.password.is_some(),
        };
        Ok(links.into_iter().filter(|(_, link)| is_listed(link)).map(info).collect())
    }

    /// # Errors
    /// If the caller is not the owner, or no link has that name.
    pub async fn remove_link(&self, name: &str) -> Result<()> {
        // Anything else may be a link's URL, which is a secret.
        let details = (name.len() == NAME_DIGITS).then(|| ("link", name.to_owned()));
        self.audited("link.remove", details.into_iter().collect(), self.delete_link(name)).await
    }

    async fn delete_link(&self, name: &str) -> Result<()> {
        self.require_owner()?;
        let bucket = self.bucket.bucket.id;
        let links = self.meta().ask(LinksOf { bucket }).await?;
        let Some((id, _)) = links.into_iter().find(|(id, _)| name_of(id) == name) else {
            return fail(ErrorKind::NotFound, "there is no link of that name");
        };
        self.change_link(Command::RemoveLink { bucket, id }).await
    }

    async fn change_link(&self, command: Command) -> Result<()> {
        match self.gateway().engine.run(command).await {
            Err(EngineError::Rejected(Rejection::NoSuchKey)) => {
                fail(ErrorKind::NotFound, "there is nothing of that name")
            }
            done => Ok(done.map(drop)?),
        }
    }
}
