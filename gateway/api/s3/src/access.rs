//! Who may do what. A request is looked at once: who sends it, what it is about, and what is there. Judging it and carrying
//! it out read that one [`Scene`].

mod actions;
mod admission;
mod changes;
mod facts;
mod recheck;
mod sender;
mod signature;

pub use crate::query::Query;
pub use actions::Target;
pub use facts::Named;
pub use recheck::{Transfer, unless_revoked};
pub use sender::Guard;

use super::{
    S3Door,
    amended::Original,
    error,
    forms::Posted,
    multipart::find as find_upload,
    versions::{is_foreign, marker_error, parse_version},
};
use crate::{addressing::address_of, http::Visited, preconditions};
use actions::{Rule, is_for_anybody, rule_of};
use facts::Facts;
use holdfast_core::limits::LIST_KEYS_MAX;
use holdfast_gateway_bucket::{
    Action, AuthContext, BucketView,
    access_log::{Note, Noted},
    auth::Grant,
    encryption::Told,
    versions::show,
};
use holdfast_gateway_common::{Peer, facts::set_once, meter::Meter};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::{LookedUp, Object},
    prefetch::Prefetched,
    records::{Extra, INITIATOR, VersionName},
};
use hyper::{
    HeaderMap,
    header::{HeaderName, HeaderValue},
};
use s3s::{
    S3Error, S3ErrorCode, S3Request, S3Result, access::S3AccessContext, auth::Credentials, path::S3Path,
    s3_error,
};
use std::{ops::Deref, sync::Arc};

/// A request, and all that it is judged by.
pub struct Scene {
    auth: AuthContext,
    pub object: LookedUp,
    /// The content records of `object`, for a GET of a small object.
    pub prefetched: Option<Prefetched>,
    /// It is about a page of a website.
    visit: bool,
    facts: Arc<Facts>,
    /// What the request was signed with, to authorize a long transfer again.
    credentials: Option<Arc<Credentials>>,
}

impl Deref for Scene {
    type Target = AuthContext;

    fn deref(&self) -> &AuthContext {
        &self.auth
    }
}

/// The scene of a request that was let in.
///
/// # Errors
/// Where none was made, which cannot be.
pub fn scene<T>(request: &S3Request<T>) -> S3Result<Arc<Scene>> {
    let scene = request.extensions.get::<Arc<Scene>>().cloned();
    scene.ok_or_else(|| s3_error!(InternalError, "We encountered an internal error. Please try again."))
}

pub fn no_such_key() -> S3Error {
    let mut error = s3_error!(NoSuchKey, "The specified key does not exist.");
    // AWS leaves it out where there is no marker; programs for other stores read it.
    let not_deleted = (HeaderName::from_static("x-amz-delete-marker"), HeaderValue::from_static("false"));
    error.set_headers(HeaderMap::from_iter([not_deleted]));
    error
}

impl Scene {
    fn new(
        who: Who,
        bucket: Option<Arc<BucketView>>,
        object: LookedUp,
        visit: bool,
        facts: Arc<Facts>,
    ) -> Self {
        let auth = AuthContext::new(who, bucket, facts.peer, facts.now_ms, facts.clone());
        Self { auth, object, prefetched: None, visit, facts, credentials: None }
    }

    /// The bucket.
    ///
    /// # Errors
    /// Where the request is about none, which is not one that asks.
    pub fn bucket(&self) -> S3Result<&Arc<BucketView>> {
        self.auth.bucket().ok_or_else(error::no_such_bucket)
    }

    /// Whether somebody may do something to a version that it writes itself.
    pub fn may_own(&self, action: Action, key: &str, extra: &Extra) -> bool {
        // Of what exists, policies ask the tags: what is being written does not exist yet.
        let new = Extra { tags: Vec::new(), ..extra.clone() };
        self.is_allowed(action, Grant::None, Some(key), Some(&new))
    }

    /// Whether somebody may give tags to what it writes: where a list of grants lets it write, that is enough.
    pub fn may_tag_new(&self, key: &str) -> bool {
        self.has_implied_right(Action::PutObjectTagging, key, None)
            || self.is_allowed(Action::PutObjectTagging, Grant::Write, Some(key), None)
    }

    /// Whether ListBuckets shows a bucket to a MinIO user who may not list all buckets.
    pub fn may_see_bucket(&self, name: &str) -> bool {
        let (listing, resource) = (self.as_listing(""), format!("arn:aws:s3:::{name}"));
        listing.is_allowed_on(Action::ListBucket, &resource)
            || listing.is_allowed_on(Action::GetBucketLocation, &resource)
    }

    /// Whether the caller could listen for the events of `key`.
    pub fn may_listen_at(&self, key: &str) -> bool {
        self.as_listing(key).may_listen()
    }

    /// Whether ListBuckets shows all buckets of the caller's account.
    pub fn may_see_all_buckets(&self) -> bool {
        !self.has_minio_rules() || self.is_allowed_on(Action::ListAllMyBuckets, "arn:aws:s3:::*")
    }

    /// Whether governance may be gone around, as the request asks for.
    pub fn bypasses(&self, wanted: bool, key: &str) -> bool {
        wanted && self.is_allowed(Action::BypassGovernanceRetention, Grant::None, Some(key), None)
    }

    /// The version that the request means by its `id`. An old id was resolved when the request was authorized.
    ///
    /// # Errors
    /// If the id is malformed.
    pub fn version_name(&self, id: Option<&str>) -> S3Result<Option<VersionName>> {
        let resolved = id.filter(|id| is_foreign(id)).and(self.facts.named.version.as_deref());
        resolved.or(id).map(parse_version).transpose()
    }

    /// Whether it may write a key of its bucket.
    pub fn may_write(&self, key: &str) -> bool {
        self.is_allowed(Action::PutObject, Grant::Write, Some(key), None)
    }

    /// Whether it may delete a key of its bucket, or one of its versions.
    pub fn may_delete(&self, key: &str, names_version: bool) -> bool {
        let action = if names_version { Action::DeleteObjectVersion } else { Action::DeleteObject };
        let grant = if names_version { Grant::None } else { Grant::Write };
        self.is_allowed(action, grant, Some(key), None)
    }

    /// The same caller at the same bucket, of whom other facts are judged.
    fn with(&self, facts: Facts) -> Self {
        let (who, bucket) = (self.who.clone(), self.auth.bucket().cloned());
        let credentials = self.credentials.clone();
        Self { credentials, ..Self::new(who, bucket, LookedUp::NotAsked, self.visit, Arc::new(facts)) }
    }

    /// The same caller's view of another object.
    pub fn about(&self, bucket: Arc<BucketView>, object: LookedUp) -> Self {
        let credentials = self.credentials.clone();
        Self {
            credentials,
            ..Self::new(self.who.clone(), Some(bucket), object, self.visit, self.facts.clone())
        }
    }

    /// The same request, of an object that it names elsewhere than in its head.
    pub fn naming(&self, named: Named) -> Self {
        self.with(Facts { named, ..Facts::clone(&self.facts) })
    }

    /// The same request, with Holdfast's id in place of an old one.
    pub fn with_version(&self, name: VersionName) -> Self {
        self.naming(Named { version: Some(show(name)), ..self.facts.named.clone() })
    }

    /// Whether it may learn what entity tag, size or date an object has: so does whoever writes or deletes on such a condition.
    pub fn may_compare(&self, key: &str, names_version: bool, found: &LookedUp) -> bool {
        let action = if names_version { Action::GetObjectVersion } else { Action::GetObject };
        let object = match found {
            LookedUp::Found(found) if !found.extra.marker => Some(&found.extra),
            // Who may list may know.
            LookedUp::Found(_) | LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
        };
        self.is_allowed(action, Grant::Read, Some(key), object)
    }

    /// Whether it may do something to an upload in progress. Whoever began it may, where no policy denies that.
    pub fn may_to_upload(&self, action: Action, key: &str, upload: Option<&Extra>) -> bool {
        let initiator = upload.and_then(|extra| extra.documents.get(INITIATOR));
        let initiator = initiator.filter(|_| !self.has_minio_rules());
        let began = initiator.is_some_and(|arn| self.who.arn() == Some(arn));
        began && !self.is_denied(action, key) || self.is_allowed(action, Grant::None, Some(key), None)
    }

    /// # Errors
    /// Where the caller may not read the object, or may not know that it is not there.
    pub fn may_read(&self, key: &str, names_version: bool) -> S3Result<()> {
        let rule = rule_of("GetObject").ok_or_else(error::denied)?;
        self.check(rule, Some(key), names_version)
    }

    /// The object that was looked up and may be read.
    ///
    /// # Errors
    /// 404, or 405 for a delete marker.
    pub fn found(&self, names_version: bool) -> S3Result<&Object> {
        found(&self.object, names_version)
    }

    /// The same, for whoever asks what is said of it: a delete marker is there, and nothing is said of it.
    ///
    /// # Errors
    /// 404, or 405 for a delete marker.
    pub fn described(&self, names_version: bool) -> S3Result<&Object> {
        if let LookedUp::Found(found) = &self.object
            && found.extra.marker
        {
            return Err(marker_error(found, true));
        }
        self.found(names_version)
    }

    /// Where an object is found, in the words in which the request found its bucket.
    pub fn address(&self, bucket: &str, key: &str) -> String {
        address_of(&self.facts.headers, self.facts.peer, bucket, key)
    }

    /// What the request is judged by.
    pub fn headers(&self) -> &HeaderMap {
        &self.facts.headers
    }

    pub fn query(&self) -> &Query {
        &self.facts.query
    }

    /// The same request with other headers.
    pub fn with_headers(&self, headers: HeaderMap) -> Self {
        Self { object: self.object.clone(), ..self.with(Facts { headers, ..Facts::clone(&self.facts) }) }
    }

    /// What the file of the form may be that the request came by.
    pub fn posted(&self) -> Option<&Posted> {
        self.facts.posted.as_ref()
    }

    /// The same request, as if it listed what begins with `prefix`.
    fn as_listing(&self, prefix: &str) -> Self {
        self.with(Facts { query: Query::of_prefix(prefix), ..Facts::clone(&self.facts) })
    }

    /// Whether it may give an object these tags.
    pub fn may_tag(
        &self,
        action: Action,
        key: &str,
        object: Option<&Extra>,
        tags: &[(String, String)],
    ) -> bool {
        let tagging = self.with(Facts { new_tags: Some(tags.to_vec()), ..Facts::clone(&self.facts) });
        tagging.is_allowed(action, Grant::None, Some(key), object)
    }

    /// [`Self::may_tag`] for the tags that a copy keeps, which MinIO does not check.
    pub fn may_copy_tags(
        &self,
        action: Action,
        key: &str,
        object: Option<&Extra>,
        tags: &[(String, String)],
    ) -> bool {
        let tagging = self.with(Facts { new_tags: Some(tags.to_vec()), ..Facts::clone(&self.facts) });
        tagging.has_implied_right(action, key, object)
            || tagging.is_allowed(action, Grant::None, Some(key), object)
    }

    /// The same request, which says in its body what others say in headers: what its own headers say of that is not heard.
    pub fn with_body(&self, said: &[(&'static str, Option<String>)]) -> Self {
        let mut headers = self.facts.headers.clone();
        for (name, value) in said {
            headers.remove(*name);
            let value = value.as_ref().and_then(|value| value.parse().ok());
            value.and_then(|value| headers.insert(*name, value));
        }
        self.with_headers(headers)
    }

    /// Whether the caller may do something to an object that no grant allows.
    pub fn may_change(&self, action: Action, key: &str, object: &Extra) -> bool {
        self.is_allowed(action, Grant::None, Some(key), Some(object))
    }

    /// Whether the caller may make a bucket with what it is set to, in the region that it asks for.
    pub fn may_make(&self, bucket: &str, actions: &[Action], region: Option<&str>) -> bool {
        let resource = format!("arn:aws:s3:::{bucket}");
        let making = self.with(Facts { region: region.map(str::to_owned), ..Facts::clone(&self.facts) });
        actions.iter().all(|action| making.is_allowed_on(*action, &resource))
    }
}

/// What was looked up, as an object.
///
/// # Errors
/// 404, or 405 for a delete marker.
pub fn found(object: &LookedUp, names_version: bool) -> S3Result<&Object> {
    match object {
        LookedUp::Found(found) if found.extra.marker => Err(marker_error(found, names_version)),
        LookedUp::Found(found) => Ok(found),
        LookedUp::NoVersion => Err(error::no_such_version()),
        LookedUp::NoKey | LookedUp::NotAsked if names_version => Err(error::no_such_version()),
        LookedUp::NoKey | LookedUp::NotAsked => Err(no_such_key()),
    }
}

impl S3Door {
    /// The scene of a request that s3s does not know, judged as the `operation` on a bucket that it stands for.
    ///
    /// # Errors
    /// Where there is no such bucket, or the caller may not.
    pub async fn scene_of<T>(
        &self,
        request: &S3Request<T>,
        operation: &str,
        bucket: &str,
    ) -> S3Result<Arc<Scene>> {
        let facts = Facts::of(&request.uri, &request.headers, request.extensions.get::<Peer>().copied());
        signature::check(&facts, request.credentials.is_some())?;
        let rule = rule_of(operation).ok_or_else(error::denied)?;
        let (bucket, object) = self.look(bucket, None).await?;
        let who = self.sender(request.credentials.as_ref(), &facts.headers).await?;
        let credentials = request.credentials.clone().map(Arc::new);
        let scene = Scene { credentials, ..Scene::new(who, bucket, object, false, Arc::new(facts)) };
        scene.bucket()?;
        self.charge_user(&scene.who).await?;
        scene.check(rule, None, false)?;
        self.charge_bucket(&scene, rule.target).await?;
        if !request.method.is_safe() {
            preconditions::check(operation, &scene.facts.headers, &scene.facts.query)?;
        }
        Ok(Arc::new(scene))
    }

    /// What an upload in progress was begun with, where a policy may ask for that. Of one that there is not, its parts say it.
    async fn encryption_of_upload(
        &self,
        who: &Who,
        bucket: &BucketView,
        key: &str,
        id: &str,
    ) -> S3Result<Option<[Option<String>; 2]>> {
        let is_asked = bucket.policy.is_some() || matches!(who, Who::User(user) if user.is_restricted());
        if !is_asked {
            return Ok(None);
        }
        match find_upload(self, &bucket.bucket, key, id).await {
            Ok((.., extra)) => {
                let told = Told::of(&extra);
                let method = told.as_ref().and_then(Told::method);
                let key = told.as_ref().and_then(Told::kms_key);
                Ok(Some([method.map(|method| method.as_str().to_owned()), key]))
            }
            Err(failed) if *failed.code() == S3ErrorCode::NoSuchUpload => Ok(None),
            Err(failed) => Err(failed),
        }
    }

    /// Makes a request's scene, and judges it.
    async fn judge(&self, context: &mut S3AccessContext<'_>, operation: &str) -> S3Result<()> {
        let peer = context.extensions_mut().get::<Peer>().copied();
        let original = context.extensions_mut().get::<Arc<Original>>().cloned();
        let (uri, headers, credentials) = match &original {
            Some(original) => (&original.uri, &original.headers, original.credentials.as_ref()),
            None => (context.uri(), context.headers(), context.credentials()),
        };
        let (mut facts, recognized) = (Facts::of(uri, headers, peer), credentials.is_some());
        facts.is_of_part = ["CreateMultipartUpload", "UploadPart", "UploadPartCopy"].contains(&operation);
        if ["ListObjects", "ListObjectsV2", "ListObjectVersions"].contains(&operation) {
            facts.query.add("max-keys", LIST_KEYS_MAX);
        }
        facts.posted = context.extensions_mut().get::<Posted>().cloned();
        signature::check(&facts, recognized)?;
        let Some(rule) = rule_of(operation) else {
            return Err(s3_error!(NotImplemented, "The operation is not implemented"));
        };
        let (bucket_name, key) = match context.s3_path() {
            S3Path::Root => (None, None),
            S3Path::Bucket { bucket } => (Some(bucket.to_string()), None),
            S3Path::Object { bucket, key } => (Some(bucket.to_string()), Some(key.to_string())),
        };
        let version = facts.query.get("versionId").filter(|version| !version.is_empty()).map(str::to_owned);
        // What cannot be here may be deleted by whoever may delete versions.
        let deletes = rule.of_version == Action::DeleteObjectVersion;
        let reads_version = matches!(rule.target, Target::Object | Target::Body);
        let old_id = version.as_deref().filter(|version| (deletes || reads_version) && is_foreign(version));
        let name = version.as_deref().filter(|_| old_id.is_none()).map(parse_version).transpose()?;
        let wanted = match &key {
            Some(key) if reads_version && old_id.is_none() => Some((key.clone().into_bytes(), name)),
            _ => None,
        };
        // No bucket has an empty name: what is learned is whether identities changed.
        let (named, reads) = (bucket_name.as_deref().unwrap_or_default(), operation == "GetObject");
        let (mut bucket, mut object, prefetched) =
            self.gateway.lookup_with(named, wanted, reads).await.map_err(error::gateway)?;
        let credentials = match &original {
            Some(original) => original.credentials.as_ref(),
            None => context.credentials(),
        };
        let who = self.sender(credentials, &facts.headers).await?;
        let credentials = credentials.cloned().map(Arc::new);
        Meter::note(|facts| {
            set_once(&mut facts.bucket, bucket.as_ref().map_or("", |view| &view.bucket.name));
            set_once(&mut facts.object, key.as_deref().unwrap_or_default());
        });
        self.charge_user(&who).await?;
        if let (true, Some(view), Some(key), Some(id)) = (reads_version, &bucket, &key, old_id) {
            // Policies and operations see Holdfast's id.
            let name = self.resolve_version(&who, view, key, id).await?;
            facts.named.version = Some(show(name));
            (bucket, object) = self.look(named, Some((key.clone().into_bytes(), Some(name)))).await?;
        }
        if let (Target::Object, None, Some(view), Some(key)) = (rule.target, &version, &bucket, &key)
            && context.method().is_safe()
        {
            self.find_empty_folder(view, key, &mut object).await?;
        }
        if rule.target == Target::Service || rule.target == Target::NewBucket {
            if matches!(who, Who::Anonymous) {
                return Err(error::denied());
            }
        } else if bucket.is_none() {
            return Err(error::no_such_bucket());
        }
        if bucket.as_ref().is_some_and(|bucket| bucket.logging.is_some())
            && let Some(note) = context.extensions_mut().get::<Note>()
        {
            note.take(Noted::of(&who, key.as_deref().unwrap_or_default(), &object));
        }
        if let (Some(bucket), Some(key), Some(id)) = (&bucket, &key, facts.query.get("uploadId")) {
            facts.upload = self.encryption_of_upload(&who, bucket, key, id).await?;
        }
        let visit = context.extensions_mut().get::<Visited>().is_some();
        let scene =
            Scene { prefetched, credentials, ..Scene::new(who, bucket, object, visit, Arc::new(facts)) };
        if let Some(bucket) = scene.auth.bucket() {
            self.check_owner(context.headers(), "x-amz-expected-bucket-owner", bucket)?;
        }
        if operation == "ListObjects" && crate::minio::listen::is_wanted(scene.query()) {
            scene.may_listen().then_some(()).ok_or_else(error::denied)?;
        } else {
            scene.check(rule, key.as_deref(), version.is_some())?;
        }
        scene.check_stranger(operation)?;
        self.charge_bucket(&scene, rule.target).await?;
        if !context.method().is_safe() {
            preconditions::check(operation, &scene.facts.headers, &scene.facts.query)?;
        }
        context.extensions_mut().insert(Arc::new(scene));
        Ok(())
    }
}

impl S3Door {
    /// # Errors
    /// Where a bucket has another owner than the header demands.
    pub fn check_owner(&self, headers: &HeaderMap, header: &str, bucket: &BucketView) -> S3Result<()> {
        let Some(wanted) = headers.get(header) else { return Ok(()) };
        let owner = &bucket.config.owner;
        let same = [holdfast_gateway_identity::shown(owner), &self.account_of(owner)]
            .iter()
            .any(|id| !id.is_empty() && wanted.as_bytes() == id.as_bytes());
        if same {
            Ok(())
        } else {
            Err(error::denied_by("the bucket has another owner than the request expects"))
        }
    }
}

impl Scene {
    /// What S3 lets nobody do, whoever allows it: who is not of the owner's account has no say in the policy of a bucket, and
    /// who is nobody changes no more than objects.
    pub fn check_stranger(&self, operation: &str) -> S3Result<()> {
        // The system's owner mends what tenants have locked.
        let is_stranger = self.auth.bucket().is_some_and(|bucket| !bucket.is_own_account(&self.who));
        if is_stranger && !matches!(self.who, Who::Owner) && operation.ends_with("BucketPolicy") {
            return Err(s3_error!(
                MethodNotAllowed,
                "The specified method is not allowed against this resource."
            ));
        }
        match matches!(self.who, Who::Anonymous) && !is_for_anybody(operation) {
            true => {
                Err(s3_error!(AccessDenied, "Anonymous users cannot invoke this API. Please authenticate."))
            }
            false => Ok(()),
        }
    }

    fn check(&self, rule: Rule, key: Option<&str>, names_version: bool) -> S3Result<()> {
        match rule.target {
            Target::Service if self.is_allowed_on(rule.action, "arn:aws:s3:::*") => return Ok(()),
            // The listing is filtered by `may_see_bucket`.
            Target::Service if self.has_minio_rules() => return Ok(()),
            Target::Service => return Err(error::denied()),
            // With all that it is set to.
            Target::NewBucket => return Ok(()),
            Target::Bucket | Target::Key | Target::Later | Target::Object | Target::Body => {}
        }
        if rule.target == Target::Later {
            // Nobody in particular sends documents where nothing lets anybody do anything.
            let has_policy = self.bucket()?.policy.is_some();
            let is_known = !matches!(self.who, Who::Anonymous);
            return match is_known
                || has_policy
                || self.is_allowed(Action::PutObject, Grant::Write, None, None)
            {
                true => Ok(()),
                false => Err(error::denied()),
            };
        }
        let action = rule.action(names_version);
        let object = match &self.object {
            LookedUp::Found(found) => Some(&found.extra),
            LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
        };
        // Otherwise the answer would tell whether the key exists.
        if self.is_excluded(action, key, object) {
            return Err(error::denied());
        }
        let is_there = object.is_some_and(|extra| !extra.marker);
        // Where no policy is asked, the body changes nothing, and strangers are to learn nothing by what is wrong with theirs.
        let has_policies = self.is_restricted() || self.bucket()?.policy.is_some();
        if rule.target == Target::Body && is_there && has_policies {
            return Ok(());
        }
        if ![Target::Object, Target::Body].contains(&rule.target) || is_there {
            return if self.is_allowed(action, rule.grant(names_version), key, object) {
                Ok(())
            } else {
                Err(error::denied())
            };
        }
        // Whether a key exists is known to whoever may list.
        let listing = self.as_listing(key.unwrap_or_default());
        let may_list = || listing.is_allowed(Action::ListBucket, Grant::Read, None, None);
        let may_read = || self.is_allowed(action, rule.grant(names_version), key, None);
        // A website tells everybody who may read the page, were it there. The denial names the last decision, and one about
        // listing would tell a caller who may not read that the key is missing.
        if may_list() || (may_read() && (self.visit || self.has_minio_rules() || may_list())) {
            Ok(())
        } else {
            Err(error::denied())
        }
    }
}
