//! Listing objects, in both of S3's dialects.

use super::{
    S3Door,
    access::{Scene, scene},
    attributes::{algorithm_name, checksum_type, etag, second},
    buckets::add_region,
    classes::classes_of,
    documents::to_xml,
    error::{Detailed, argument},
    http::Document,
    minio::{
        self, listen,
        listing::{Described, DescribedPage, details_of},
    },
    owners::owners_of,
    restores::restores_of,
};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_core::limits::LIST_KEYS_MAX;
use holdfast_gateway_bucket::BucketView;
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::{
    ask::Listing,
    list::{Item, ListRequest, Page},
    records::VersionName,
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use s3s::{
    S3Request, S3Response, S3Result,
    dto::{
        CommonPrefix, EncodingType, ListObjectsInput, ListObjectsOutput, ListObjectsV2Input,
        ListObjectsV2Output, Object, OptionalObjectAttributesList,
    },
};

/// What S3 leaves as it is when it is asked to encode keys.
const KEPT: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~').remove(b'/').remove(b'*');

/// How names are written into the answer.
#[derive(Clone, Copy)]
pub struct Encoding {
    url: bool,
}

impl Encoding {
    /// # Errors
    /// Where it is asked for an encoding that S3 does not have.
    pub fn new(encoding: Option<&EncodingType>) -> S3Result<Self> {
        match encoding.map(EncodingType::as_str) {
            None => Ok(Self { url: false }),
            Some("url") => Ok(Self { url: true }),
            Some(_) => Err(argument("encoding-type", "Invalid Encoding Method specified in Request")),
        }
    }

    /// A text that some SDKs decode and others do not: it is the same to both, but for what would be another one decoded.
    fn halfway(self, text: &str) -> String {
        if self.url { text.replace('%', "%25").replace('+', "%2B") } else { text.to_owned() }
    }

    pub fn text(self, name: &str) -> String {
        if self.url { utf8_percent_encode(name, KEPT).to_string() } else { name.to_owned() }
    }

    pub fn bytes(self, name: &[u8]) -> String {
        self.text(&String::from_utf8_lossy(name))
    }

    pub fn option(self, name: Option<&String>) -> Option<String> {
        name.map(|name| self.text(name))
    }
}

/// # Errors
/// Where it is negative.
pub fn page_size(name: &str, max: Option<i32>) -> S3Result<usize> {
    match max.unwrap_or(LIST_KEYS_MAX as i32) {
        negative @ ..0 => {
            let message = format_args!("Argument {name} must be an integer between 0 and 2147483647");
            Err(argument(name, message).detail("ArgumentValue", negative))
        }
        max => Ok((max as usize).min(LIST_KEYS_MAX)),
    }
}

async fn page_of(door: &S3Door, scene: &Scene, wanted: ListRequest) -> S3Result<Page> {
    let bucket = scene.bucket()?;
    let shows_prefix = wanted.max > 0 && wanted.after < wanted.prefix && wanted.prefix.ends_with(b"/");
    let folder = shows_prefix.then(|| wanted.prefix.clone());
    let mut page = door.ask_as(scene, Listing { bucket: bucket.bucket.id, wanted }).await?;
    if let Some(key) = folder.filter(|key| page.items.is_empty() && !scene.is_closed(key))
        && let Some(marker) = door.empty_folder(bucket, &key).await?
    {
        page.items.push(Item::Object { key, summary: marker.version.summary() });
    }
    Ok(page)
}

fn keys_of(page: &Page) -> impl Iterator<Item = (Vec<u8>, Option<VersionName>)> + Clone {
    page.items.iter().filter_map(|item| match item {
        Item::Object { key, .. } => Some((key.clone(), None)),
        Item::CommonPrefix(_) => None,
    })
}

async fn objects(
    door: &S3Door,
    bucket: &BucketView,
    page: &Page,
    encoding: Encoding,
    with_owners: bool,
    also: Option<&OptionalObjectAttributesList>,
) -> S3Result<(Vec<Object>, Vec<CommonPrefix>)> {
    let keys = keys_of(page);
    let mut classes = classes_of(door, bucket, keys.clone()).await?;
    let mut owners = match with_owners {
        true => Some(owners_of(door, bucket, keys.clone().map(|(key, _)| key)).await?),
        false => None,
    };
    let mut restores = restores_of(door, bucket, also, keys).await?;
    let (mut objects, mut prefixes) = (Vec::new(), Vec::new());
    for item in &page.items {
        match item {
            Item::Object { key, summary } => objects.push(Object {
                checksum_algorithm: summary.checksum.map(|(algorithm, _)| vec![algorithm_name(algorithm)]),
                checksum_type: summary.checksum.map(|(_, composite)| checksum_type(composite)),
                e_tag: Some(etag(&summary.etag)),
                key: Some(encoding.bytes(key)),
                last_modified: Some(second(summary.modified_ms)),
                owner: owners.as_mut().and_then(Iterator::next),
                size: Some(summary.bytes as i64),
                restore_status: restores.next().flatten(),
                storage_class: Some(classes.take().into()),
            }),
            Item::CommonPrefix(prefix) => {
                prefixes.push(CommonPrefix { prefix: Some(encoding.bytes(prefix)) })
            }
        }
    }
    Ok((objects, prefixes))
}

pub async fn list_objects(
    door: &S3Door,
    request: S3Request<ListObjectsInput>,
) -> S3Result<S3Response<ListObjectsOutput>> {
    let scene = scene(&request)?;
    if listen::is_wanted(scene.query()) {
        return Box::pin(listen::listen(door, scene)).await;
    }
    let bucket = scene.bucket()?;
    let input = request.input;
    let encoding = Encoding::new(input.encoding_type.as_ref())?;
    let max = page_size("max-keys", input.max_keys)?;
    let delimiter = input.delimiter.filter(|delimiter| !delimiter.is_empty());
    let wanted = ListRequest {
        prefix: input.prefix.clone().unwrap_or_default().into_bytes(),
        delimiter: delimiter.clone().unwrap_or_default().into_bytes(),
        after: input.marker.clone().unwrap_or_default().into_bytes(),
        max,
    };
    let page = page_of(door, &scene, wanted).await?;
    let also = input.optional_object_attributes.as_ref();
    let with_owners = !matches!(scene.who, Who::Anonymous);
    let (contents, common_prefixes) = objects(door, bucket, &page, encoding, with_owners, also).await?;
    // Without a delimiter, clients continue after the last key.
    let next = page.items.last().filter(|_| page.truncated && delimiter.is_some());
    Ok(S3Response::new(ListObjectsOutput {
        name: Some(input.bucket),
        prefix: Some(encoding.halfway(&input.prefix.unwrap_or_default())),
        marker: Some(encoding.text(input.marker.as_deref().unwrap_or_default())),
        delimiter: encoding.option(delimiter.as_ref()),
        next_marker: next.map(|item| encoding.bytes(item.name())),
        max_keys: Some(max as i32),
        is_truncated: Some(page.truncated),
        contents: Some(contents),
        common_prefixes: Some(common_prefixes),
        encoding_type: input.encoding_type,
        ..Default::default()
    }))
}

pub async fn list_objects_v2(
    door: &S3Door,
    request: S3Request<ListObjectsV2Input>,
) -> S3Result<S3Response<ListObjectsV2Output>> {
    let scene = scene(&request)?;
    let bucket = scene.bucket()?;
    let input = request.input;
    let encoding = Encoding::new(input.encoding_type.as_ref())?;
    let max = page_size("max-keys", input.max_keys)?;
    let delimiter = input.delimiter.filter(|delimiter| !delimiter.is_empty());
    let bad_token = || argument("continuation-token", "The continuation token provided is incorrect");
    let after = match &input.continuation_token {
        Some(token) => BASE64_URL_SAFE_NO_PAD.decode(token).map_err(|_| bad_token())?,
        None => input.start_after.clone().unwrap_or_default().into_bytes(),
    };
    let wanted = ListRequest {
        prefix: input.prefix.clone().unwrap_or_default().into_bytes(),
        delimiter: delimiter.clone().unwrap_or_default().into_bytes(),
        after,
        max,
    };
    let page = page_of(door, &scene, wanted).await?;
    let with_owners = input.fetch_owner == Some(true);
    let also = input.optional_object_attributes.as_ref();
    let (contents, common_prefixes) = objects(door, bucket, &page, encoding, with_owners, also).await?;
    let next = page.items.last().filter(|_| page.truncated);
    let mut response = S3Response::new(ListObjectsV2Output {
        name: Some(input.bucket),
        prefix: Some(encoding.text(input.prefix.as_deref().unwrap_or_default())),
        delimiter: encoding.option(delimiter.as_ref()),
        start_after: encoding.option(input.start_after.as_ref()),
        continuation_token: input.continuation_token,
        next_continuation_token: next.map(|item| BASE64_URL_SAFE_NO_PAD.encode(item.name())),
        max_keys: Some(max as i32),
        key_count: Some(page.items.len() as i32),
        is_truncated: Some(page.truncated),
        contents: Some(contents),
        common_prefixes: Some(common_prefixes),
        encoding_type: input.encoding_type,
        ..Default::default()
    });
    if minio::listing::is_wanted(scene.query()) {
        let details = Box::pin(details_of(door, &scene, keys_of(&page))).await?;
        let mut head = std::mem::take(&mut response.output);
        let objects = head.contents.take().into_iter().flatten().zip(details);
        let objects = objects.map(|(object, details)| Described(object, details)).collect();
        let prefixes = head.common_prefixes.take().unwrap_or_default();
        response.extensions.insert(Document(to_xml(&DescribedPage { head, objects, prefixes })?));
    }
    add_region(&mut response.headers, &bucket.config);
    Ok(response)
}
