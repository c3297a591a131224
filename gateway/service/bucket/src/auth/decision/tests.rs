//! Laws that hold for every decision, whoever asks and whatever is set.

use crate::{
    Action, AuthContext, BucketView,
    acl::{ACL, Acl, Of},
    auth::Grant,
};
use holdfast_core::{
    chunker::ChunkerProfile,
    ids::{BucketId, PoolId},
};
use holdfast_gateway_common::Peer;
use holdfast_gateway_identity::{Principal, PrincipalKind, Who, read_policy};
use holdfast_meta_raft_machine::records::{Bucket, BucketConfig, Extra};
use proptest::{collection::vec, prelude::*, sample::select};
use std::{collections::BTreeMap, sync::Arc};

/// The account that the bucket belongs to, and another.
const OURS: (&str, &str) = ("anna", "111111111111");
const OTHER: (&str, &str) = ("bert", "222222222222");

const ACTIONS: [(Action, Grant, Option<&str>); 5] = [
    (Action::GetObject, Grant::Read, Some("k")),
    (Action::PutObject, Grant::Write, Some("k")),
    (Action::ListBucket, Grant::Read, None),
    (Action::DeleteObjectVersion, Grant::None, Some("k")),
    (Action::GetObjectAcl, Grant::ReadAcp, Some("k")),
];

/// What a policy says of everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Says {
    Nothing,
    Allow,
    Deny,
    /// What nobody can read.
    Garbled,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Caller {
    Nobody,
    System,
    Of(PrincipalKind, (&'static str, &'static str)),
}

#[derive(Debug, Clone)]
struct Case {
    caller: Caller,
    own: Vec<Says>,
    limits: Vec<Says>,
    /// The bucket's, and to whom it says that.
    policy: Option<(Says, &'static str)>,
    lists: [&'static str; 2],
    writer: &'static str,
    ownership: &'static str,
    /// Of a block of public access.
    blocks: [bool; 4],
    action: usize,
}

fn policy(says: Says, rest: &str) -> String {
    let effect = if says == Says::Deny { "Deny" } else { "Allow" };
    let action = if says == Says::Nothing { "s3:PutBucketCORS" } else { "s3:*" };
    match says {
        Says::Garbled => "{".to_owned(),
        Says::Nothing | Says::Allow | Says::Deny => format!(
            r#"{{"Version":"2012-10-17","Statement":[{{"Effect":"{effect}","Action":"{action}",{rest}}}]}}"#
        ),
    }
}

impl Case {
    fn who(&self) -> Who {
        let (kind, (name, account)) = match self.caller {
            Caller::Nobody => return Who::Anonymous,
            Caller::System => return Who::Owner,
            Caller::Of(kind, of) => (kind, of),
        };
        let read = |says: &Says| read_policy(&policy(*says, r#""Resource":"*""#));
        let account = Principal::account(name, account, self.own.iter().map(read).collect());
        let role = format!("arn:aws:iam::{}:role/r", account.account);
        let arn = match kind {
            PrincipalKind::Account => account.arn.clone(),
            PrincipalKind::User => format!("arn:aws:iam::{}:user/u", account.account),
            PrincipalKind::AssumedRole => format!("arn:aws:sts::{}:assumed-role/r/s", account.account),
        };
        Who::User(Arc::new(Principal {
            groups: Default::default(),
            kind,
            arn,
            role: (kind == PrincipalKind::AssumedRole).then_some(role),
            limits: self.limits.iter().map(|says| vec![read(says)]).collect(),
            ..account
        }))
    }

    fn bucket(&self) -> BucketView {
        let text = |acl: Acl| acl.to_text().expect("it can be written");
        let list = Acl::canned(self.lists[0], OURS.0, Of::Bucket).expect("there is such a list");
        let [acls, ignore, policies, restrict] = self.blocks;
        let documents = [
            (ACL, text(list)),
            (
                "ownership",
                format!(
                    "<OwnershipControls><Rule><ObjectOwnership>{}</ObjectOwnership></Rule></OwnershipControls>",
                    self.ownership
                ),
            ),
            (
                "public-access-block",
                format!(
                    "<PublicAccessBlockConfiguration><BlockPublicAcls>{acls}</BlockPublicAcls>\
                     <IgnorePublicAcls>{ignore}</IgnorePublicAcls><BlockPublicPolicy>{policies}</BlockPublicPolicy>\
                     <RestrictPublicBuckets>{restrict}</RestrictPublicBuckets></PublicAccessBlockConfiguration>"
                ),
            ),
        ];
        let mut documents: BTreeMap<_, _> =
            documents.into_iter().map(|(name, text)| (name.to_owned(), text)).collect();
        if let Some((says, to)) = self.policy {
            let rest = format!(r#""Principal":{to},"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]"#);
            documents.insert("policy".to_owned(), policy(says, &rest));
        }
        let bucket = Bucket {
            id: BucketId(1),
            name: "box".to_owned(),
            created_ms: 0,
            domain: PoolId::FIRST.domain(),
            chunker: ChunkerProfile::V1,
        };
        BucketView::new(
            bucket,
            BucketConfig { owner: OURS.0.to_owned(), documents, ..BucketConfig::default() },
        )
    }

    /// Whether it is allowed.
    fn decide(&self) -> bool {
        let peer = Peer { address: ([127, 0, 0, 1], 1).into(), tls: None };
        let list =
            Acl::canned(self.lists[1], self.writer, Of::ObjectIn(OURS.0)).expect("there is such a list");
        let documents = [(ACL.to_owned(), list.to_text().expect("it can be written"))].into();
        let object = Extra { owner: self.writer.to_owned(), documents, ..Extra::default() };
        let (action, grant, key) = ACTIONS[self.action];
        let object = [Action::GetObject, Action::GetObjectAcl].contains(&action).then_some(&object);
        AuthContext::for_peer(self.who(), Some(Arc::new(self.bucket())), peer)
            .is_allowed(action, grant, key, object)
    }

    fn is_user(&self) -> bool {
        matches!(self.caller, Caller::Of(..))
    }
}

fn says() -> impl Strategy<Value = Says> {
    // Mostly what allows: a single denial decides everything.
    select(vec![
        Says::Allow,
        Says::Allow,
        Says::Allow,
        Says::Nothing,
        Says::Nothing,
        Says::Deny,
        Says::Garbled,
    ])
}

fn cases() -> impl Strategy<Value = Case> {
    let kinds = [PrincipalKind::Account, PrincipalKind::User, PrincipalKind::AssumedRole];
    let callers = kinds.iter().flat_map(|kind| [OURS, OTHER].map(|of| Caller::Of(*kind, of)));
    let callers: Vec<Caller> = callers.chain([Caller::Nobody, Caller::System]).collect();
    let principals = [
        r#""*""#,
        r#"{"AWS":"111111111111"}"#,
        r#"{"AWS":"222222222222"}"#,
        r#"{"AWS":"arn:aws:iam::111111111111:user/u"}"#,
        r#"{"AWS":"arn:aws:iam::222222222222:role/r"}"#,
    ];
    let lists = || select(vec!["private", "public-read", "public-read-write", "authenticated-read"]);
    let ownership = vec!["ObjectWriter", "BucketOwnerPreferred", "BucketOwnerEnforced"];
    (
        (select(callers), vec(says(), 0..3), vec(says(), 0..3)),
        prop::option::of((says(), select(principals.to_vec()))),
        (lists(), lists(), select(vec![OURS.0, OTHER.0]), select(ownership)),
        (any::<[bool; 4]>(), 0..ACTIONS.len()),
    )
        .prop_map(|((caller, own, limits), policy, (of_bucket, of_object, writer, ownership), rest)| {
            Case {
                caller,
                own,
                limits,
                policy,
                lists: [of_bucket, of_object],
                writer,
                ownership,
                blocks: rest.0,
                action: rest.1,
            }
        })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4000))]

    #[test]
    fn a_denial_is_final(case in cases()) {
        let denies = |says: &Says| matches!(says, Says::Deny | Says::Garbled);
        let by_identity = case.own.iter().any(denies) || case.limits.iter().any(|says| *says != Says::Allow);
        let by_bucket = match &case.policy {
            Some((Says::Garbled, _)) => true,
            Some((Says::Deny, to)) => *to == r#""*""#,
            Some((Says::Allow | Says::Nothing, _)) | None => false,
        };
        prop_assert!(!(case.decide() && (by_bucket || case.is_user() && by_identity)));
    }

    #[test]
    fn what_nothing_allows_is_denied(mut case in cases()) {
        case.policy = case.policy.filter(|(says, _)| *says != Says::Allow);
        case.lists = ["private"; 2];
        case.writer = OURS.0;
        let owns = matches!(case.caller, Caller::System | Caller::Of(PrincipalKind::Account, OURS));
        let is_allowed = matches!(case.caller, Caller::Of(_, OURS)) && case.own.contains(&Says::Allow);
        prop_assert!(!case.decide() || owns || is_allowed);
    }

    #[test]
    fn who_is_of_another_account_needs_leave_on_both_sides(mut case in cases()) {
        case.caller = match case.caller {
            Caller::Of(PrincipalKind::Account, _) | Caller::Nobody | Caller::System => {
                Caller::Of(PrincipalKind::User, OTHER)
            }
            Caller::Of(kind, _) => Caller::Of(kind, OTHER),
        };
        // Its own account's object it may read as everybody may.
        case.writer = OURS.0;
        let itself = case.own.contains(&Says::Allow);
        prop_assert!(!case.decide() || itself);
    }

    #[test]
    fn limits_denials_and_blocks_give_nothing(case in cases(), more in says(), at in 0..4_usize) {
        let before = case.decide();
        let mut limited = case.clone();
        limited.limits.push(more);
        let mut blocked = case.clone();
        blocked.blocks[at] = true;
        let mut denied = case.clone();
        denied.own.push(if more == Says::Allow { Says::Deny } else { more });
        let mut enforced = case.clone();
        // What is the bucket owner's by that, its owner may read, and give away by policy.
        if !matches!(case.caller, Caller::Of(_, OURS)) && case.writer == OURS.0 {
            enforced.ownership = "BucketOwnerEnforced";
        }
        for narrower in [limited, blocked, denied, enforced] {
            prop_assert!(before || !narrower.decide(), "{narrower:?}");
        }
    }

    #[test]
    fn what_is_allowed_beside_takes_nothing_away(case in cases()) {
        let mut allowed = case.clone();
        allowed.own.push(Says::Allow);
        let mut shared = case.clone();
        shared.policy = case.policy.or(Some((Says::Allow, r#""*""#)));
        for wider in [allowed, shared] {
            prop_assert!(!case.decide() || wider.decide(), "{wider:?}");
        }
    }
}
