//! The access that the root account keeps to a bucket which belongs to a user or a team.
//!
//! The root account's IAM users and roles are then authorized as if their account still owned the bucket. The bucket's
//! [`DOCUMENT`] says so. It also lists, as JSON, the webhook addresses and replication destinations that the bucket had
//! when it left the root account, because a new owner may not use those otherwise.

use crate::{BucketView, notification, replication::Destination};
use holdfast_gateway_identity::Who;
use holdfast_meta_raft_machine::records::BucketConfig;

pub const DOCUMENT: &str = "root-access";

/// The prefix of the identity records that name these buckets for `ListBuckets`. A record grants nothing, and may be stale.
pub const INDEX: &str = "root-access/";

pub fn is_kept(config: &BucketConfig) -> bool {
    config.documents.contains_key(DOCUMENT)
}

/// The document for a bucket that is handed over. Only targets that were set while the root account owned it are listed.
pub fn document(view: &BucketView) -> String {
    if !view.config.owner.is_empty() {
        return view.config.documents.get(DOCUMENT).cloned().unwrap_or_else(|| "[]".to_owned());
    }
    let webhooks = notification::subscriptions(&view.config).into_iter().map(|webhook| webhook.target);
    let destinations = view.replication.iter().map(|rule| rule.to.to_string());
    webhooks
        .filter(|target| target.contains("://"))
        .chain(destinations)
        .collect::<serde_json::Value>()
        .to_string()
}

/// Whether the bucket may still send to `target`, a webhook address, as a bucket of the root account.
pub fn keeps_target(config: &BucketConfig, target: &str) -> bool {
    let targets =
        config.documents.get(DOCUMENT).and_then(|text| serde_json::from_str::<Vec<String>>(text).ok());
    targets.is_some_and(|targets| targets.iter().any(|kept| kept == target))
}

/// [`keeps_target`] for a replication destination.
pub fn keeps_destination(config: &BucketConfig, to: &Destination) -> bool {
    keeps_target(config, &to.to_string())
}

impl BucketView {
    /// Whether the caller is in the root account, and that account has kept its access.
    pub fn keeps_access_of(&self, who: &Who) -> bool {
        who.canonical() == Some("") && is_kept(&self.config)
    }

    /// Whether the caller is authorized as a member of the owner's account.
    pub fn is_own_account(&self, who: &Who) -> bool {
        who.canonical() == Some(&self.config.owner) || self.keeps_access_of(who)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Action, AuthContext, auth::Grant};
    use holdfast_core::{
        chunker::ChunkerProfile,
        ids::{BucketId, PoolId},
    };
    use holdfast_gateway_common::Peer;
    use holdfast_gateway_identity::{OWNER_ACCOUNT, Principal, PrincipalKind, read_policy};
    use holdfast_meta_raft_machine::records::{Bucket, Extra};
    use std::sync::Arc;

    fn view(owner: &str, documents: &[(&str, &str)]) -> BucketView {
        let bucket = Bucket {
            id: BucketId(1),
            name: "box".to_owned(),
            created_ms: 0,
            domain: PoolId::FIRST.domain(),
            chunker: ChunkerProfile::V1,
        };
        let documents =
            documents.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
        BucketView::new(
            bucket,
            BucketConfig { owner: owner.to_owned(), documents, ..BucketConfig::default() },
        )
    }

    #[test]
    fn only_the_root_accounts_users_keep_access_and_only_by_their_own_policies() {
        let read = r#"{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}}"#;
        let kept = [(DOCUMENT, "[]")];
        for (account, documents, action, expected) in [
            (("", OWNER_ACCOUNT), &kept[..], Action::GetObject, true),
            (("", OWNER_ACCOUNT), &kept[..], Action::PutObject, false),
            (("", OWNER_ACCOUNT), &[][..], Action::GetObject, false),
            (("bert", "222222222222"), &kept[..], Action::GetObject, false),
        ] {
            let mut user = Principal::account(account.0, account.1, vec![read_policy(read)]);
            user.kind = PrincipalKind::User;
            let peer = Peer { address: ([127, 0, 0, 1], 1).into(), tls: None };
            let bucket = Some(Arc::new(view("anna", documents)));
            let auth = AuthContext::for_peer(Who::User(Arc::new(user)), bucket, peer);
            let object = Extra { owner: "anna".to_owned(), ..Extra::default() };
            let allowed = auth.is_allowed(action, Grant::None, Some("k"), Some(&object));
            assert_eq!(allowed, expected, "{account:?} {documents:?} {action:?}");
        }
    }

    #[test]
    fn implied_rights_end_at_other_accounts_and_at_a_denial_by_the_bucket() {
        let denial = r#"{"Statement":{"Effect":"Deny","Principal":"*","Action":"s3:PutObjectTagging","Resource":"arn:aws:s3:::box/*"}}"#;
        for (owner, documents, expected) in [
            ("", &[][..], true),
            ("anna", &[(DOCUMENT, "[]")][..], true),
            ("anna", &[][..], false),
            ("anna", &[(DOCUMENT, "[]"), ("policy", denial)][..], false),
        ] {
            let mut user = Principal::account("", OWNER_ACCOUNT, Vec::new());
            user.minio_name = Some("app".to_owned());
            let peer = Peer { address: ([127, 0, 0, 1], 1).into(), tls: None };
            let bucket = Some(Arc::new(view(owner, documents)));
            let auth = AuthContext::for_peer(Who::User(Arc::new(user)), bucket, peer);
            assert_eq!(
                auth.has_implied_right(Action::PutObjectTagging, "k", None),
                expected,
                "{owner} {documents:?}"
            );
        }
    }

    #[test]
    fn only_the_webhook_addresses_of_the_root_account_are_kept() {
        let webhooks = [(
            "notification",
            "<NotificationConfiguration><QueueConfiguration><Id>a</Id><Queue>https://example.org/hook</Queue>\
             <Event>s3:ObjectCreated:*</Event></QueueConfiguration></NotificationConfiguration>",
        )];
        for (owner, expected) in [("", true), ("anna", false)] {
            let text = document(&view(owner, &webhooks));
            let after = view("bert", &[(DOCUMENT, text.as_str())]);
            assert_eq!(keeps_target(&after.config, "https://example.org/hook"), expected, "{text}");
            assert!(!keeps_target(&after.config, "https://example.org/other"));
        }
    }
}
