//! The part of S3 Control that programs need who manage buckets: tags by a bucket's ARN, as Terraform reads and writes them.

use super::{
    S3Door,
    access::{Query, Scene},
    documents::{malformed, plain_xml, to_xml},
    extras::{BUCKET_TAGS_MAX, tags_of},
    tagging,
};
use holdfast_gateway_bucket::xml::{from_xml, tag_set};
use hyper::{HeaderMap, Method, StatusCode, Uri, header, http::Extensions};
use percent_encoding::percent_decode_str;
use s3s::{
    Body, S3Request, S3Response, S3Result,
    dto::{DeleteBucketTaggingInput, PutBucketTaggingInput, Tag, Tagging},
    route::S3Route,
    s3_error,
    xml::{DeResult, Deserialize, Deserializer, SerResult, Serialize, Serializer},
};
use std::io::Write;

/// Where its requests go; a header of theirs tells them from those to a bucket of that name.
const TAGS: &str = "/v20180820/tags/";
const ACCOUNT: &str = "x-amz-account-id";

/// A request of a few tags, in bytes.
const BODY_BYTES_MAX: usize = 64 << 10;

/// Tags that a bucket is given beside those that it has.
struct TagResource(Vec<Tag>);

impl<'xml> Deserialize<'xml> for TagResource {
    fn deserialize(reader: &mut Deserializer<'xml>) -> DeResult<Self> {
        reader.named_element("TagResourceRequest", |reader| {
            reader.named_element("Tags", |reader| reader.list_content("Tag").map(Self))
        })
    }
}

struct TagsOfResource(Vec<Tag>);

impl Serialize for TagsOfResource {
    fn serialize<W: Write>(&self, writer: &mut Serializer<W>) -> SerResult {
        writer.element_with_ns(
            "ListTagsForResourceResult",
            "http://awss3control.amazonaws.com/doc/2018-08-20/",
            |writer| writer.list("Tags", "Tag", &self.0),
        )
    }
}

/// The tags that the scene's bucket has: none where none were ever set.
fn tags_of_bucket(scene: &Scene) -> S3Result<Vec<Tag>> {
    let text = scene.bucket()?.config.documents.get("tagging");
    Ok(text.and_then(|text| from_xml::<Tagging>(text)).map(|tagging| tagging.tag_set).unwrap_or_default())
}

/// S3 Control at the door of S3.
pub struct Control(pub S3Door);

impl Control {
    async fn list(&self, request: S3Request<Body>, bucket: &str) -> S3Result<S3Response<Body>> {
        let scene = self.0.scene_of(&request, "GetBucketTagging", bucket).await?;
        let text = to_xml(&TagsOfResource(tags_of_bucket(&scene)?))?;
        let mut response = S3Response::new(Body::from(text));
        response.headers.insert(header::CONTENT_TYPE, header::HeaderValue::from_static("application/xml"));
        Ok(response)
    }

    /// Gives the bucket the tags that `edit` makes of those that it has.
    async fn change(
        &self,
        mut request: S3Request<Body>,
        bucket: &str,
        edit: impl FnOnce(&mut Vec<(String, String)>),
    ) -> S3Result<S3Response<Body>> {
        let scene = self.0.scene_of(&request, "PutBucketTagging", bucket).await?;
        let mut tags = tags_of(tags_of_bucket(&scene)?, BUCKET_TAGS_MAX)?;
        edit(&mut tags);
        request.extensions.insert(scene);
        let name = bucket.to_owned();
        if tags.is_empty() {
            let input = DeleteBucketTaggingInput { bucket: name, ..Default::default() };
            tagging::delete_bucket_tagging(&self.0, request.map_input(|_| input)).await?;
        } else {
            let tagging = Tagging { tag_set: tag_set(&tags) };
            let input = PutBucketTaggingInput::builder().bucket(name).tagging(tagging).build();
            let input = input.map_err(|error| s3_error!(error, InternalError))?;
            tagging::put_bucket_tagging(&self.0, request.map_input(|_| input)).await?;
        }
        let mut response = S3Response::new(Body::empty());
        response.status = Some(StatusCode::NO_CONTENT);
        Ok(response)
    }
}

#[async_trait::async_trait]
impl S3Route for Control {
    fn is_match(&self, _: &Method, uri: &Uri, headers: &HeaderMap, _: &mut Extensions) -> bool {
        headers.contains_key(ACCOUNT) && uri.path().starts_with(TAGS)
    }

    async fn call(&self, mut request: S3Request<Body>) -> S3Result<S3Response<Body>> {
        let resource = request.uri.path().trim_start_matches(TAGS);
        let resource = percent_decode_str(resource).decode_utf8_lossy().into_owned();
        let Some(bucket) = resource.strip_prefix("arn:aws:s3:::").filter(|name| !name.contains('/')) else {
            return Err(s3_error!(
                NotImplemented,
                "Only buckets can be tagged. The resource ARN must be arn:aws:s3:::BUCKET"
            ));
        };
        match request.method {
            Method::GET => self.list(request, bucket).await,
            Method::POST => {
                let body = request.input.store_all_limited(BODY_BYTES_MAX).await.map_err(|_| malformed())?;
                let TagResource(new) = from_xml(&plain_xml(&body)?).ok_or_else(malformed)?;
                let new = tags_of(new, BUCKET_TAGS_MAX)?;
                let edit = |tags: &mut Vec<(String, String)>| {
                    tags.retain(|(name, _)| new.iter().all(|(other, _)| other != name));
                    tags.extend(new);
                };
                self.change(request, bucket, edit).await
            }
            Method::DELETE => {
                let query = Query::parse(request.uri.query().unwrap_or_default());
                let gone = |name: &str| query.pairs().any(|pair| pair == ("tagKeys", name));
                self.change(request, bucket, |tags| tags.retain(|(name, _)| !gone(name))).await
            }
            _ => Err(s3_error!(MethodNotAllowed)),
        }
    }
}
