//! Users, roles and sessions, by the SDKs for IAM and STS.

use super::sdk::{self, code};
use aws_sdk_iam::{Client as Iam, config::Builder as IamBuilder};
use aws_sdk_s3::{
    Client,
    config::{Credentials, Region},
};
use aws_sdk_sts::{Client as Sts, config::Builder as StsBuilder};

const READS_BOX: &str = r#"{"Version":"2012-10-17","Statement":[
    {"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::box/*"},
    {"Effect":"Allow","Action":"sts:*","Resource":"*"}]}"#;
const TRUSTS_ALL_HERE: &str = r#"{"Version":"2012-10-17","Statement":[
    {"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::000000000000:root"}}]}"#;

fn iam(address: &str, access: &str, secret: &str) -> Iam {
    let config = IamBuilder::new()
        .http_client(sdk::http())
        .region(Region::new("us-east-1"))
        .endpoint_url(format!("http://{address}"))
        .credentials_provider(Credentials::new(access, secret, None, None, "test"));
    Iam::from_conf(config.build())
}

fn sts(address: &str, access: &str, secret: &str) -> Sts {
    let config = StsBuilder::new()
        .http_client(sdk::http())
        .region(Region::new("us-east-1"))
        .endpoint_url(format!("http://{address}"))
        .credentials_provider(Credentials::new(access, secret, None, None, "test"));
    Sts::from_conf(config.build())
}

/// A user who may read a bucket and nothing else, and a session of a role that may, too. `copy` is in the bucket.
pub async fn users_and_sessions(address: &str, access: &str, secret: &str) {
    let iam = iam(address, access, secret);
    let made = iam.create_user().user_name("rusty").send().await.expect("a user");
    assert_eq!(made.user().map(|user| user.user_name()), Some("rusty"));
    let put = iam.put_user_policy().user_name("rusty").policy_name("reads").policy_document(READS_BOX);
    put.send().await.expect("a policy");
    let key = iam.create_access_key().user_name("rusty").send().await.expect("a key");
    let key = key.access_key().expect("a key");
    let (access, secret) = (key.access_key_id(), key.secret_access_key());
    reads_only(&sdk::client(address, access, secret)).await;

    let role = iam.create_role().role_name("reader").assume_role_policy_document(TRUSTS_ALL_HERE);
    let role = role.send().await.expect("a role").role().map(|role| role.arn().to_owned());
    let put = iam.put_role_policy().role_name("reader").policy_name("reads").policy_document(READS_BOX);
    put.send().await.expect("a policy");
    let sts = sts(address, access, secret);
    let me = sts.get_caller_identity().send().await.expect("who it is");
    assert!(me.arn().is_some_and(|arn| arn.ends_with(":user/rusty")), "{me:?}");
    let assumed =
        sts.assume_role().set_role_arn(role).role_session_name("visit").send().await.expect("a session");
    let session = assumed.credentials().expect("keys");
    let keys = Credentials::new(
        session.access_key_id(),
        session.secret_access_key(),
        Some(session.session_token().to_owned()),
        None,
        "test",
    );
    reads_only(&sdk::client_as(address, keys)).await;

    let mine = sts.get_session_token().duration_seconds(900).send().await.expect("a session");
    assert!(mine.credentials().is_some_and(|keys| !keys.session_token().is_empty()));

    let (reads, name) = ("reads", "rusty");
    iam.delete_user_policy().user_name(name).policy_name(reads).send().await.expect("no policy");
    by_a_group(&iam, name, &sdk::client(address, access, secret)).await;
    iam.delete_access_key().user_name(name).access_key_id(access).send().await.expect("no key");
    iam.delete_user().user_name(name).send().await.expect("no user");
    let refused = sdk::client(address, access, secret).list_buckets().send().await;
    assert_eq!(code(refused), "InvalidAccessKeyId");
}

/// A user without a policy reads by a managed one of its group, as long as it is in that.
async fn by_a_group(iam: &Iam, user: &str, s3: &Client) {
    let policy = iam.create_policy().policy_name("reading").policy_document(READS_BOX).send().await;
    let policy = policy.expect("a policy").policy.and_then(|policy| policy.arn);
    iam.create_group().group_name("readers").send().await.expect("a group");
    iam.attach_group_policy().group_name("readers").set_policy_arn(policy).send().await.expect("it has it");
    iam.add_user_to_group().group_name("readers").user_name(user).send().await.expect("a member");
    reads_only(s3).await;
    iam.remove_user_from_group().group_name("readers").user_name(user).send().await.expect("no member");
    assert_eq!(code(s3.get_object().bucket("box").key("asked").send().await), "AccessDenied");
}

async fn reads_only(s3: &Client) {
    let read = s3.get_object().bucket("box").key("copy").send().await.expect("an object");
    assert_eq!(read.body.collect().await.expect("bytes").to_vec(), b"first");
    assert_eq!(code(s3.delete_object().bucket("box").key("copy").send().await), "AccessDenied");
    assert_eq!(code(s3.list_objects_v2().bucket("box").send().await), "AccessDenied");
}
