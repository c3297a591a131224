//! Files for people: spaces, listings, moves, versions, restore, trash, shares and links.
//!
//! Every operation takes a [`Caller`] and returns plain values. The sync protocol and the link pages only translate.
//! [`Files::open`] authenticates the caller and returns a [`Space`], on which most operations are methods.
//!
//! A *path* is relative to the space and has no leading slash. A directory's path ends with a slash. A *key* is the
//! same name relative to the bucket; the two differ when the space is a shared directory.

mod account;
mod action;
mod activity;
mod activity_rows;
mod archive;
mod bucket_quota;
mod change;
mod collaboration;
mod content;
mod custom_properties;
mod delete;
mod expiring;
mod external_login;
mod file_events;
mod file_log;
mod file_share;
mod folder_info;
mod heads;
mod history;
mod issuer;
mod link;
mod link_hashes;
mod link_limits;
mod link_policy;
mod link_settings;
mod link_upload;
mod link_use;
mod link_visit;
mod listing;
mod locate;
mod locks;
mod login;
mod login_limits;
mod matching;
mod operation;
mod paths;
mod people;
mod personal_space;
mod properties;
mod read;
mod recent_renames;
mod restore;
mod rewind;
mod save;
mod search;
mod share;
mod share_listing;
mod share_notice;
mod sharing_counts;
mod space;
mod space_label;
mod space_overview;
mod spaces;
mod spelling;
mod transfer;
mod trash;
mod trash_collision;
mod trash_items;
mod trash_names;
mod trash_purge;
mod trash_restore;
mod two_step;
mod undelete;
mod undo;
mod unfinished_uploads;
mod uploads;
mod versions;
mod walk;
mod write;

pub use account::{AccessKeyInfo, Credential, CredentialKind, credentials_of};
pub use activity::{Activity, ActivityPage, EventKind};
pub use archive::{ARCHIVE_ENTRIES_MAX, ArchiveItem};
pub use change::{Change, NewFile, VersionRef};
pub use collaboration::{COMMENT_PREFIX, ReceivedShare, StoredComment, VisibleShare};
pub use content::no_such_file;
pub use custom_properties::CustomProperties;
pub use delete::Deleted;
pub use external_login::{Callback, SsoError};
pub use file_events::PendingEvents;
pub use folder_info::FolderInfo;
pub use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, LinkLimit, Result, author::Author, properties::Properties,
};
pub use holdfast_gateway_identity::administrators::AdminRole;
pub use holdfast_gateway_identity::iam_admin::{IamEntry, IamKind};
pub use holdfast_gateway_identity::link_policy::{LinkPolicy, LinkPolicyChange};
pub use holdfast_gateway_signon::scim::error_body as scim_error_body;
pub use holdfast_meta_raft_machine::records::Via;
pub use link::{CreatedLink, LinkInfo, LinkKind, NewLink, stored_links};
pub use link_limits::UploadLimits;
pub use link_policy::LinkPolicies;
pub use link_settings::{LinkAddress, LinkChange, LinkDetails, LinkSettings, link_settings_and_use};
pub use link_use::LinkUse;
pub use link_visit::LinkVisit;
pub use listing::{ChangePage, Entry, EntryChange, FileInfo, Listing};
pub use locate::Located;
pub use locks::{Lock, Locks, NewLock};
pub use login::{LoginError, SESSION_SECONDS, SignIn};
pub use matching::{LocalFile, VersionMatch};
pub use operation::Operation;
pub use paths::{OnConflict, Placed, Placement, check_path};
pub use people::{NewPerson, Person, checked_display_name};
pub use personal_space::{create_first_space, remove_empty_personal_space};
pub use read::{ByteStream, OpenFile};
pub use restore::RestoreReport;
pub use rewind::NameRestore;
pub use search::SearchResults;
pub use share::{Role, ShareInfo, parse_pinned};
pub use sharing_counts::SharingCounts;
pub use space::Space;
pub use space_label::{DISPLAY_NAME, SpaceKind, SpaceLabel, display_name_of, parse_display_name};
pub use space_overview::SpaceOverview;
pub use spaces::{NewSpace, OWNERSHIP, SpaceInfo, SpaceList};
pub use spelling::composed;
pub use trash::{DeletedFile, EmptyTrashReport, TrashPage};
pub use trash_items::{TrashItem, TrashItems};
pub use trash_restore::RestoredItem;
pub use two_step::TwoStep;
pub use unfinished_uploads::UnfinishedUpload;
pub use uploads::{NewUpload, Upload};
pub use versions::VersionInfo;
pub use write::WriteOptions;

use heads::Heads;
use holdfast_core::seats::Seats;
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_common::{Peer, clock::unix_ms};
use holdfast_gateway_identity::Who;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Password hashes that are computed at once. Each takes much memory, and guessing should be slow.
const PASSWORD_HASHES_AT_ONCE: usize = 2;

/// Restores of names that one user can run at once. Each holds the renames to undo in memory.
const NAME_RESTORES_PER_USER: usize = 1;

/// A user whom a front end has authenticated.
#[derive(Debug, Clone)]
pub struct Caller {
    pub user: String,
    /// The id of the sync device, browser session or app password that the user calls with. Revoking it ends the caller's access.
    pub device: Option<String>,
    pub peer: Peer,
    /// The front end, as the file log names it.
    pub via: Via,
}

/// The file service of one gateway. Cheap to clone.
#[derive(Clone)]
pub struct Files(Arc<Inner>);

struct Inner {
    gateway: Gateway,
    public_url: String,
    has_public_url: bool,
    heads: Arc<Heads>,
    log: file_log::FileLog,
    password_hashes: Arc<Semaphore>,
    link_hashes: link_hashes::LinkHashes,
    link_use: link_use::PendingUse,
    name_restores: Seats<String>,
    /// Login attempts in progress, by client address.
    logins: Seats<std::net::IpAddr>,
    directory_logins: Arc<Semaphore>,
    providers: holdfast_gateway_signon::tokens::Providers,
}

impl Files {
    /// The file service over `gateway`. The URLs of links begin with `public_url`. Without `has_public_url`, none is
    /// configured and it is the S3 listen address.
    pub fn new(gateway: Gateway, public_url: String, has_public_url: bool) -> Self {
        Self(Arc::new(Inner {
            heads: Arc::new(Heads::new(gateway.meta().clone())),
            gateway,
            log: file_log::FileLog::default(),
            public_url,
            has_public_url,
            password_hashes: Arc::new(Semaphore::new(PASSWORD_HASHES_AT_ONCE)),
            link_hashes: link_hashes::LinkHashes::new(),
            link_use: link_use::PendingUse::default(),
            name_restores: Seats::new(NAME_RESTORES_PER_USER),
            logins: Seats::new(login::ATTEMPTS_PER_ADDRESS),
            directory_logins: Arc::new(Semaphore::new(external_login::DIRECTORY_LOGINS_AT_ONCE)),
            providers: Default::default(),
        }))
    }

    pub fn gateway(&self) -> &Gateway {
        &self.0.gateway
    }

    /// Whether the operator has configured the URL with which links begin.
    pub fn has_public_url(&self) -> bool {
        self.0.has_public_url
    }

    /// Limits concurrent password hashing. Hold a permit while hashing or checking a user's password.
    pub fn password_hashes(&self) -> &Arc<Semaphore> {
        &self.0.password_hashes
    }

    /// The caller's identity, as of now.
    ///
    /// # Errors
    /// If the user is disabled or the device was revoked.
    pub async fn identify(&self, caller: &Caller) -> Result<Who> {
        self.gateway().refresh_identities().await?;
        self.cached_identity(caller)
    }

    /// The caller's identity, as of the last lookup.
    fn cached_identity(&self, caller: &Caller) -> Result<Who> {
        let identities = self.gateway().identities.directory.now();
        let is_paired = |device: &String| identities.device_name(&caller.user, device, unix_ms()).is_some();
        match identities.principal(&caller.user).filter(|_| caller.device.as_ref().is_none_or(is_paired)) {
            Some(principal) => Ok(Who::User(principal)),
            None => fail(
                ErrorKind::Unauthenticated,
                holdfast_gateway_identity::sign_on::status::suspension(&identities, &caller.user, unix_ms())
                    .unwrap_or("this device was revoked, or its user disabled"),
            ),
        }
    }
}

fn fail<T>(kind: ErrorKind, message: impl Into<String>) -> Result<T> {
    Err(GatewayError::new(kind, message))
}
