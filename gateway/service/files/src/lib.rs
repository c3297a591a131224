//! Files for people: spaces, listings, moves, versions, restore, trash, shares and links.
//!
//! Every operation takes a [`Caller`] and returns plain values. The sync protocol and the link pages only translate.
//! [`Files::open`] authenticates the caller and returns a [`Space`], on which most operations are methods.
//!
//! A *path* is relative to the space and has no leading slash. A directory's path ends with a slash. A *key* is the
//! same name relative to the bucket; the two differ when the space is a shared directory.

mod activity;
mod client_packages;
mod content;
mod history;
mod link;
mod operation;
mod restriction;
mod search;
mod share;
mod space;
mod spaces;
mod trash;
mod tree;
mod uploads;

pub use activity::file_events::PendingEvents;
pub use activity::new_files::{HistoryPoint, UPLOAD_LINK_DEVICE};
pub use activity::{Activity, ActivityPage, EventKind};
pub use client_packages::list_client_packages;
pub use content::archive::{ARCHIVE_ENTRIES_MAX, ArchiveItem};
pub use content::no_such_file;
pub use content::read::{ByteStream, OpenFile};
pub use content::write::WriteOptions;
pub use history::matching::{LocalFile, VersionMatch};
pub use history::names::NameRestore;
pub use history::restore::RestoreReport;
pub use history::rewind::{Failure, Foreseen, Rewinder, Timeline};
pub use history::snapshot::{Snapshot, SnapshotItem};
pub use history::versions::VersionInfo;
pub use holdfast_gateway_accounts::{
    AccessKeyInfo, Accounts, Callback, Caller, Credential, CredentialKind, LoginError, PairedDevice,
    PairingProof, SESSION_SECONDS, SignIn, SsoError, TwoStep, credentials_of,
};
pub use holdfast_gateway_bucket::kinds::{DISPLAY_NAME, parse_display_name};
pub use holdfast_gateway_bucket::{
    ErrorKind, GatewayError, LinkLimit, Result, author::Author, checksum::Checksum, properties::Properties,
};
pub use holdfast_gateway_bucket::{grants::Sharing, restricted::FolderAccess};
pub use holdfast_gateway_identity::administrators::AdminRole;
pub use holdfast_gateway_identity::iam_admin::{IamEntry, IamKind};
pub use holdfast_gateway_identity::link_policy::{LinkPolicy, LinkPolicyChange};
pub use holdfast_gateway_signon::scim::error_body as scim_error_body;
pub use holdfast_meta_raft_machine::protection::rewind::{Authors, Request as RewindRequest};
pub use holdfast_meta_raft_machine::records::Via;
pub use link::link_limits::UploadLimits;
pub use link::link_policy::LinkPolicies;
pub use link::link_settings::{LinkAddress, LinkChange, LinkDetails, LinkSettings, link_settings_and_use};
pub use link::link_use::LinkUse;
pub use link::link_visit::LinkVisit;
pub use link::{CreatedLink, LinkInfo, LinkKind, NewLink, stored_links};
pub use operation::Operation;
pub use restriction::{RestrictedFolder, readers::AccessChange};
pub use search::search_roots::SearchRoot;
pub use search::{Candidate, SearchResults};
pub use share::collaboration::{COMMENT_PREFIX, COMMENTS_MAX, ReceivedShare, StoredComment, VisibleShare};
pub use share::invitation::Invitation;
pub use share::sharing_counts::SharingCounts;
pub use share::{Role, ShareInfo, parse_pinned};
pub use space::Space;
pub use spaces::people::{NewPerson, Person, checked_display_name};
pub use spaces::personal_space::{create_first_space, remove_empty_personal_space};
pub use spaces::space_label::{SpaceKind, SpaceLabel, bucket_names_for, display_name_of};
pub use spaces::space_overview::SpaceOverview;
pub use spaces::space_settings::is_space;
pub use spaces::space_watch::SpaceWatch;
pub use spaces::{NewSpace, OWNERSHIP, SpaceInfo, SpaceList};
pub use trash::delete::Deleted;
pub use trash::trash_items::{TrashItem, TrashItems};
pub use trash::trash_restore::RestoredItem;
pub use trash::{DeletedFile, EmptyTrashReport, TrashPage};
pub use tree::change::{Change, NewFile, VersionRef};
pub use tree::custom_properties::CustomProperties;
pub use tree::folder_info::FolderInfo;
pub use tree::listing::{ChangePage, Entry, EntryChange, FileInfo, Listing};
pub use tree::locate::Located;
pub use tree::locks::{Lock, Locks, NewLock};
pub use tree::paths::{OnConflict, Placed, Placement, check_path};
pub use tree::spelling::composed;
pub use uploads::chunked_uploads::{ChunkInfo, ChunkedUpload};
pub use uploads::unfinished_uploads::UnfinishedUpload;
pub use uploads::{NewUpload, Upload};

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
    log: activity::file_log::FileLog,
    accounts: Accounts,
    link_hashes: link::link_hashes::LinkHashes,
    link_use: link::link_use::PendingUse,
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
            log: activity::file_log::FileLog::default(),
            public_url,
            has_public_url,
            link_hashes: link::link_hashes::LinkHashes::new(),
            link_use: link::link_use::PendingUse::default(),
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
