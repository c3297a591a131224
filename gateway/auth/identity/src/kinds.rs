//! The declaration of each kind of identity record: its name, its codec and its rule for restores.
//!
//! A damaged record never grants access. Its readers treat a grant as absent, and a restriction as the strictest one.

#[cfg(test)]
mod tests;

use crate::{
    Key, Record, Records, SYNC_RECORD, User, administrators,
    devices::{Code, Device},
    discovery::{self, Discovery},
    download_keys::{self, DownloadKey},
    groups,
    guests::GuestPolicy,
    iam::{self, Entity, Managed, Provider},
    invitations::Invitation,
    kms::{self, KmsKey, Wrapper},
    link_policy::{self, LinkPolicy},
    logins::Login,
    rate_limits::RateLimit,
    revocation::{compromise::CLUSTER_SECRETS, later::Change},
    root_key::{self, RootKey},
    sign_on::{
        self, SignOn,
        scim::{ScimGroup, ScimUser},
        scim_tokens,
        status::{self, Status},
    },
    targets::{Remote, Webhook},
    teams::TeamRole,
    totp::Totp,
};
use Restore::{List, Rule, Undo};
use holdfast_gateway_policy::Policy;
use serde::de::DeserializeOwned;

pub(crate) struct Kind {
    /// The record's name, which is a stored format. With a final slash, it is the prefix of several. `*` is an account.
    name: &'static str,
    is_readable: fn(&str) -> bool,
    pub restore: Restore,
}

/// What a restore to an earlier time does with a later change of a record.
pub(crate) enum Restore {
    /// Undoes it silently, because it grants nothing or follows from another record.
    Undo,
    /// Undoes it, and lists it for the operator under this noun.
    List(&'static str),
    Rule(fn(&mut Change<'_>)),
}

static KINDS: &[Kind] = &[
    // People and their credentials
    Kind { name: User::PREFIX, is_readable: is_json::<User>, restore: Rule(|change| change.user()) },
    Kind { name: "gone/", is_readable: any, restore: Undo },
    Kind { name: "key/", is_readable: is_json::<Key>, restore: Rule(|change| change.access_key()) },
    Kind { name: "revoked/", is_readable: any, restore: Rule(|change| change.keep_later()) },
    Kind { name: "cutoff/", is_readable: is_json::<u64>, restore: Rule(|change| change.cut_off()) },
    Kind { name: "device/", is_readable: is_json::<Device>, restore: Rule(|change| change.device()) },
    Kind { name: "login/", is_readable: is_json::<Login>, restore: Rule(|change| change.login()) },
    Kind { name: "totp/", is_readable: is_json::<Totp>, restore: Rule(|change| change.one_time_codes()) },
    Kind { name: "code/", is_readable: is_json::<Code>, restore: Rule(|change| change.single_use()) },
    Kind {
        name: "invitation/",
        is_readable: is_json::<Invitation>,
        restore: Rule(|change| change.single_use()),
    },
    Kind {
        name: administrators::SETUP_TOKENS,
        is_readable: is_json::<Vec<String>>,
        restore: Rule(|change| change.single_use()),
    },
    Kind {
        name: download_keys::PREFIX,
        is_readable: is_json::<DownloadKey>,
        restore: Rule(|change| change.repeat_removal()),
    },
    Kind {
        name: root_key::RECORD,
        is_readable: is_json::<Vec<RootKey>>,
        restore: Rule(|change| change.root_keys()),
    },
    // Roles and policies
    Kind {
        name: "administrator/",
        is_readable: |text| ["", "read-only"].contains(&text),
        restore: Rule(|change| change.administrator()),
    },
    Kind { name: "group/", is_readable: any, restore: List("group") },
    Kind {
        name: "member/",
        is_readable: |text| ["", groups::MAPPED].contains(&text),
        restore: Rule(|change| change.membership()),
    },
    Kind {
        name: TeamRole::PREFIX,
        is_readable: is_json::<TeamRole>,
        restore: Rule(|change| change.team_role()),
    },
    Kind {
        name: "policy/",
        is_readable: |text| Policy::of_identity(text).is_ok(),
        restore: Rule(|change| change.policy()),
    },
    Kind { name: "iam/*/user/", is_readable: is_json::<Entity>, restore: Rule(|change| change.iam()) },
    Kind { name: "iam/*/group/", is_readable: is_json::<Entity>, restore: Rule(|change| change.iam()) },
    Kind { name: "iam/*/role/", is_readable: is_json::<Entity>, restore: Rule(|change| change.iam()) },
    Kind { name: "iam/*/policy/", is_readable: is_json::<Managed>, restore: Rule(|change| change.iam()) },
    Kind {
        name: "iam/*/oidc-provider/",
        is_readable: is_json::<Provider>,
        restore: Rule(|change| change.iam()),
    },
    // Settings of the cluster
    Kind {
        name: link_policy::RECORD,
        is_readable: is_json::<LinkPolicy>,
        restore: Rule(|change| change.link_rules()),
    },
    Kind {
        name: GuestPolicy::PREFIX,
        is_readable: is_json::<GuestPolicy>,
        restore: Rule(|change| change.guest_policy()),
    },
    Kind {
        name: discovery::RECORD,
        is_readable: is_json::<Discovery>,
        restore: Rule(|change| change.discovery()),
    },
    Kind { name: "limit/", is_readable: is_json::<RateLimit>, restore: List("rate limit") },
    Kind { name: "remote/", is_readable: is_json::<Remote>, restore: List("remote") },
    Kind { name: "webhook/", is_readable: is_json::<Webhook>, restore: List("webhook") },
    Kind { name: "mail", is_readable: is_object, restore: List("the mail server") },
    Kind { name: "kms/", is_readable: is_json::<KmsKey>, restore: Rule(|change| change.encryption_key()) },
    Kind { name: kms::WRAPPER_RECORD, is_readable: is_json::<Wrapper>, restore: List("the key service") },
    // Sign-on providers
    Kind { name: sign_on::RECORD, is_readable: is_json::<SignOn>, restore: List("the sign-on settings") },
    Kind {
        name: Status::PREFIX,
        is_readable: is_json::<Status>,
        restore: Rule(|change| change.provider_status()),
    },
    Kind {
        name: scim_tokens::PREFIX,
        is_readable: is_json::<scim_tokens::Stored>,
        restore: Rule(|change| change.scim_token()),
    },
    Kind {
        name: ScimUser::PREFIX,
        is_readable: is_json::<ScimUser>,
        restore: Rule(|change| change.scim_user()),
    },
    Kind { name: ScimGroup::PREFIX, is_readable: is_json::<ScimGroup>, restore: Undo },
    Kind { name: "scim/member/", is_readable: any, restore: Rule(|change| change.repeat_removal()) },
    Kind { name: "scim/in/", is_readable: any, restore: Rule(|change| change.repeat_removal()) },
    // Indexes and bookkeeping
    Kind { name: "scim/name/", is_readable: any, restore: Undo },
    Kind { name: "scim/external/", is_readable: any, restore: Undo },
    Kind { name: "scim/of/", is_readable: any, restore: Undo },
    Kind { name: "scim/deleted/", is_readable: any, restore: Undo },
    Kind { name: "signon/login/", is_readable: any, restore: Undo },
    Kind { name: crate::address::CLAIMS, is_readable: is_object, restore: Undo },
    Kind { name: "external/", is_readable: any, restore: Undo },
    Kind { name: "root-access/", is_readable: any, restore: Undo },
    Kind { name: CLUSTER_SECRETS, is_readable: any, restore: Undo },
    Kind { name: status::LAPSE_START, is_readable: is_json::<u64>, restore: Undo },
    Kind { name: "signon/pending", is_readable: is_object, restore: Undo },
    Kind { name: "delivery-report", is_readable: is_object, restore: Undo },
    Kind { name: "delivery-report/", is_readable: is_object, restore: Undo },
    Kind { name: SYNC_RECORD, is_readable: is_object, restore: Undo },
];

pub fn is_json<T: DeserializeOwned>(text: &str) -> bool {
    serde_json::from_str::<T>(text).is_ok()
}

/// For a type that this crate cannot name.
fn is_object(text: &str) -> bool {
    is_json::<serde_json::Map<_, _>>(text)
}

fn any(_: &str) -> bool {
    true
}

/// The kind of a record, and the rest of its name.
pub(crate) fn of_record(name: &str) -> Option<(&'static Kind, &str)> {
    KINDS.iter().find_map(|kind| {
        let rest = match kind.name.split_once('*') {
            Some((start, end)) => {
                name.strip_prefix(start)?.trim_start_matches(|c| c != '/').strip_prefix(end)?
            }
            None => name.strip_prefix(kind.name)?,
        };
        (rest.is_empty() || kind.name.ends_with('/')).then_some((kind, rest))
    })
}

#[derive(Debug, Default, serde::Serialize, serde::Deserialize, utoipa::ToSchema)]
pub struct SettingFaults {
    /// The settings and credentials that cannot be read, and what follows from that.
    pub damaged: Vec<String>,
    /// The stored policies that would be refused today, and why.
    pub malformed_policies: Vec<String>,
}

/// The policies in a readable record, with their names for operators.
fn policies_in(name: &str, text: &str) -> Vec<(String, String)> {
    let inline = |holder: String, policies: Option<std::collections::BTreeMap<String, String>>| {
        let named = |(policy, text)| (format!("inline policy {policy} of {holder}"), text);
        policies.into_iter().flatten().map(named).collect()
    };
    match (name.split_once('/'), iam::parts(name)) {
        (Some(("policy", policy)), _) => vec![(format!("policy {policy}"), text.to_owned())],
        (Some(("user", user)), _) => {
            inline(format!("user {user}"), serde_json::from_str(text).ok().map(|user: User| user.policies))
        }
        (_, Some((account, "policy", policy))) => {
            Vec::from_iter(serde_json::from_str(text).ok().map(|managed: Managed| {
                (format!("IAM policy {policy} of account {account}"), managed.document().to_owned())
            }))
        }
        (_, Some((account, kind, entity))) => inline(
            format!("IAM {kind} {entity} of account {account}"),
            serde_json::from_str(text).ok().map(|entity: Entity| entity.policies),
        ),
        _ => Vec::new(),
    }
}

/// Reads every record, so call it where blocking is allowed.
pub fn check(records: &Records) -> SettingFaults {
    let mut faults = SettingFaults::default();
    for (name, text) in records.below("") {
        match of_record(&name) {
            None => faults
                .damaged
                .push(format!("the record {name:?} is unknown to this release, so it is ignored")),
            Some((kind, _)) if !(kind.is_readable)(&text) => {
                faults.damaged.push(format!("the record {name:?} is damaged, so it grants nothing"));
            }
            Some(_) => {
                let fault = |(what, text): (String, String)| {
                    Some(format!("{what}: {}", Policy::new_of_identity(&text).err()?))
                };
                faults.malformed_policies.extend(policies_in(&name, &text).into_iter().filter_map(fault));
            }
        }
    }
    faults
}
