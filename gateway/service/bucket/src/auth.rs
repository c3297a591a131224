//! Authorization: whether a caller may perform an action, by policies, access control lists and shares.
//!
//! An [`AuthContext`] holds everything that the decision depends on. S3, sync and links all use the same decision.

mod action;
mod decision;
mod denial;
mod minio;
mod policy_request;

pub use action::{Action, Grant};
pub use holdfast_gateway_policy::Carried;
pub use policy_request::RequestAttributes;

use crate::{
    BucketView,
    author::Author,
    encryption,
    restricted::{Clearance, FolderAccess},
    settings::Ownership,
};
use decision::{allowed, own_policies, says};
use denial::{Cause, explain};
use holdfast_gateway_common::{Peer, clock::unix_ms, facts::Denial, meter::Meter};
use holdfast_gateway_identity::{Who, teams::TeamRole};
use holdfast_gateway_policy::{Caller, Effect};
use holdfast_meta_raft_machine::records::Extra;
use policy_request::{FileAttributes, PolicyRequest};
use std::sync::Arc;

/// A caller, the bucket that it addresses, and the facts that policy conditions can test.
#[derive(Clone)]
pub struct AuthContext {
    pub who: Who,
    /// `None` for a request that addresses no existing bucket.
    bucket: Option<Arc<BucketView>>,
    peer: Option<Peer>,
    now_ms: u64,
    attributes: Arc<dyn RequestAttributes>,
    /// The name of the caller's device; `None` for S3.
    device: Option<Arc<str>>,
    /// The holder of a download link acts in the caller's name.
    is_public: bool,
}

impl AuthContext {
    /// The context of a request whose protocol has condition keys of its own, as S3 does.
    pub fn new(
        who: Who,
        bucket: Option<Arc<BucketView>>,
        peer: Option<Peer>,
        now_ms: u64,
        attributes: Arc<dyn RequestAttributes>,
    ) -> Self {
        Self { who, bucket, peer, now_ms, attributes, device: None, is_public: false }
    }

    /// Closes all restricted folders, for what the caller publishes.
    #[must_use]
    pub fn for_public(self) -> Self {
        Self { is_public: true, ..self }
    }

    /// `None` if no restricted folder binds the caller.
    pub fn clearance(&self) -> Option<Clearance<'_>> {
        self.clearance_in(self.bucket.as_deref()?)
    }

    /// [`clearance`](Self::clearance) in a newer view of the bucket.
    pub fn clearance_in<'a>(&'a self, bucket: &'a BucketView) -> Option<Clearance<'a>> {
        bucket.clearance(if self.is_public { &Who::Anonymous } else { &self.who })
    }

    /// The caller's role at `key`, if a restricted folder decides it.
    pub fn folder_access(&self, key: &[u8]) -> Option<FolderAccess> {
        self.clearance()?.access(key)
    }

    /// Whether `key` is a folder that is restricted to others, or is in one.
    pub fn is_closed(&self, key: &[u8]) -> bool {
        self.folder_access(key) == Some(FolderAccess::Closed)
    }

    /// Whether a restricted folder forbids `action`. No policy, ACL or share overrides that.
    pub fn is_excluded(&self, action: Action, key: Option<&str>, object: Option<&Extra>) -> bool {
        let (Some(clearance), Some(bucket), Some(name)) = (self.clearance(), &self.bucket, key) else {
            return false;
        };
        let is_excluded = match clearance.access(name.as_bytes()) {
            Some(FolderAccess::Closed) => true,
            Some(FolderAccess::Viewer) if !action.only_reads() => true,
            // A file of the folder's name would stop its members' devices.
            _ if action == Action::PutObject => clearance.closes(format!("{name}/").as_bytes()),
            _ => action.names_version() && object.is_some_and(|version| clearance.hides_version(version)),
        };
        if is_excluded {
            let (resource, reason) =
                (bucket.resource(key), (Cause::ResourceDeny, "the folder is restricted".into()));
            noted(false, || {
                denial::denial(&PolicyRequest::new(self, action, &resource, object), Some(bucket), reason)
            });
        }
        is_excluded
    }

    /// Names the device that the versions written in this context come from.
    #[must_use]
    pub fn on_device(self, name: &str) -> Self {
        Self { device: Some(name.into()), ..self }
    }

    /// The author of the versions that the caller writes.
    pub fn author(&self) -> Author {
        Author { user: requester(&self.who), device: self.device.as_deref().unwrap_or("S3").to_owned() }
    }

    /// The context of a caller that states nothing beyond its identity and its connection.
    pub fn for_peer(who: Who, bucket: Option<Arc<BucketView>>, peer: Peer) -> Self {
        Self::new(who, bucket, Some(peer), unix_ms(), Arc::new(FileAttributes::default()))
    }

    /// The context of a user who works with files. Files are always written with the bucket's default encryption, so
    /// policies see the request as asking for it.
    pub fn for_files(who: Who, bucket: Arc<BucketView>, peer: Peer) -> Self {
        let by_default = bucket.encryption.as_ref().and_then(|encryption| encryption.as_ref().ok());
        let attributes = FileAttributes { encryption: by_default.map(encryption::Default::asked) };
        Self::new(who, Some(bucket), Some(peer), unix_ms(), Arc::new(attributes))
    }

    pub fn bucket(&self) -> Option<&Arc<BucketView>> {
        self.bucket.as_ref()
    }

    pub fn peer(&self) -> Option<Peer> {
        self.peer
    }

    /// The canonical id that owns what the caller writes. Anonymous writes belong to the bucket's owner.
    pub fn writer(&self) -> String {
        let bucket = self.bucket.as_ref();
        let bucket_owner = || bucket.map(|bucket| bucket.config.owner.clone()).unwrap_or_default();
        match bucket.map(|bucket| bucket.ownership) {
            Some(Ownership::BucketOwnerEnforced) => bucket_owner(),
            _ => self.who.canonical().map_or_else(bucket_owner, str::to_owned),
        }
    }

    /// Whether the caller has identity policies. If so, it may do only what they allow.
    pub fn is_restricted(&self) -> bool {
        matches!(&self.who, Who::User(principal) if principal.is_restricted())
    }

    /// Whether the caller's policies have MinIO's meaning, with the rights that MinIO implies.
    pub fn has_minio_rules(&self) -> bool {
        matches!(&self.who, Who::User(principal) if principal.minio_name.is_some())
    }

    /// Whether the caller has `action` as a right that MinIO implies. That holds only in the buckets of its own account,
    /// and not against a `Deny` in the bucket's policy.
    pub fn has_implied_right(&self, action: Action, key: &str, object: Option<&Extra>) -> bool {
        let Some(bucket) = self.bucket.as_ref().filter(|_| self.has_minio_rules()) else { return false };
        let resource = bucket.resource(Some(key));
        let request = PolicyRequest::new(self, action, &resource, object);
        bucket.is_own_account(&self.who) && says(&request, bucket) != Some(Effect::Deny)
    }

    /// Whether the bucket belongs to another account than the caller's.
    pub fn is_cross_account(&self) -> bool {
        self.bucket.as_ref().is_some_and(|bucket| self.who.canonical() != Some(&bucket.config.owner))
    }

    /// The caller's role, if the bucket is a team space.
    pub fn team_role(&self) -> Option<TeamRole> {
        let (Who::User(principal), Some(bucket)) = (&self.who, &self.bucket) else { return None };
        principal.team_role(bucket.bucket.id, &bucket.config.owner)
    }

    pub fn is_team_member(&self) -> bool {
        self.team_role().is_some()
    }

    pub fn is_team_manager(&self) -> bool {
        self.team_role() == Some(TeamRole::Manager)
    }

    /// Whether the caller was invited from outside, and so has only what is shared.
    pub fn is_guest(&self) -> bool {
        matches!(&self.who, Who::User(principal) if principal.is_guest)
    }

    /// Whether the caller may perform `action` on the bucket, or on `key` in it. `grant` is the permission by which an
    /// access control list can allow it, and `object` is the existing version, if there is one.
    pub fn is_allowed(
        &self,
        action: Action,
        grant: Grant,
        key: Option<&str>,
        object: Option<&Extra>,
    ) -> bool {
        // An access key says nothing of its user's role in the console, so only the root key counts as an administrator's.
        let reserving = self.bucket.as_deref().filter(|bucket| {
            action == Action::DeleteObjectVersion
                && !matches!(self.who, Who::Owner)
                && bucket.config.documents.contains_key(holdfast_meta_raft_machine::trash::PURGE_RESERVED)
        });
        let Some(bucket) = reserving else { return self.decide(action, grant, key, object, false) };
        let reason =
            (Cause::ResourceDeny, "the purge policy reserves permanent deletion for administrators".into());
        let resource = bucket.resource(key);
        noted(false, || {
            denial::denial(&PolicyRequest::new(self, action, &resource, object), Some(bucket), reason)
        })
    }

    /// [`is_allowed`](Self::is_allowed) for file operations. If `shared`, a share covers the action, which counts like
    /// an `Allow` in the bucket's policy.
    pub fn is_allowed_on_file(
        &self,
        action: Action,
        key: Option<&str>,
        object: Option<&Extra>,
        shared: bool,
    ) -> bool {
        let grant = if action.reads_files() {
            Grant::Read
        } else if action.writes_files() {
            Grant::Write
        } else {
            Grant::None
        };
        self.decide(action, grant, key, object, shared)
    }

    /// Whether the caller may perform `action` on a resource that is no existing bucket, such as a key or a new bucket.
    pub fn is_allowed_on(&self, action: Action, resource: &str) -> bool {
        let request = PolicyRequest::new(self, action, resource, None);
        let is_allowed = match own_policies(&request) {
            _ if action == Action::CreateBucket && self.is_guest() => false,
            Some(Effect::Deny) => false,
            Some(Effect::Allow) => true,
            None => !self.is_restricted(),
        };
        noted(is_allowed, || explain(&request, None))
    }

    /// Whether a policy explicitly denies `action` on `key`.
    pub fn is_denied(&self, action: Action, key: &str) -> bool {
        self.is_denied_on(action, Some(key), None)
    }

    /// Whether a policy or a restricted folder denies `action` on the bucket, or on `key` and its existing version.
    pub fn is_denied_on(&self, action: Action, key: Option<&str>, object: Option<&Extra>) -> bool {
        let Some(bucket) = self.bucket.as_ref().filter(|_| !self.is_excluded(action, key, object)) else {
            return true;
        };
        let resource = bucket.resource(key);
        let request = PolicyRequest::new(self, action, &resource, object);
        let is_denied = [own_policies(&request), says(&request, bucket)].contains(&Some(Effect::Deny));
        !noted(!is_denied, || explain(&request, Some(bucket)))
    }

    /// Whether the decision for one of `actions` can differ between two keys that begin with `prefix`.
    pub fn varies_under<const N: usize>(&self, actions: [Action; N], prefix: &str) -> bool {
        let (Some(bucket), Some(first)) = (&self.bucket, actions.first()) else { return true };
        let (resource, names) = (bucket.resource(Some(prefix)), actions.map(Action::name));
        let request = PolicyRequest::new(self, *first, &resource, None);
        let by_bucket = match &bucket.policy {
            Some(Ok(policy)) => policy.tells_apart(&request, &names, &resource),
            Some(Err(())) => true,
            None => false,
        };
        let by_object_owner = bucket.ownership != Ownership::BucketOwnerEnforced && self.is_cross_account();
        let by_identity = match &self.who {
            Who::User(principal) => principal.tells_apart(&request, &names, &resource),
            Who::Owner | Who::Anonymous => false,
        };
        by_bucket || by_object_owner || by_identity
    }

    /// Whether the bucket's policy or the caller's own can treat `carried` differently under the two keys.
    pub fn separates(&self, from: &str, to: &str, carried: Carried) -> bool {
        let Some(bucket) = &self.bucket else { return true };
        let [from, to] = [from, to].map(|key| bucket.resource(Some(key)));
        let request = PolicyRequest::new(self, Action::GetObjectVersion, &from, None);
        let by_bucket = match &bucket.policy {
            Some(Ok(policy)) => policy.separates(&request, &to, carried),
            Some(Err(())) => true,
            None => false,
        };
        by_bucket || matches!(&self.who, Who::User(principal) if principal.separates(&request, &to, carried))
    }

    /// Whether the caller may listen for the bucket's events. They name the keys, so a Deny of listing forbids that too.
    pub fn may_listen(&self) -> bool {
        let Some(bucket) = &self.bucket else { return false };
        let resource = bucket.resource(None);
        let listing = PolicyRequest::new(self, Action::ListBucket, &resource, None);
        let is_denied = says(&listing, bucket) == Some(Effect::Deny)
            || matches!(&self.who, Who::User(principal) if principal.has_denial(&listing));
        self.is_allowed(Action::ListBucket, Grant::Read, None, None)
            || !is_denied && self.is_allowed(Action::ListenBucketNotification, Grant::None, None, None)
    }

    fn decide(
        &self,
        action: Action,
        grant: Grant,
        key: Option<&str>,
        object: Option<&Extra>,
        shared: bool,
    ) -> bool {
        let Some(bucket) = self.bucket.as_ref().filter(|_| !self.is_excluded(action, key, object)) else {
            return false;
        };
        let resource = bucket.resource(key);
        let is_editor_here =
            || key.and_then(|key| self.folder_access(key.as_bytes())) == Some(FolderAccess::Editor);
        let role = self
            .team_role()
            .map(|role| if role == TeamRole::Viewer && is_editor_here() { TeamRole::Editor } else { role });
        let shared = shared || action.least_team_role().is_some_and(|least| role >= Some(least));
        let request = PolicyRequest::new(self, action, &resource, object);
        let is_allowed = (shared || !self.is_guest()) && allowed(&request, bucket, grant, object, shared);
        noted(is_allowed, || explain(&request, Some(bucket)))
    }
}

/// Keeps a decision as the running request's latest, and returns it.
fn noted(is_allowed: bool, explain: impl FnOnce() -> Denial) -> bool {
    Meter::note(|facts| facts.refusal = (!is_allowed).then(explain));
    is_allowed
}

/// The caller as access logs and events name it: a canonical id or an ARN. Empty for anonymous callers.
pub fn requester(who: &Who) -> String {
    match who.caller() {
        Caller::User { arn, canonical, .. } if arn.ends_with(":root") => canonical.to_owned(),
        Caller::User { arn, .. } => arn.to_owned(),
        Caller::Anonymous | Caller::Federated(_) => String::new(),
    }
}
