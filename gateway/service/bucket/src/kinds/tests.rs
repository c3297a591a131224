use super::*;
use crate::{Action, AuthContext, BucketView, auth::Grant, grants};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, PoolId},
};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::{Identities, Principal, Who, revocation::later::Report};
use holdfast_meta_raft_machine::records::{Bucket, Extra, Period, Versioning};
use std::{collections::BTreeSet, sync::Arc};

const PUBLIC: &str = r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}}"#;
const BLOCK: &str = "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls>\
    <RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>";
const AES: &str = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256\
    </SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";
const ENFORCED: &str = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>";

fn config(documents: &[(&str, &str)]) -> BucketConfig {
    let documents = documents.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())).collect();
    BucketConfig {
        owner: "ann".to_owned(),
        versioning: Versioning::Enabled,
        documents,
        ..BucketConfig::default()
    }
}

fn public_acl() -> String {
    let acl =
        crate::acl::Acl::canned("public-read-write", "ann", crate::acl::Of::Bucket).expect("a canned ACL");
    acl.to_text().expect("JSON")
}

/// The restored settings, and the numbers of repeated and of listed changes.
fn restore(before: &BucketConfig, after: &BucketConfig) -> (BucketConfig, usize, usize) {
    let (mut restored, mut report) = (before.clone(), Report::default());
    assert_eq!(carry_over("box", &mut restored, [before, after], &mut report).len(), report.revoked.len());
    (restored, report.revoked.len(), report.to_review.len())
}

#[test]
fn keys_and_names_are_distinct() {
    assert_eq!(BTreeSet::from_iter(all().map(|kind| kind.key)).len(), all().count());
    assert_eq!(BTreeSet::from_iter(all().map(|kind| kind.name)).len(), all().count());
}

#[test]
fn a_restore_repeats_what_was_tightened_and_never_the_reverse() {
    let (public, private) = (public_acl(), crate::acl::Acl::private("ann").to_text().expect("JSON"));
    let no_links = r#"{"disabled":true,"ended_before_ms":0,"max_lifetime_seconds":null,"require_password":false,"unprotected_ended_before_ms":0}"#;
    let table = [
        ("policy", Some(PUBLIC), None),
        ("acl", Some(&*public), Some(&*private)),
        ("public-access-block", None, Some(BLOCK)),
        ("root-access", Some("[]"), None),
        ("link-policy", None, Some(no_links)),
        ("owner-link-policy", None, Some(no_links)),
        ("sharing", Some("editors"), None),
        ("purge-reserved", None, Some("")),
        ("protection", Some("30"), Some("90")),
        ("legal-hold", None, Some("")),
        ("encryption", None, Some(AES)),
        ("content-search", Some("on"), Some("off")),
    ];
    let tightened = all().filter(|kind| matches!(kind.restore, Restore::Tighten(_)));
    assert_eq!(Vec::from_iter(tightened.map(|kind| kind.key)), table.map(|(key, ..)| key));
    let meaning = |config: &BucketConfig, key: &str| {
        config
            .documents
            .get(key)
            .map(|text| serde_json::from_str::<serde_json::Value>(text).map_err(|_| text.clone()))
    };
    for (key, wide, narrow) in table {
        let [wide, narrow] = [wide, narrow].map(|text| config(text.map(|text| (key, text)).as_slice()));
        let (restored, repeated, listed) = restore(&wide, &narrow);
        assert_eq!((meaning(&restored, key), repeated, listed), (meaning(&narrow, key), 1, 0), "{key}");
        assert_eq!(restore(&narrow, &wide), (narrow.clone(), 0, 1), "{key}");
    }
}

#[test]
fn a_restore_undoes_no_setting_with_an_effect_silently() {
    let has_effect = |kind: &&Kind| !matches!(kind.input, Input::Internal | Input::Elsewhere("S3"));
    for key in all().filter(has_effect).map(|kind| kind.key).chain(["undeclared"]) {
        let (_, repeated, listed) = restore(&config(&[]), &config(&[(key, "x")]));
        assert_eq!(repeated + listed, 1, "{key}");
    }
    let locked = BucketConfig { object_lock: true, ..config(&[]) };
    assert_eq!(restore(&config(&[]), &locked).2, 1);
    let (month, small_limit) = (config(&[("protection", "30")]), config(&[("protection", "90 1")]));
    assert_eq!(restore(&month, &small_limit), (month.clone(), 0, 1));
}

/// What a bucket allows, and the protections that it lacks.
fn openings(config: BucketConfig) -> BTreeSet<String> {
    let (domain, chunker) = (PoolId::FIRST.domain(), ChunkerProfile::V1);
    let bucket = Bucket { id: BucketId(1), name: "box".to_owned(), created_ms: 0, domain, chunker };
    let view = Arc::new(BucketView::new(bucket, config));
    let facts = [
        ("links", !grants::link_policy(&Identities::default(), &view).disabled),
        ("plain writes", view.encryption.is_none()),
        ("no protection", !Period::applies_to(&view.config)),
        ("other origins", view.cors.is_some()),
        ("website", view.website.is_some()),
        ("expiry", !view.lifecycle.is_empty()),
    ];
    let mut open =
        BTreeSet::from_iter(facts.into_iter().filter(|(_, holds)| *holds).map(|(name, _)| name.to_owned()));
    let user = |name: &str| Who::User(Arc::new(Principal::account(name, "111111111111", Vec::new())));
    let object = Extra { owner: "ann".to_owned(), ..Extra::default() };
    for (name, who) in [("anybody", Who::Anonymous), ("bob", user("bob"))] {
        let auth = AuthContext::for_peer(
            who,
            Some(view.clone()),
            Peer { address: ([127, 0, 0, 1], 1).into(), tls: None },
        );
        for (action, grant, key) in [
            (Action::GetObject, Grant::Read, Some("k")),
            (Action::PutObject, Grant::Write, Some("k")),
            (Action::ListBucket, Grant::Read, None),
        ] {
            let is_allowed = auth.is_allowed(
                action,
                grant,
                key,
                (grant == Grant::Read).then_some(&object).filter(|_| key.is_some()),
            );
            open.extend(is_allowed.then(|| format!("{name} {action:?}")));
        }
    }
    open
}

#[test]
fn a_damaged_setting_grants_nothing_and_is_reported() {
    let (acl, minio) = (public_acl(), r#"{"encrypt":true}"#);
    let buckets = [
        config(&[]),
        config(&[
            ("policy", PUBLIC),
            ("public-access-block", BLOCK),
            ("encryption", AES),
            ("protection", "30"),
        ]),
        config(&[("acl", &acl), ("ownership", ENFORCED), ("minio-defaults", minio)]),
        config(&[("link-policy", r#"{"disabled":true}"#)]),
        config(&[("owner-link-policy", r#"{"disabled":true}"#)]),
    ];
    assert!(openings(config(&[("acl", &acl)])).len() > openings(config(&[])).len(), "the probes see an ACL");
    assert!(openings(config(&[("policy", PUBLIC)])).len() > openings(config(&[])).len(), "and a policy");
    for intact in buckets {
        assert_eq!(damaged(&intact).count(), 0);
        for kind in all().filter(|kind| !matches!(kind.restore, Restore::Undo)) {
            let mut config = intact.clone();
            config.documents.insert(kind.key.to_owned(), "<\0".to_owned());
            assert!(
                damaged(&config).eq([format!("{} is damaged, so {}", kind.name, kind.if_damaged)]),
                "{}",
                kind.key
            );
            assert!(
                !kind.if_damaged.is_empty() && openings(config).is_subset(&openings(intact.clone())),
                "{}",
                kind.key
            );
        }
    }
    assert_eq!(damaged(&config(&[("undeclared", "")])).count(), 1);
}

#[test]
fn what_is_shown_can_be_set_again() {
    let limited = config(&[("protection", "7 1000")]);
    for (name, text, stored) in [
        ("protection", "30d", Ok(Some("30 1000"))),
        ("protection", "2 weeks, 1 kB", Ok(Some("14 1000"))),
        ("protection", "30, auto", Ok(Some("30"))),
        ("protection", "off", Ok(Some("0 1000"))),
        ("protection", "", Err(())),
        ("protection", "36h", Err(())),
        ("protection", "3651d", Err(())),
        ("purge_reserved", "TRUE", Ok(Some(""))),
        ("purge_reserved", "false", Ok(None)),
        ("purge_reserved", "perhaps", Err(())),
        ("content_search", "false", Ok(Some("off"))),
        ("content_search", "default", Ok(None)),
        ("display_name", " Cafe\u{301} ", Ok(Some("Caf\u{e9}"))),
        ("conflicts", "first", Err(())),
        (
            "notification",
            "<?xml version=\"1.0\"?>\n<NotificationConfiguration>\n</NotificationConfiguration>",
            Ok(None),
        ),
        ("encryption", "<Tagging/>", Err(())),
    ] {
        let kind = named(name).expect("a kind");
        let parsed = kind.parse(text, &limited);
        assert_eq!(parsed.as_ref().map(Option::as_deref).map_err(drop), stored, "{name} {text}");
        if let Ok(Some(stored)) = parsed {
            assert_eq!(kind.parse(&kind.show(&stored), &config(&[])), Ok(Some(stored)));
        }
    }
}

#[test]
fn the_reference_lists_the_declarations() {
    xtask::check_table("reference/bucket-settings.md", &reference());
}
