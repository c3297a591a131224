//! Who may do what. A request is looked at once: who sends it, what it is about, and what is there. Judging it and carrying
//! it out read that one [`Scene`].

mod actions;
mod changes;
mod decision;
mod facts;
mod names;
mod sender;
mod signature;

pub use actions::Target;
pub use facts::{Named, Query};
pub use names::{OF_BUCKETS, OF_OBJECTS, is_condition_key};
pub use sender::Guard;

use super::{
    S3Door,
    amended::Original,
    encryption::{self, Told},
    error,
    forms::Posted,
    logging::{Note, Noted},
    multipart::find as find_upload,
    settings::{BucketView, Ownership},
    versions::{is_foreign, marker_error, parse_version},
};
use crate::{
    addressing::address_of,
    http::{Peer, Visited},
    identity::Who,
};
use actions::{Grant, Rule, is_for_anybody, rule_of};
use decision::{allowed, own_policies, says};
use facts::{Asked, Facts};
use holdfast_core::limits::LIST_KEYS_MAX;
use holdfast_gateway_policy::Effect;
use holdfast_meta_raft_machine::{
    ask::{BucketNamed, CurrentVersion, Look, LookAt, LookedUp, Object},
    records::{Bucket, BucketConfig, Extra, INITIATOR, VersionName},
};
use holdfast_meta_raft_server::MetaError;
use hyper::{
    HeaderMap,
    header::{HeaderName, HeaderValue},
};
use s3s::{S3Error, S3ErrorCode, S3Request, S3Result, access::S3AccessContext, path::S3Path, s3_error};
use sender::requester;
use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

/// What devices speak: QUIC has no other.
const SYNC_TLS: &str = "1.3";

/// A request, and all that it is judged by.
pub struct Scene {
    pub who: Who,
    /// Not of requests that are about no bucket.
    bucket: Option<Arc<BucketView>>,
    pub object: LookedUp,
    /// It is about a page of a website.
    visit: bool,
    facts: Facts,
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
    /// The bucket.
    ///
    /// # Errors
    /// Where the request is about none, which is not one that asks.
    pub fn bucket(&self) -> S3Result<&Arc<BucketView>> {
        self.bucket.as_ref().ok_or_else(error::no_such_bucket)
    }

    /// Who sends the request, as logs say it, and from where.
    pub fn sender(&self) -> (String, Option<IpAddr>) {
        (requester(&self.who), self.facts.peer.map(|peer| peer.address.ip().to_canonical()))
    }

    /// The canonical id of whoever writes; nobody's writes are the bucket owner's.
    pub fn writer(&self) -> String {
        let bucket = self.bucket.as_ref();
        let bucket_owner = || bucket.map(|bucket| bucket.config.owner.clone()).unwrap_or_default();
        match bucket.map(|bucket| bucket.ownership) {
            Some(Ownership::BucketOwnerEnforced) => bucket_owner(),
            _ => self.who.canonical().map_or_else(bucket_owner, str::to_owned),
        }
    }

    /// Whether somebody may do something to what the request is about, or to `key` in its bucket.
    pub fn may(&self, action: &str, grant: Grant, key: Option<&str>, object: Option<&Extra>) -> bool {
        self.may_given(action, grant, key, object, false)
    }

    /// The same of what is shared with the caller, perhaps: that lets it do so as a policy of the bucket would.
    fn may_given(
        &self,
        action: &str,
        grant: Grant,
        key: Option<&str>,
        object: Option<&Extra>,
        shared: bool,
    ) -> bool {
        let Some(bucket) = &self.bucket else { return false };
        let resource = bucket.resource(key);
        let asked = Asked::new(self, action, &resource, object);
        allowed(&asked, bucket, grant, object, shared)
    }

    /// What a device asks of a bucket by the sync door, which knows no headers.
    pub fn of_device(who: Who, bucket: Arc<BucketView>, address: SocketAddr) -> Self {
        // Devices write as the space encrypts: to policies that is as if they asked for it.
        let upload = bucket.encryption.as_ref().and_then(|encryption| encryption.as_ref().ok());
        let upload = upload.map(super::encryption::Default::asked);
        let scene = Self::of_peer(who, bucket, Peer { address, tls: Some(SYNC_TLS) });
        Self { facts: Facts { upload, ..scene.facts }, ..scene }
    }

    /// What is asked of a bucket without headers that count.
    pub fn of_peer(who: Who, bucket: Arc<BucketView>, peer: Peer) -> Self {
        let facts = Facts::of_peer(peer);
        Self { who, bucket: Some(bucket), object: LookedUp::NotAsked, visit: false, facts }
    }

    /// The same of no bucket.
    pub fn of_nothing(who: Who, address: SocketAddr) -> Self {
        let facts = Facts::of_peer(Peer { address, tls: Some(SYNC_TLS) });
        Self { who, bucket: None, object: LookedUp::NotAsked, visit: false, facts }
    }

    /// Whether a device may do something, by policies and by grants on the bucket, and by what is shared with its user.
    pub fn may_sync(&self, action: &str, key: Option<&str>, object: Option<&Extra>, shared: bool) -> bool {
        let grant = match action {
            "s3:ListBucket" | "s3:GetObject" | "s3:GetObjectVersion" => Grant::Read,
            "s3:PutObject" | "s3:DeleteObject" => Grant::Write,
            _ => Grant::None,
        };
        self.may_given(action, grant, key, object, shared)
    }

    /// Whether whatever is written to the bucket is its owner's.
    pub fn owner_has_all(&self) -> bool {
        self.bucket.as_ref().is_some_and(|bucket| bucket.ownership == Ownership::BucketOwnerEnforced)
    }

    /// Whether policies may say something else of one key than of another that begins with the same prefix.
    pub fn tells_apart(&self, actions: &[&str], prefix: &str) -> bool {
        let Some(bucket) = &self.bucket else { return true };
        let resource = bucket.resource(Some(prefix));
        let asked = Asked::new(self, actions.first().copied().unwrap_or_default(), &resource, None);
        let by_bucket = match &bucket.policy {
            Some(Ok(policy)) => policy.tells_apart(&asked, actions, &resource),
            Some(Err(())) => true,
            None => false,
        };
        let by_owner = bucket.ownership != Ownership::BucketOwnerEnforced
            && self.who.canonical() != Some(&bucket.config.owner);
        let own = match &self.who {
            Who::User(principal) => principal.tells_apart(&asked, actions, &resource),
            Who::Owner | Who::Anonymous => false,
        };
        by_bucket || by_owner || own
    }

    /// Whether somebody may do something to a version that it writes itself.
    pub fn may_own(&self, action: &str, key: &str, extra: &Extra) -> bool {
        // Of what exists, policies ask the tags: what is being written does not exist yet.
        let new = Extra { tags: Vec::new(), ..extra.clone() };
        self.may(action, Grant::None, Some(key), Some(&new))
    }

    /// Whether somebody may give tags to what it writes: where a list of grants lets it write, that is enough.
    pub fn may_tag_new(&self, key: &str) -> bool {
        self.may("s3:PutObjectTagging", Grant::Write, Some(key), None)
    }

    /// Whether a policy denies something, whoever allows it.
    pub fn is_denied(&self, action: &str, key: &str) -> bool {
        let Some(bucket) = &self.bucket else { return true };
        let resource = bucket.resource(Some(key));
        let asked = Asked::new(self, action, &resource, None);
        [own_policies(&asked), says(&asked, bucket)].contains(&Some(Effect::Deny))
    }

    /// Whether governance may be gone around, as the request asks for.
    pub fn bypasses(&self, wanted: bool, key: &str) -> bool {
        wanted && self.may("s3:BypassGovernanceRetention", Grant::None, Some(key), None)
    }

    /// Whether it may write copies of another cluster's objects.
    pub fn may_replicate(&self, key: &str) -> bool {
        self.may("s3:ReplicateObject", Grant::None, Some(key), None)
    }

    /// Whether it may write a key of its bucket.
    pub fn may_write(&self, key: &str) -> bool {
        self.may("s3:PutObject", Grant::Write, Some(key), None)
    }

    /// Whether it may delete a key of its bucket, or one of its versions.
    pub fn may_delete(&self, key: &str, names_version: bool) -> bool {
        let action = if names_version { "s3:DeleteObjectVersion" } else { "s3:DeleteObject" };
        let grant = if names_version { Grant::None } else { Grant::Write };
        self.may(action, grant, Some(key), None)
    }

    /// The same caller at the same bucket, of whom other facts are judged.
    fn with(&self, facts: Facts) -> Self {
        let (who, bucket) = (self.who.clone(), self.bucket.clone());
        Self { who, bucket, object: LookedUp::NotAsked, visit: self.visit, facts }
    }

    /// The same caller's view of another object.
    pub fn about(&self, bucket: Arc<BucketView>, object: LookedUp) -> Self {
        Self { bucket: Some(bucket), object, ..self.with(self.facts.clone()) }
    }

    /// The same request, of an object that it names elsewhere than in its head.
    pub fn naming(&self, named: Named) -> Self {
        self.with(Facts { named, ..self.facts.clone() })
    }

    /// Whether it may learn what entity tag, size or date an object has: so does whoever writes or deletes on such a condition.
    pub fn may_compare(&self, key: &str, names_version: bool, found: &LookedUp) -> bool {
        let action = if names_version { "s3:GetObjectVersion" } else { "s3:GetObject" };
        let object = match found {
            LookedUp::Found(found) if !found.extra.marker => Some(&found.extra),
            // Who may list may know.
            LookedUp::Found(_) | LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
        };
        self.may(action, Grant::Read, Some(key), object)
    }

    /// Whether it may do something to an upload in progress. Whoever began it may, where no policy denies that.
    pub fn may_to_upload(&self, action: &str, key: &str, upload: Option<&Extra>) -> bool {
        let initiator = upload.and_then(|extra| extra.documents.get(INITIATOR));
        let began = initiator.is_some_and(|arn| self.who.arn() == Some(arn));
        began && !self.is_denied(action, key) || self.may(action, Grant::None, Some(key), None)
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

    /// Whether the caller has policies of its own: then it may do only what they allow.
    fn is_restricted(&self) -> bool {
        matches!(&self.who, Who::User(principal) if principal.is_restricted())
    }

    /// Where an object is found, in the words in which the request found its bucket.
    pub fn address(&self, bucket: &str, key: &str) -> String {
        address_of(&self.facts.headers, self.facts.peer, bucket, key)
    }

    /// What the request is judged by.
    pub fn headers(&self) -> &HeaderMap {
        &self.facts.headers
    }

    /// The same request with other headers.
    pub fn with_headers(&self, headers: HeaderMap) -> Self {
        Self { object: self.object.clone(), ..self.with(Facts { headers, ..self.facts.clone() }) }
    }

    /// What the file of the form may be that the request came by.
    pub fn posted(&self) -> Option<&Posted> {
        self.facts.posted.as_ref()
    }

    /// The same request, as if it listed what begins with `prefix`.
    fn as_listing(&self, prefix: &str) -> Self {
        self.with(Facts { query: Query::of_prefix(prefix), ..self.facts.clone() })
    }

    /// Whether it may give an object these tags.
    pub fn may_tag(
        &self,
        action: &str,
        key: &str,
        object: Option<&Extra>,
        tags: &[(String, String)],
    ) -> bool {
        let tagging = self.with(Facts { new_tags: Some(tags.to_vec()), ..self.facts.clone() });
        tagging.may(action, Grant::None, Some(key), object)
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
    pub fn may_change(&self, action: &str, key: &str, object: &Extra) -> bool {
        self.may(action, Grant::None, Some(key), Some(object))
    }

    /// Whether the caller may do something that is about no bucket that exists.
    pub fn may_outside(&self, action: &str, resource: &str) -> bool {
        let asked = Asked::new(self, action, resource, None);
        match own_policies(&asked) {
            Some(Effect::Deny) => false,
            Some(Effect::Allow) => true,
            None => !self.is_restricted(),
        }
    }

    /// Whether the caller may make a bucket with what it is set to, in the region that it asks for.
    pub fn may_make(&self, bucket: &str, actions: &[&str], region: Option<&str>) -> bool {
        let resource = format!("arn:aws:s3:::{bucket}");
        let making = self.with(Facts { region: region.map(str::to_owned), ..self.facts.clone() });
        actions.iter().all(|action| making.may_outside(action, &resource))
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
    /// A bucket as requests are judged by it.
    pub fn view(&self, bucket: Bucket, config: BucketConfig) -> BucketView {
        let account = self.account_of(&config.owner);
        let view = BucketView::new(bucket, config);
        let encryption = view.encryption.or(self.encrypts.then_some(Ok(encryption::Default::System)));
        BucketView { account, encryption, ..view }
    }

    /// Looks at a bucket and perhaps at an object, and at whether identities changed.
    pub async fn look(
        &self,
        bucket: &str,
        key: Option<(Vec<u8>, Option<VersionName>)>,
    ) -> S3Result<(Option<Arc<BucketView>>, LookedUp)> {
        // What the system keeps for itself has names that no bucket can have.
        if super::is_hidden(bucket) {
            return Ok((None, LookedUp::NotAsked));
        }
        let cached = self.buckets.get(bucket);
        let seen = cached.as_ref().map(|view| (view.bucket.id, view.config.number));
        let question = LookAt { bucket: bucket.to_owned(), seen, key: key.clone() };
        let plain =
            cached.as_ref().is_none_or(|view| view.config.number == 0) && self.directory.now().number == 0;
        let look = match self.engine.meta().ask(question).await {
            // Only where nothing that members of the version before do not know was ever seen.
            Err(MetaError::Refused(_)) if plain => self.look_before_4(bucket, key).await?,
            other => other.map_err(|failed| error::engine(failed.into()))?,
        };
        self.directory.refresh(look.identities).await.map_err(|failed| error::engine(failed.into()))?;
        let Some(found) = look.bucket else {
            self.buckets.forget(bucket);
            return Ok((None, look.object));
        };
        let view = match (look.config, cached) {
            (None, Some(view)) => view,
            (config, _) => self.buckets.keep(self.view(found, config.unwrap_or_default())),
        };
        Ok((Some(view), look.object))
    }

    /// The same from members of the version before, where all buckets are plain.
    async fn look_before_4(
        &self,
        bucket: &str,
        key: Option<(Vec<u8>, Option<VersionName>)>,
    ) -> S3Result<Look> {
        let found = self.ask(BucketNamed { name: bucket.to_owned() }).await?;
        let mut object = LookedUp::NotAsked;
        if let (Some(bucket), Some((key, _))) = (&found, key) {
            let version = self.ask(CurrentVersion { bucket: bucket.id, key }).await?;
            let plain = |version| {
                LookedUp::Found(Box::new(Object { version, extra: Extra::default(), latest: true }))
            };
            object = version.map_or(LookedUp::NoKey, plain);
        }
        Ok(Look { bucket: found, config: Some(BucketConfig::default()), identities: 0, object })
    }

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
        let scene = Scene { who, bucket, object, visit: false, facts };
        scene.bucket()?;
        scene.check(rule, None, false)?;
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
    async fn judge(&self, context: &mut S3AccessContext<'_>) -> S3Result<()> {
        let peer = context.extensions_mut().get::<Peer>().copied();
        let original = context.extensions_mut().get::<Arc<Original>>().cloned();
        let (uri, headers, credentials) = match &original {
            Some(original) => (&original.uri, &original.headers, original.credentials.as_ref()),
            None => (context.uri(), context.headers(), context.credentials()),
        };
        let (mut facts, recognized) = (Facts::of(uri, headers, peer), credentials.is_some());
        facts.is_of_part =
            ["CreateMultipartUpload", "UploadPart", "UploadPartCopy"].contains(&context.s3_op().name());
        if ["ListObjects", "ListObjectsV2", "ListObjectVersions"].contains(&context.s3_op().name()) {
            facts.query.add("max-keys", LIST_KEYS_MAX);
        }
        facts.posted = context.extensions_mut().get::<Posted>().cloned();
        signature::check(&facts, recognized)?;
        let Some(rule) = rule_of(context.s3_op().name()) else {
            return Err(s3_error!(NotImplemented, "The operation is not implemented"));
        };
        let (bucket_name, key) = match context.s3_path() {
            S3Path::Root => (None, None),
            S3Path::Bucket { bucket } => (Some(bucket.to_string()), None),
            S3Path::Object { bucket, key } => (Some(bucket.to_string()), Some(key.to_string())),
        };
        let version = facts.query.get("versionId").filter(|version| !version.is_empty()).map(str::to_owned);
        // What cannot be here may be deleted by whoever may delete versions.
        let deletes = rule.of_version == "s3:DeleteObjectVersion";
        let known = version.as_deref().filter(|version| !(deletes && is_foreign(version)));
        let name = known.map(parse_version).transpose()?;
        let wanted = match (&key, rule.target) {
            (Some(key), Target::Object | Target::Body) => Some((key.clone().into_bytes(), name)),
            _ => None,
        };
        let (bucket, object) = match &bucket_name {
            Some(bucket) => self.look(bucket, wanted).await?,
            // No bucket has an empty name: what is learned is whether identities changed.
            None => self.look("", None).await?,
        };
        let credentials = match &original {
            Some(original) => original.credentials.as_ref(),
            None => context.credentials(),
        };
        let who = self.sender(credentials, &facts.headers).await?;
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
            let bytes = match &object {
                LookedUp::Found(found) if !found.extra.marker => Some(found.version.bytes),
                LookedUp::Found(_) | LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
            };
            note.take(Noted { requester: requester(&who), key: key.clone().unwrap_or_default(), bytes });
        }
        if let (Some(bucket), Some(key), Some(id)) = (&bucket, &key, facts.query.get("uploadId")) {
            facts.upload = self.encryption_of_upload(&who, bucket, key, id).await?;
        }
        let visit = context.extensions_mut().get::<Visited>().is_some();
        let scene = Scene { who, bucket, object, visit, facts };
        if let Some(bucket) = &scene.bucket {
            self.check_owner(context.headers(), "x-amz-expected-bucket-owner", bucket)?;
        }
        scene.check(rule, key.as_deref(), version.is_some())?;
        scene.check_stranger(context.s3_op().name())?;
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
        let same = [crate::identity::shown(owner), &self.account_of(owner)]
            .iter()
            .any(|id| !id.is_empty() && wanted.as_bytes() == id.as_bytes());
        if same { Ok(()) } else { Err(error::denied()) }
    }
}

impl Scene {
    /// What S3 lets nobody do, whoever allows it: who is not of the owner's account has no say in the policy of a bucket, and
    /// who is nobody changes no more than objects.
    pub fn check_stranger(&self, operation: &str) -> S3Result<()> {
        let stranger =
            self.bucket.as_ref().is_some_and(|bucket| self.who.canonical() != Some(&bucket.config.owner));
        // The system's owner mends what tenants have locked.
        if stranger && !matches!(self.who, Who::Owner) && operation.ends_with("BucketPolicy") {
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
            Target::Service if self.may_outside(rule.action, "arn:aws:s3:::*") => return Ok(()),
            Target::Service => return Err(error::denied()),
            // With all that it is set to.
            Target::NewBucket => return Ok(()),
            Target::Bucket | Target::Key | Target::Later | Target::Object | Target::Body => {}
        }
        if rule.target == Target::Later {
            // Nobody in particular sends documents where nothing lets anybody do anything.
            let has_policy = self.bucket()?.policy.is_some();
            let is_known = !matches!(self.who, Who::Anonymous);
            return match is_known || has_policy || self.may("s3:PutObject", Grant::Write, None, None) {
                true => Ok(()),
                false => Err(error::denied()),
            };
        }
        let action = rule.action(names_version);
        let object = match &self.object {
            LookedUp::Found(found) => Some(&found.extra),
            LookedUp::NotAsked | LookedUp::NoKey | LookedUp::NoVersion => None,
        };
        let is_there = object.is_some_and(|extra| !extra.marker);
        // Where no policy is asked, the body changes nothing, and strangers are to learn nothing by what is wrong with theirs.
        let has_policies = self.is_restricted() || self.bucket()?.policy.is_some();
        if rule.target == Target::Body && is_there && has_policies {
            return Ok(());
        }
        if ![Target::Object, Target::Body].contains(&rule.target) || is_there {
            return if self.may(action, rule.grant(names_version), key, object) {
                Ok(())
            } else {
                Err(error::denied())
            };
        }
        // Whether a key exists is known to whoever may list.
        let listing = self.as_listing(key.unwrap_or_default());
        // A website tells everybody who may read the page, were it there.
        let told = self.visit && self.may(action, rule.grant(names_version), key, None);
        if told || listing.may("s3:ListBucket", Grant::Read, None, None) {
            Ok(())
        } else {
            Err(error::denied())
        }
    }
}
