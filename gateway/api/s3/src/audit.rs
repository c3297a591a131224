//! Records changes of access rules in the audit log: policies, ACLs, public access blocks and ownership.

use super::{S3Door, access::Scene, documents, error};
use holdfast_gateway_bucket::{kinds, policy};
use holdfast_gateway_identity::{PrincipalKind, Who};
use holdfast_meta_raft_machine::records::AuditClass;
use holdfast_meta_raft_server::audit_log::{Action, is_in_action};
use s3s::{S3Error, S3Result};

/// The caller's `operation` on the request's bucket.
pub fn action(scene: &Scene, operation: &str) -> S3Result<Action> {
    Ok(action_on(scene, operation, &scene.bucket()?.bucket.name))
}

/// Records that a bucket was created with an ACL that is not private.
pub async fn record_first_acl(door: &S3Door, scene: &Scene, bucket: &str, acl: String) {
    let action = action_on(scene, "CreateBucket", bucket).with("acl", acl);
    if let Err(error) =
        door.meta().audited(action, std::future::ready(Ok::<(), String>(())), String::clone).await
    {
        tracing::warn!(bucket, %error, "cannot record a new bucket's ACL in the audit log");
    }
}

fn action_on(scene: &Scene, operation: &str, bucket: &str) -> Action {
    let (class, actor) = match &scene.who {
        Who::Owner => (AuditClass::Admin, "root".to_owned()),
        Who::Anonymous => (AuditClass::Anonymous, "anonymous".to_owned()),
        Who::User(user) if user.kind == PrincipalKind::Account => {
            (AuditClass::User, format!("user:{}", user.name))
        }
        Who::User(user) => (AuditClass::User, user.arn.clone()),
    };
    let source =
        scene.peer().map_or_else(|| "local".to_owned(), |peer| peer.address.ip().to_canonical().to_string());
    Action::new(class, actor, source, format!("s3.{operation}")).with("bucket", bucket)
}

/// [`documents::set`], with an entry in the audit log if the document controls access.
pub async fn set_document(door: &S3Door, scene: &Scene, name: &str, text: Option<String>) -> S3Result<()> {
    let bucket = scene.bucket()?;
    let noun = kinds::of_key(name).and_then(|kind| kind.audited_as);
    // The admin API has its own entry. Tools that set the same document again and again make none.
    let is_new = !is_in_action() && bucket.config.documents.get(name) != text.as_ref();
    let Some(noun) = noun.filter(|_| is_new) else { return documents::set(door, bucket, name, text).await };
    let action = match &text {
        // A policy's conditions can hold secrets, such as a referrer.
        Some(text) if name == "policy" => {
            let is_public =
                policy::parse_new(text, &bucket.bucket.name).is_ok_and(|parsed| parsed.is_public());
            action(scene, "PutBucketPolicy")?.with("public", is_public)
        }
        Some(text) => action(scene, &format!("Put{noun}"))?.with("document", text),
        None => action(scene, &format!("Delete{noun}"))?,
    };
    let describe = |error: &S3Error| error.code().as_str().to_owned();
    let audited = door.meta().audited(action, documents::set(door, bucket, name, text), describe).await;
    audited.map_err(|failed| error::engine(failed.into()))?
}
