//! Buckets.

use super::{
    S3Door,
    access::{Scene, scene},
    attributes::second,
    documents::{ownership_text, to_xml},
    error::{self, argument},
    extras::{BUCKET_TAGS_MAX, header, tags_of},
    minio::force_delete,
    objects::refuse_unknown,
};
use crate::http::RawBody;
use holdfast_core::chunker::ChunkerProfile;
use holdfast_gateway_bucket::{
    Action, BucketView,
    acl::{ACL, Acl, Of},
    buckets::{LOCATION, is_hidden, is_reserved, is_valid_name, region_of, remove},
    create::{self, CreateError, NewBucket},
    minio_defaults::{MINIO_DEFAULTS, MinioDefaults},
    xml::{from_xml, tag_set},
};
use holdfast_gateway_common::{MINIO_DEFAULTS_HEADER, REGION};
use holdfast_gateway_pipeline::EngineError;
use holdfast_meta_raft_machine::{
    cluster_version,
    command::Rejection,
    records::{BucketConfig, Versioning},
};
use hyper::{
    HeaderMap, StatusCode,
    header::{CONTENT_TYPE, HeaderValue},
};
use s3s::{
    S3Error, S3Request, S3Response, S3Result,
    dto::{
        Bucket, BucketLocationConstraint, CreateBucketInput, CreateBucketOutput, DeleteBucketInput,
        DeleteBucketOutput, GetBucketLocationInput, GetBucketLocationOutput, HeadBucketInput,
        HeadBucketOutput, ListBucketsInput, ListBucketsOutput, ObjectOwnership, OwnershipControls,
        OwnershipControlsRule, Tag, Tagging,
    },
    s3_error,
    validation::NameValidation,
    xml::{DeResult, Deserialize, Deserializer},
};
use std::sync::Arc;

/// Chooses the chunk size in CreateBucket, and reports a large one in HeadBucket.
const CHUNK_SIZE_HEADER: &str = "x-holdfast-chunk-size";

/// The names that S3 gives buckets today.
pub struct BucketNames;

impl NameValidation for BucketNames {
    fn validate_bucket_name(&self, name: &str) -> bool {
        is_valid_name(name)
    }
}

/// Says in which region a bucket is.
pub fn add_region(headers: &mut HeaderMap, config: &BucketConfig) {
    if let Ok(region) = region_of(config).parse() {
        headers.insert("x-amz-bucket-region", region);
    }
}

/// What a region may be called.
fn is_region(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    (1..=64).contains(&name.len()) && name.bytes().all(is_plain)
}

/// The tags that a bucket is made with, which s3s does not read.
struct FirstTags(Vec<Tag>);

impl<'xml> Deserialize<'xml> for FirstTags {
    fn deserialize(reader: &mut Deserializer<'xml>) -> DeResult<Self> {
        reader.named_element("CreateBucketConfiguration", |reader| {
            let mut tags = Vec::new();
            reader.for_each_element(|reader, name| {
                match name {
                    b"Tags" => tags = reader.list_content("Tag")?,
                    b"LocationConstraint" => reader.text(|_| Ok(()))?,
                    _ => reader.for_each_element(|reader, _| reader.text(|_| Ok(())))?,
                }
                Ok(())
            })?;
            Ok(Self(tags))
        })
    }
}

/// The public access block of a bucket that a user with MinIO's rules creates. In MinIO, no ACL makes anything public.
const IGNORE_PUBLIC_ACLS: &str = "<PublicAccessBlockConfiguration><BlockPublicAcls>false</BlockPublicAcls>\
    <IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>false</BlockPublicPolicy>\
    <RestrictPublicBuckets>false</RestrictPublicBuckets></PublicAccessBlockConfiguration>";

fn first_tags(body: &RawBody) -> Vec<Tag> {
    let text = body.bytes().and_then(|bytes| crate::documents::plain_xml(bytes).ok()).unwrap_or_default();
    from_xml::<FirstTags>(&text).map(|FirstTags(tags)| tags).unwrap_or_default()
}

pub async fn create_bucket(
    door: &S3Door,
    request: S3Request<CreateBucketInput>,
) -> S3Result<S3Response<CreateBucketOutput>> {
    // s3s takes a PUT of a subresource that it does not know for this.
    refuse_unknown(&request.uri, &request.headers)?;
    let scene = scene(&request)?;
    let input = request.input;
    let name = input.bucket.clone();
    if is_reserved(&name) {
        return Err(s3_error!(InvalidBucketName, "The specified bucket is not valid."));
    }
    if header(&request.headers, "x-amz-bucket-namespace")?.is_some_and(|space| space != "global") {
        return Err(error::custom(
            "InvalidNamespaceHeader",
            StatusCode::BAD_REQUEST,
            "The x-amz-bucket-namespace header must be global",
        ));
    }
    let region =
        input.create_bucket_configuration.as_ref().and_then(|wanted| wanted.location_constraint.as_ref());
    let region = region.map(|region| region.as_str().to_owned()).filter(|region| !region.is_empty());
    if region.as_ref().is_some_and(|region| !is_region(region)) {
        return Err(s3_error!(InvalidLocationConstraint, "The specified location-constraint is not valid"));
    }
    let chunker = header(&request.headers, CHUNK_SIZE_HEADER)?.map(str::parse::<ChunkerProfile>).transpose();
    let wanted_chunker = chunker.map_err(|unknown| argument(CHUNK_SIZE_HEADER, unknown))?;
    let mut config = config_of(door, &scene, &input, &request.headers)?;
    let tags =
        tags_of(request.extensions.get::<RawBody>().map(first_tags).unwrap_or_default(), BUCKET_TAGS_MAX)?;
    if !tags.is_empty() {
        config.documents.insert("tagging".to_owned(), to_xml(&Tagging { tag_set: tag_set(&tags) })?);
    }
    let demands = [
        (true, Action::CreateBucket),
        (config.documents.contains_key(ACL), Action::PutBucketAcl),
        (config.documents.contains_key("ownership"), Action::PutBucketOwnershipControls),
        (config.object_lock, Action::PutBucketObjectLockConfiguration),
        (config.object_lock, Action::PutBucketVersioning),
        (config.documents.contains_key("tagging"), Action::PutBucketTagging),
    ];
    let actions: Vec<Action> =
        demands.iter().filter(|(demanded, _)| *demanded).map(|(_, action)| *action).collect();
    if !scene.may_make(&name, &actions, region.as_deref()) {
        return Err(error::denied());
    }
    let owner = config.owner.clone();
    let with_tags_only =
        BucketConfig { documents: config.documents.clone(), owner, ..BucketConfig::default() };
    let plain_request = config == with_tags_only && config.documents.keys().all(|name| name == "tagging");
    let is_told = region.as_ref().is_some_and(|region| region != REGION) || !tags.is_empty();
    if let Some(region) = region.filter(|region| region != REGION) {
        config.documents.insert(LOCATION.to_owned(), region);
    }
    if scene.has_minio_rules() {
        config.documents.insert("public-access-block".to_owned(), IGNORE_PUBLIC_ACLS.to_owned());
    }
    if let Some(defaults) = minio_defaults(door, &scene).await? {
        config.documents.insert(MINIO_DEFAULTS.to_owned(), defaults.document());
    }
    let new = NewBucket { name: name.clone(), chunker: wanted_chunker.unwrap_or(ChunkerProfile::V1), config };
    let request_id = door.engine.new_request_id().await.map_err(error::engine)?;
    let acl = new.config.documents.get(ACL).cloned();
    let result =
        create::create_bucket(door.engine.meta(), new, create::Sender::Gateway(Some(request_id))).await;
    if let Some(acl) = acl.filter(|_| result.is_ok()) {
        crate::audit::record_first_acl(door, &scene, &name, acl).await;
    }
    match result {
        Ok(()) => Ok(created(&name)),
        Err(CreateError::Exists(_)) => {
            let (view, _) = door.look(&name, None).await?;
            let mine = view.filter(|view| view.is_own_account(&scene.who));
            let is_elsewhere = mine.as_ref().is_some_and(|view| region_of(&view.config) != REGION);
            let has_other_chunks =
                mine.as_ref().zip(wanted_chunker).is_some_and(|(view, wanted)| view.bucket.chunker != wanted);
            let private = |view: &Arc<BucketView>| view.acl == Acl::private(&view.config.owner);
            // As in S3's first region: who has the bucket has it, where nothing about it would change. Elsewhere that is an error.
            match mine.as_ref().is_some_and(private) && plain_request {
                true if is_told || is_elsewhere || has_other_chunks => Err(s3_error!(
                    BucketAlreadyOwnedByYou,
                    "Your previous request to create the named bucket succeeded and you already own it."
                )),
                true => Ok(created(&name)),
                false => Err(taken()),
            }
        }
        Err(CreateError::InvalidName) => {
            Err(s3_error!(InvalidBucketName, "The specified bucket is not valid."))
        }
        Err(failed @ CreateError::NeedsUpgrade) => Err(s3_error!(NotImplemented, "{failed}")),
        Err(CreateError::Engine(failed)) => Err(error::engine(failed)),
    }
}

/// The defaults that a migration asks for, or else those of a server that was started in MinIO's way.
async fn minio_defaults(door: &S3Door, scene: &Scene) -> S3Result<Option<MinioDefaults>> {
    let malformed = || argument(MINIO_DEFAULTS_HEADER, "The header's JSON is malformed");
    let defaults = match header(scene.headers(), MINIO_DEFAULTS_HEADER)? {
        None => door.minio_defaults.clone(),
        Some(_) if !crate::import::may_import(&scene.who) => {
            return Err(s3_error!(
                AccessDenied,
                "Only a key that can import versions can choose a bucket's defaults"
            ));
        }
        Some("none") => None,
        Some(text) => Some(MinioDefaults::parse(text).ok_or_else(malformed)?),
    };
    if defaults.is_some() && door.is_before(cluster_version::MINIO_DEFAULTS).await? {
        return Err(s3_error!(
            ServiceUnavailable,
            "The cluster is being upgraded: try again when every host runs the new release"
        ));
    }
    Ok(defaults)
}

fn created(name: &str) -> S3Response<CreateBucketOutput> {
    let mut response = S3Response::new(CreateBucketOutput { location: Some(format!("/{name}")) });
    add_arn(&mut response.headers, name);
    response
}

fn add_arn(headers: &mut HeaderMap, name: &str) {
    if let Ok(arn) = format!("arn:aws:s3:::{name}").parse() {
        headers.insert("x-amz-bucket-arn", arn);
    }
}

fn taken() -> S3Error {
    s3_error!(
        BucketAlreadyExists,
        "The requested bucket name is not available. The bucket namespace is shared by all users of the system. Please select a different name and try again."
    )
}

/// What a bucket is set to from its first moment.
fn config_of(
    door: &S3Door,
    scene: &Scene,
    input: &CreateBucketInput,
    headers: &HeaderMap,
) -> S3Result<BucketConfig> {
    let owner = scene.who.canonical().unwrap_or_default().to_owned();
    let mut config = BucketConfig { owner, ..BucketConfig::default() };
    if input.object_lock_enabled_for_bucket == Some(true) {
        (config.versioning, config.object_lock) = (Versioning::Enabled, true);
    }
    let mut enforced = false;
    if header(headers, "x-amz-object-ownership")? == Some("") {
        return Err(argument("x-amz-object-ownership", "Invalid x-amz-object-ownership header: "));
    }
    if let Some(wanted) = &input.object_ownership {
        let rule = OwnershipControlsRule { object_ownership: wanted.clone() };
        let text = ownership_text(&OwnershipControls { rules: vec![rule] }).map_err(|_| {
            let message = format_args!("Invalid x-amz-object-ownership header: {}", wanted.as_str());
            argument("x-amz-object-ownership", message)
        })?;
        config.documents.insert("ownership".to_owned(), text);
        enforced = wanted.as_str() == ObjectOwnership::BUCKET_OWNER_ENFORCED;
    }
    let acl = crate::acl::from_headers(headers, &config.owner, Of::Bucket, &door.identities.directory.now())?;
    if let Some(acl) = acl.filter(|acl| *acl != Acl::private(&config.owner)) {
        if enforced {
            return Err(error::custom(
                "InvalidBucketAclWithObjectOwnership",
                StatusCode::BAD_REQUEST,
                "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting",
            ));
        }
        config.documents.insert(ACL.to_owned(), acl.to_text().map_err(crate::error::gateway)?);
    }
    Ok(config)
}

pub async fn delete_bucket(
    door: &S3Door,
    request: S3Request<DeleteBucketInput>,
) -> S3Result<S3Response<DeleteBucketOutput>> {
    refuse_unknown(&request.uri, &request.headers)?;
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let more = if bucket.config.versioning == Versioning::Off {
        ""
    } else {
        ". You must delete all versions in the bucket."
    };
    let not_empty = s3_error!(BucketNotEmpty, "The bucket you tried to delete is not empty{more}");
    let is_forced = force_delete::is_wanted(&scene)?;
    let mut removed = remove(&door.engine, bucket).await;
    if is_forced && matches!(removed, Err(EngineError::Rejected(Rejection::BucketNotEmpty))) {
        if !bucket.replication.is_empty() {
            return Err(s3_error!(
                InvalidRequest,
                "Forced deletion is not possible in a bucket with replication: remove its rules first"
            ));
        }
        Box::pin(force_delete::delete(door, &scene, None)).await?;
        removed = remove(&door.engine, bucket).await;
    }
    removed.map_err(error::expecting(&Rejection::BucketNotEmpty, not_empty))?;
    Ok(S3Response::new(DeleteBucketOutput::default()))
}

pub fn head_bucket(
    _door: &S3Door,
    request: S3Request<HeadBucketInput>,
) -> S3Result<S3Response<HeadBucketOutput>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let bucket_region = Some(region_of(&bucket.config));
    let access_point_alias = Some(false);
    let output = HeadBucketOutput { bucket_region, access_point_alias, ..Default::default() };
    let mut response = S3Response::new(output);
    add_arn(&mut response.headers, &bucket.bucket.name);
    if bucket.bucket.chunker != ChunkerProfile::V1 {
        response.headers.insert(CHUNK_SIZE_HEADER, HeaderValue::from_static(bucket.bucket.chunker.name()));
    }
    response.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/xml"));
    Ok(response)
}

pub async fn list_buckets(
    door: &S3Door,
    request: S3Request<ListBucketsInput>,
) -> S3Result<S3Response<ListBucketsOutput>> {
    let scene = scene(&request)?;
    let ListBucketsInput { prefix, continuation_token, max_buckets, bucket_region } = request.input;
    if max_buckets.is_some_and(|max| !(1..=10_000).contains(&max)) {
        return Err(s3_error!(
            InvalidArgument,
            "Argument max-buckets must be an integer between 1 and 10000"
        ));
    }
    let limit = max_buckets.map_or(usize::MAX, |max| max as usize);
    let mine = scene.who.canonical().unwrap_or_default();
    let mut all =
        door.engine.meta().buckets(Some(mine)).await.map_err(|failed| error::engine(failed.into()))?;
    if mine.is_empty() {
        let (identities, index) =
            (door.identities.directory.now(), holdfast_gateway_bucket::root_access::INDEX);
        let names: Vec<String> = identities.records.below(index).map(|(name, _)| name).collect();
        for name in names {
            let (view, _) = door.look(&name, None).await?;
            let kept = view.filter(|view| !view.config.owner.is_empty() && view.keeps_access_of(&scene.who));
            all.extend(kept.map(|view| (view.bucket.clone(), view.config.clone())));
        }
        all.sort_by(|(a, _), (b, _)| a.name.cmp(&b.name));
    }
    let sees_all = scene.may_see_all_buckets();
    let is_shown = |name: &str| sees_all || scene.may_see_bucket(name);
    if !sees_all && !all.iter().any(|(bucket, _)| is_shown(&bucket.name)) {
        return Err(error::denied());
    }
    let mut wanted = all
        .into_iter()
        .filter(|(bucket, _)| is_shown(&bucket.name))
        .filter(|(bucket, _)| !is_hidden(&bucket.name))
        .filter(|(_, config)| bucket_region.as_ref().is_none_or(|region| region_of(config) == *region))
        .filter(|(bucket, _)| prefix.as_ref().is_none_or(|prefix| bucket.name.starts_with(prefix)))
        .filter(|(bucket, _)| continuation_token.as_ref().is_none_or(|after| bucket.name > *after))
        .peekable();
    let page: Vec<_> = wanted.by_ref().take(limit).collect();
    let continuation_token = wanted.peek().and_then(|_| page.last().map(|(bucket, _)| bucket.name.clone()));
    let buckets = page.into_iter().map(|(bucket, config)| Bucket {
        bucket_region: Some(region_of(&config)),
        creation_date: Some(second(bucket.created_ms)),
        name: Some(bucket.name),
    });
    let owner = Some(door.shown_owner(mine));
    let output = ListBucketsOutput { buckets: Some(buckets.collect()), owner, continuation_token, prefix };
    Ok(S3Response::with_headers(output, crate::import::readiness(door, &scene).await?))
}

pub fn get_bucket_location(
    _door: &S3Door,
    request: S3Request<GetBucketLocationInput>,
) -> S3Result<S3Response<GetBucketLocationOutput>> {
    // S3 writes its first region as no region.
    let asked_for = scene(&request)?.bucket()?.config.documents.get(LOCATION).cloned();
    let location_constraint = asked_for.map(BucketLocationConstraint::from);
    Ok(S3Response::new(GetBucketLocationOutput { location_constraint }))
}
