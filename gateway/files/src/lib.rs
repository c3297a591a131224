//! Files for people: spaces, listings, moves, versions, restore, trash, shares and links.
//!
//! Every operation takes a [`Caller`] and returns plain values. The sync protocol and the link pages only translate.
//! [`Files::open`] authenticates the caller and returns a [`Space`], on which most operations are methods.
//!
//! A *path* is relative to the space and has no leading slash. A directory's path ends with a slash. A *key* is the
//! same name relative to the bucket; the two differ when the space is a shared directory.

mod action;
mod activity;
mod activity_rows;
mod archive;
mod bucket_quota;
mod change;
mod chunk_names;
mod chunked_uploads;
mod collaboration;
mod content;
mod custom_properties;
mod delete;
mod file_events;
mod file_log;
mod file_share;
mod folder_info;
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
mod search_roots;
mod share;
mod share_listing;
mod share_notice;
mod sharing_counts;
mod space;
mod space_label;
mod space_overview;
mod space_settings;
mod space_watch;
mod spaces;
mod spelling;
mod transfer;
mod trash;
mod trash_collision;
mod trash_items;
mod trash_names;
mod trash_purge;
mod trash_restore;
mod undelete;
mod undo;
mod unfinished_uploads;
mod uploads;
mod versions;
mod walk;
mod write;

pub use activity::{Activity, ActivityPage, EventKind};
pub use archive::{ARCHIVE_ENTRIES_MAX, ArchiveItem};
pub use change::{Change, NewFile, VersionRef};
pub use chunked_uploads::{ChunkInfo, ChunkedUpload};
pub use collaboration::{COMMENT_PREFIX, ReceivedShare, StoredComment, VisibleShare};
pub use content::no_such_file;
pub use custom_properties::CustomProperties;
pub use delete::Deleted;
pub use file_events::PendingEvents;
pub use folder_info::FolderInfo;
pub use holdfast_gateway_accounts::{
    AccessKeyInfo, Accounts, Callback, Caller, Credential, CredentialKind, LoginError, SESSION_SECONDS,
    SignIn, SsoError, TwoStep, credentials_of,
};
pub use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, LinkLimit, Result, author::Author, checksum::Checksum, properties::Properties,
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
pub use matching::{LocalFile, VersionMatch};
pub use operation::Operation;
pub use paths::{OnConflict, Placed, Placement, check_path};
pub use people::{NewPerson, Person, checked_display_name};
pub use personal_space::{create_first_space, remove_empty_personal_space};
pub use read::{ByteStream, OpenFile};
pub use restore::RestoreReport;
pub use rewind::NameRestore;
pub use search::{Candidate, SearchResults};
pub use search_roots::SearchRoot;
pub use share::{Role, ShareInfo, parse_pinned};
pub use sharing_counts::SharingCounts;
pub use space::Space;
pub use space_label::{DISPLAY_NAME, SpaceKind, SpaceLabel, display_name_of, parse_display_name};
pub use space_overview::SpaceOverview;
pub use space_settings::is_space;
pub use space_watch::SpaceWatch;
pub use spaces::{NewSpace, OWNERSHIP, SpaceInfo, SpaceList};
pub use spelling::composed;
pub use trash::{DeletedFile, EmptyTrashReport, TrashPage};
pub use trash_items::{TrashItem, TrashItems};
pub use trash_restore::RestoredItem;
pub use unfinished_uploads::UnfinishedUpload;
pub use uploads::{NewUpload, Upload};
pub use versions::VersionInfo;
pub use write::WriteOptions;

use holdfast_core::seats::Seats;
use holdfast_gateway_bucket::Gateway;
use holdfast_gateway_bucket::heads::Heads;
use holdfast_gateway_identity::Who;
use std::sync::{Arc, Weak};

/// Restores of names that one user can run at once. Each holds the renames to undo in memory.
const NAME_RESTORES_PER_USER: usize = 1;

/// The file service of one gateway. Cheap to clone.
#[derive(Clone)]
pub struct Files(Arc<Inner>);

struct Inner {
    gateway: Gateway,
    public_url: String,
    has_public_url: bool,
    heads: Arc<Heads>,
    log: file_log::FileLog,
    accounts: Accounts,
    link_hashes: link_hashes::LinkHashes,
    link_use: link_use::PendingUse,
    name_restores: Seats<String>,
}

impl Files {
    /// The file service over `gateway`. The URLs of links begin with `public_url`. Without `has_public_url`, none is
    /// configured and it is the S3 listen address.
    pub fn new(gateway: Gateway, public_url: String, has_public_url: bool) -> Self {
        Self(Arc::new_cyclic(|files| Inner {
            accounts: Accounts::new(gateway.clone(), provide_personal_spaces(files.clone())),
            heads: Arc::new(Heads::new(gateway.meta().clone())),
            gateway,
            log: file_log::FileLog::default(),
            public_url,
            has_public_url,
            link_hashes: link_hashes::LinkHashes::new(),
            link_use: link_use::PendingUse::default(),
            name_restores: Seats::new(NAME_RESTORES_PER_USER),
        }))
    }

    pub fn gateway(&self) -> &Gateway {
        &self.0.gateway
    }

    /// Whether the operator has configured the URL with which links begin.
    pub fn has_public_url(&self) -> bool {
        self.0.has_public_url
    }

    pub fn accounts(&self) -> &Accounts {
        &self.0.accounts
    }

    /// The caller's identity, as of now.
    ///
    /// # Errors
    /// If the user is disabled or the device was revoked.
    pub async fn identify(&self, caller: &Caller) -> Result<Who> {
        self.accounts().identify(caller).await
    }
}

/// Gives each user whom an identity provider creates a personal space.
fn provide_personal_spaces(files: Weak<Inner>) -> holdfast_gateway_accounts::OnNewUser {
    Box::new(move |caller| {
        let files = files.upgrade().map(Files);
        Box::pin(async move {
            if let Some(files) = files {
                files.provide_personal_space(&caller).await;
            }
        })
    })
}

fn fail<T>(kind: ErrorKind, message: impl Into<String>) -> Result<T> {
    Err(GatewayError::new(kind, message))
}
