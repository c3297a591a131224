//! Remotes during an upgrade.

use crate::support::Service;
use holdfast_gateway_identity::{change::put_remote, targets::Remote};
use holdfast_meta_raft_machine::{cluster_version::VIRTUAL_HOSTED_REMOTES, command::Command};

#[tokio::test]
async fn a_virtual_hosted_address_waits_for_the_upgrade_of_all_hosts() {
    let service = Service::start_at(VIRTUAL_HOSTED_REMOTES - 1).await;
    let gateway = service.files.gateway();
    let remote = Remote {
        name: "far".to_owned(),
        url: "https://{bucket}.s3.test".to_owned(),
        region: "us-east-1".to_owned(),
        access_key: "key".to_owned(),
        secret_key: "secret".to_owned(),
        users: Vec::new(),
    };
    let error = put_remote(gateway.meta(), &remote).await.expect_err("an older host would misread it");
    assert!(error.to_string().contains("upgraded"), "{error}");
    gateway
        .engine
        .run(Command::RaiseClusterVersion { version: VIRTUAL_HOSTED_REMOTES })
        .await
        .expect("the upgrade");
    put_remote(gateway.meta(), &remote).await.expect("it is stored");
}
