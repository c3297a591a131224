//! Public links: a space's owner creates, lists and removes them.

pub(crate) mod link_hashes;
pub(crate) mod link_limits;
pub(crate) mod link_policy;
pub(crate) mod link_settings;
pub(crate) mod link_upload;
pub(crate) mod link_use;
pub(crate) mod link_visit;

use crate::{LinkSettings, Operation, Space, fail};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_core::{ids::BucketId, limits::KEY_BYTES_MAX};
use holdfast_gateway_bucket::{
    ErrorKind, Result,
    grants::{link_is_active, link_policy, may_issue},
};
use holdfast_gateway_common::{LINK_PREFIX, clock::unix_ms};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    ask::{LinksOf, UploadLinksOf},
    cluster_version::{LINK_SETTINGS, TEAMS, UPLOAD_LINKS},
    command::{Command, Rejection, ShareChange},
    records::Link,
};
use holdfast_meta_raft_server::{Meta, MetaError, audit_log::add_detail};

/// Hexadecimal digits of a link's id that form its name.
pub(crate) const NAME_DIGITS: usize = 12;

/// What the holder of a link can do. The kinds are stored apart, so that one is never taken for the other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum LinkKind {
    #[default]
    Download,
    /// Add files to a directory, and read nothing.
    Upload,
}

/// The download links and the upload links of a bucket, with their IDs. It checks no permission.
///
/// # Errors
/// If the metadata service does not answer.
pub async fn stored_links(
    meta: &Meta,
    bucket: BucketId,
) -> Result<Vec<(LinkKind, [u8; 32], Link)>, MetaError> {
    let downloads = meta.ask(LinksOf { bucket }).await?;
    let mut links: Vec<_> = downloads.into_iter().map(|(id, link)| (LinkKind::Download, id, link)).collect();
    if meta.has_version(UPLOAD_LINKS).await? {
        let uploads = meta.ask(UploadLinksOf { bucket }).await?;
        links.extend(uploads.into_iter().map(|(id, link)| (LinkKind::Upload, id, link)));
    }
    Ok(links)
}

/// A link to create.
#[derive(Clone, Default)]
pub struct NewLink {
    /// A file or a directory; empty for the whole space.
    pub path: Vec<u8>,
    pub kind: LinkKind,
    pub password: Option<String>,
    /// When the link expires, in milliseconds since 1970.
    pub until_ms: Option<u64>,
    pub downloads: Option<u64>,
    pub settings: LinkSettings,
}

#[derive(Clone, PartialEq, Eq)]
pub struct CreatedLink {
    /// The URL contains the link's secret.
    pub url: String,
    pub name: String,
}

impl CreatedLink {
    /// The URL without its origin. Every port that serves links takes it.
    pub fn url_path(&self) -> &str {
        self.url.rfind(LINK_PREFIX).map_or(&self.url, |start| &self.url[start..])
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkInfo {
    pub name: String,
    pub path: Vec<u8>,
    pub kind: LinkKind,
    pub until_ms: Option<u64>,
    /// Downloads that are left.
    pub downloads: Option<u64>,
    pub has_password: bool,
    pub creator: String,
    /// False if the link policy has ended the link, its creator can no longer share the space, or it would serve a restricted folder.
    pub active: bool,
    /// Only its creator's leaving has stopped the link.
    pub adoptable: bool,
    /// Its folder is in the trash. The link is inactive until the folder is restored, and its path has a label.
    pub in_trash: bool,
}

/// The id under which the link with this secret is stored.
pub(crate) fn link_id(secret: &[u8; 16]) -> [u8; 32] {
    *blake3::hash(secret).as_bytes()
}

pub(crate) fn name_of(id: &[u8; 32]) -> String {
    hex::encode(id)[..NAME_DIGITS].to_owned()
}

/// The name of the link that has this URL.
fn name_in_url(url: &str) -> Option<String> {
    let secret = url.split_once(LINK_PREFIX)?.1.split(['/', '?', '#']).nth(1)?;
    Some(name_of(&link_id(&BASE64_URL_SAFE_NO_PAD.decode(secret).ok()?.try_into().ok()?)))
}

pub(crate) fn check_link_limits(kind: LinkKind, until_ms: Option<u64>, downloads: Option<u64>) -> Result<()> {
    if kind == LinkKind::Upload && downloads.is_some() {
        return fail(ErrorKind::Invalid, "an upload link cannot have a download limit");
    }
    if downloads == Some(0) {
        return fail(ErrorKind::Invalid, "the download limit must be at least 1");
    }
    if until_ms.is_some_and(|until| until <= unix_ms()) {
        return fail(ErrorKind::Invalid, "the link's expiry time must be in the future");
    }
    Ok(())
}

impl Space {
    /// # Errors
    /// If the caller is not the owner, nothing has that path, or the link could never be used.
    pub async fn create_link(&self, new: NewLink) -> Result<CreatedLink> {
        let path = String::from_utf8_lossy(&new.path).into_owned();
        let mut details = vec![("path", path), ("has_password", new.password.is_some().to_string())];
        details.extend(new.until_ms.map(|until| ("until_ms", until.to_string())));
        details.extend(new.downloads.map(|downloads| ("downloads", downloads.to_string())));
        details.extend((new.kind == LinkKind::Upload).then(|| ("kind", "upload".to_owned())));
        details.extend(new.settings.max_file_bytes.map(|bytes| ("max_file_bytes", bytes.to_string())));
        details.extend(new.settings.max_total_bytes.map(|bytes| ("max_total_bytes", bytes.to_string())));
        self.audited("link.create", details, self.store_link(new)).await
    }

    async fn store_link(&self, new: NewLink) -> Result<CreatedLink> {
        self.require_sharer()?;
        let NewLink { path, kind, password, until_ms, downloads, settings } = new;
        check_link_limits(kind, until_ms, downloads)?;
        let settings = settings.checked(kind)?;
        if settings != LinkSettings::default() {
            self.files.require_cluster_version(LINK_SETTINGS).await?;
        }
        let path = self.resolve(&path).await?;
        let key = match kind {
            LinkKind::Download => self.to_key(&path),
            LinkKind::Upload => self.upload_link_key(&path).await?,
        };
        self.require(if kind == LinkKind::Upload { Operation::Write } else { Operation::Read }, Some(&key))?;
        self.require_grantable(&key)?;
        // The key may be that of a folder without its slash.
        if kind == LinkKind::Download && self.bucket.is_restricted(&[key.as_slice(), b"/"].concat()) {
            return fail(
                ErrorKind::Invalid,
                "public links do not work in a restricted folder: share with a person on its list, or copy the file out",
            );
        }
        if key.len() > KEY_BYTES_MAX {
            return fail(
                ErrorKind::Malformed,
                format!("the path must be at most {KEY_BYTES_MAX} bytes long"),
            );
        }
        let (created_ms, until_ms) = self.apply_link_policy(password.as_deref(), until_ms, None)?;
        let password = match password {
            Some(password) => Some(self.files.0.link_hashes.hash(&self.caller.user, password).await?),
            None => None,
        };
        let secret: [u8; 16] = rand::random();
        let (id, bucket, creator) = (link_id(&secret), self.bucket.bucket.id, self.issuer());
        add_detail("link", name_of(&id));
        let link = Link { path: key, creator, created_ms, password, until_ms, downloads };
        let create = |link: Link| {
            self.change_link(match kind {
                LinkKind::Download => Command::MakeLink { bucket, id, link: Box::new(link) },
                LinkKind::Upload => Command::MakeUploadLink { bucket, id, link: Box::new(link) },
            })
        };
        let may_be_file = !link.path.is_empty() && !link.path.ends_with(b"/");
        match create(link.clone()).await {
            // No file has the name, but a directory may.
            Err(error) if may_be_file && error.kind() == ErrorKind::NotFound => {
                create(Link { path: [link.path.as_slice(), b"/"].concat(), ..link }).await?;
            }
            created => created?,
        }
        // The secret has not left this function, so the link cannot be used before its limits are stored.
        if let Err(error) = self.attach_to_link(&secret, &settings).await {
            self.change_link(Command::RemoveLink { bucket, id }).await?;
            return Err(error);
        }
        Ok(CreatedLink { url: self.link_url(&secret), name: name_of(&id) })
    }

    pub(crate) fn link_url(&self, secret: &[u8; 16]) -> String {
        let (base, secret) = (&self.files.0.public_url, BASE64_URL_SAFE_NO_PAD.encode(secret));
        format!("{base}{LINK_PREFIX}{}/{secret}", self.bucket.bucket.name)
    }

    /// The key of the directory for a new upload link.
    async fn upload_link_key(&self, path: &[u8]) -> Result<Vec<u8>> {
        self.files.require_cluster_version(UPLOAD_LINKS).await?;
        let mut key = self.to_key(path);
        if !key.is_empty() && !key.ends_with(b"/") {
            key.push(b'/');
        }
        if !key.is_empty() && self.directory_at(&key).await?.is_none() {
            return fail(
                ErrorKind::NotFound,
                "an upload link needs an existing folder: create the folder first",
            );
        }
        Ok(key)
    }

    async fn stored_links(&self) -> Result<Vec<(LinkKind, [u8; 32], Link)>> {
        Ok(stored_links(self.gateway().meta(), self.bucket.bucket.id).await?)
    }

    /// The links into the space that have not expired.
    ///
    /// # Errors
    /// If the caller is not the owner.
    pub async fn list_links(&self) -> Result<Vec<LinkInfo>> {
        Ok(self.listed_links().await?.into_iter().map(|(_, _, info)| info).collect())
    }

    pub(crate) async fn listed_links(&self) -> Result<Vec<([u8; 32], Link, LinkInfo)>> {
        self.require_sharer()?;
        let links = self.stored_links().await?;
        let identities = self.gateway().identities.directory.now();
        let policy = link_policy(&identities, &self.bucket);
        let is_listed = |link: &Link| {
            link.path.starts_with(&self.base)
                && self.manages_grant(&link.path, Some(&link.creator))
                && policy.expiry_ms(link).is_none_or(|until| unix_ms() < until)
        };
        let info = |kind: LinkKind, id: [u8; 32], link: Link| LinkInfo {
            name: name_of(&id),
            active: link_is_active(&identities, &self.bucket, &link, unix_ms())
                && (kind == LinkKind::Upload || !self.bucket.is_restricted(&link.path)),
            adoptable: policy.allows(&link)
                && !holdfast_meta_raft_machine::trash::is_suspended(&link.path)
                && !may_issue(&identities, self.bucket.bucket.id, &self.bucket.config.owner, &link.creator),
            until_ms: policy.expiry_ms(&link),
            in_trash: holdfast_meta_raft_machine::trash::is_suspended(&link.path),
            path: self.to_path(holdfast_meta_raft_machine::trash::labelled_path(&link.path)),
            creator: identities.shown_login(&link.creator),
            kind,
            downloads: link.downloads,
            has_password: link.password.is_some(),
        };
        let listed = links.into_iter().filter(|(_, _, link)| is_listed(link));
        Ok(listed.map(|(kind, id, link)| (id, link.clone(), info(kind, id, link))).collect())
    }

    /// # Errors
    /// If the caller is not the owner, or no link has that name.
    pub async fn remove_link(&self, name: &str) -> Result<()> {
        let name = &name_in_url(name).unwrap_or_else(|| name.to_owned());
        // Anything else may be a mistyped URL, which is a secret.
        let details = (name.len() == NAME_DIGITS).then(|| ("link", name.to_owned()));
        self.audited("link.remove", details.into_iter().collect(), self.delete_link(name)).await
    }

    async fn delete_link(&self, name: &str) -> Result<()> {
        self.require_sharer()?;
        let mut links = self.stored_links().await?;
        links.retain(|(_, _, link)| self.manages_grant(&link.path, Some(&link.creator)));
        let Some((_, id, _)) = links.into_iter().find(|(_, id, _)| name_of(id) == name) else {
            return fail(ErrorKind::NotFound, "this space has no link with that ID");
        };
        self.end_link(id).await
    }

    /// Makes the caller, or the team, the creator of a link whose creator can no longer share the space. A manager can also
    /// give a link of the manager's own to the team. Its URL stays the same.
    ///
    /// # Errors
    /// If the caller is not the owner, or the link is not suspended for that reason.
    #[holdfast_boxed::boxed]
    pub async fn adopt_link(&self, name: &str) -> Result<()> {
        let work = async {
            self.require_owner()?;
            let Some((id, link, info)) =
                self.listed_links().await?.into_iter().find(|(_, _, info)| info.name == name)
            else {
                return fail(ErrorKind::NotFound, "this space has no link with that ID");
            };
            if link.creator == self.issuer() {
                return Ok(());
            }
            if !info.adoptable && link.creator != self.caller.user {
                return fail(
                    ErrorKind::Invalid,
                    "only a link whose creator has left can be adopted: create a link of your own",
                );
            }
            self.require(
                if info.kind == LinkKind::Upload { Operation::Write } else { Operation::Read },
                Some(&link.path),
            )?;
            self.files.require_cluster_version(TEAMS).await?;
            add_detail("from", &link.creator);
            let change = ShareChange::AdoptLink { id, creator: self.issuer() };
            self.change_link(Command::ChangeShares { bucket: self.bucket.bucket.id, change }).await
        };
        // Anything else may be a URL, which is a secret.
        let details = (name.len() == NAME_DIGITS).then(|| ("link", name.to_owned()));
        self.audited("link.adopt", details.into_iter().collect(), work).await
    }

    pub(crate) async fn change_link(&self, command: Command) -> Result<()> {
        match self.gateway().engine.run(command).await {
            Err(EngineError::Rejected(Rejection::NoSuchKey)) => {
                fail(ErrorKind::NotFound, "the file, folder or link does not exist")
            }
            Err(EngineError::Rejected(Rejection::TooLarge)) => {
                fail(ErrorKind::Invalid, "this space has too many links: remove some")
            }
            done => Ok(done.map(drop)?),
        }
    }
}
