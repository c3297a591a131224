//! Shares at a hand-over, their adoption and removal, and link policies.

use crate::support::{Caller, Service, code, parse};
use holdfast_gateway_identity::change::delete_user;
use holdfast_meta_raft_machine::{
    ask::BucketNamed,
    command::{Command, ShareChange},
};
use holdfast_meta_raft_server::Meta;
use holdfast_server_admin::{Code, submit};
use serde_json::{Value, json};

/// Each share as `guest issuer suspended`.
async fn shares(service: &Service, filter: Value) -> Vec<String> {
    let shares = service.admin.list_shares(parse(filter)).await.expect("a list");
    shares.iter().map(|share| format!("{} {} {}", share.guest, share.issuer, share.suspended)).collect()
}

#[tokio::test]
async fn a_hand_over_brings_back_no_share_that_has_ended() {
    let service = Service::start().await;
    let admin = &service.admin;
    for name in ["ann", "bob", "cy", "guest"] {
        admin.create_user(parse(json!({ "name": name }))).await.expect("a user");
    }
    admin.create_bucket(parse(json!({ "name": "docs", "owner": "ann" }))).await.expect("a bucket");
    let meta = Meta::Remote(admin.look().await.expect("the cluster").meta);
    let bucket =
        meta.ask(BucketNamed { name: "docs".to_owned() }).await.expect("an answer").expect("a bucket").id;
    for guest in ["ann", "guest"] {
        let change = ShareChange::Issue {
            path: Vec::new(),
            guest: guest.to_owned(),
            writes: true,
            issuer: "ann".to_owned(),
        };
        submit(&meta, Command::ChangeShares { bucket, change }).await.expect("a share");
    }
    let hand_over = |to: &str| admin.hand_bucket_over("docs".to_owned(), parse(json!({ "to": to })));

    hand_over("bob").await.expect("a hand-over");
    assert_eq!(shares(&service, json!({ "bucket": "docs" })).await, ["guest bob false"]);
    delete_user(&meta, "bob").await.expect("bob is deleted");
    hand_over("cy").await.expect("a hand-over");
    assert_eq!(shares(&service, json!({ "issuer": "bob" })).await, ["guest bob true"]);
    assert!(shares(&service, json!({ "issuer": "cy" })).await.is_empty());

    let share = json!({ "bucket": "docs", "path": "", "guest": "guest" });
    let by_stranger = json!({ "bucket": "docs", "path": "", "guest": "guest", "issuer": "ann" });
    assert_eq!(code(admin.adopt_share(parse(by_stranger)).await), Code::InvalidRequest);
    admin.adopt_share(parse(share.clone())).await.expect("the owner adopts it");
    assert_eq!(shares(&service, json!({ "guest": "guest" })).await, ["guest cy false"]);
    admin.remove_share(parse(share.clone())).await.expect("it is removed");
    assert_eq!(code(admin.adopt_share(parse(share)).await), Code::NotFound);
}

#[tokio::test]
async fn the_strictest_link_rule_applies_to_a_bucket() {
    let service = Service::start().await;
    service.admin.create_bucket(parse(json!({ "name": "docs" }))).await.expect("a bucket");
    let cluster = json!({ "require_password": true, "max_lifetime_seconds": 60 });
    assert_eq!(service.call(Caller::Socket, "PATCH /v1/link-policy", cluster).await.0, 200);
    let own = json!({ "enabled": false, "require_password": false, "max_lifetime_seconds": 90 });
    let (_, policy) = service.call(Caller::Socket, "PATCH /v1/link-policy?bucket=docs", own.clone()).await;
    let effective = json!({ "enabled": false, "require_password": true, "max_lifetime_seconds": 60 });
    assert_eq!(policy, json!({ "configured": own, "effective": effective }));
}
