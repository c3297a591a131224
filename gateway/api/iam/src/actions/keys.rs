//! Access keys.

use super::{Call, Outcome, Records, entity, read, write};
use crate::answer::{Refusal, Xml};
use holdfast_gateway_common::clock::rfc3339_s;
use holdfast_gateway_identity::{
    Key,
    change::Pair,
    iam::Kind,
    revocation::{delete_own_key, end_sessions_of_key, issuer_of},
};

/// Access keys of one user, as in AWS.
pub const KEYS_MAX: usize = 2;

/// Whose keys the action is about: their name in keys, and the user's own.
fn whose(call: &Call<'_>, records: &Records) -> Result<(String, String), Refusal> {
    match call.maybe("UserName").or(call.me) {
        Some(name) => {
            let user = entity(records, call, Kind::User, name)?;
            Ok((format!("{}:{}", call.account, user.name), user.name))
        }
        None => match call.holder {
            Some(holder) => Ok((holder.to_owned(), holder.to_owned())),
            None => Err(Refusal::denied("The root key cannot be managed through IAM. Specify UserName.")),
        },
    }
}

fn keys_of(records: &Records, holder: &str) -> Vec<(String, Key)> {
    let keys = records.access_keys_of(holder);
    keys.filter_map(|access| Some((access.clone(), records.access_key(&access)?))).collect()
}

fn status(key: &Key) -> &'static str {
    if key.disabled { "Inactive" } else { "Active" }
}

fn create(call: &Call<'_>, records: &mut Records) -> Outcome {
    let (holder, name) = whose(call, records)?;
    // Keys that came from MinIO do not count, because it has no such limit.
    let is_imported = |access: &str| {
        let record = records.parse::<serde_json::Value>(&format!("key/{access}"));
        record.is_some_and(|record| record["tags"]["migrated-from"] == "minio")
    };
    if records.access_keys_of(&holder).filter(|access| !is_imported(access)).count() >= KEYS_MAX {
        return Err(Refusal::limit(format!("Cannot exceed quota for AccessKeysPerUser: {KEYS_MAX}")));
    }
    let Pair { access, secret } = Pair::random();
    holdfast_meta_raft_server::audit_log::add_detail("access_key", &access);
    let issuer = call.holder.map(|by| if by.contains(':') { format!("iam:{by}") } else { issuer_of(by) });
    let key = Key { user: holder, secret: secret.clone(), created_ms: call.now_ms, disabled: false, issuer };
    write(records, format!("key/{access}"), &key)?;
    let mut answer = Xml::default();
    answer.node("AccessKey", |xml| {
        xml.text("UserName", name)
            .text("AccessKeyId", access)
            .text("Status", status(&key))
            .text("SecretAccessKey", secret)
            .text("CreateDate", rfc3339_s(key.created_ms));
    });
    Ok(answer)
}

fn change(call: &Call<'_>, records: &mut Records) -> Outcome {
    let (holder, _) = whose(call, records)?;
    let access = call.need("AccessKeyId")?;
    let path = format!("key/{access}");
    let found = read::<Key>(records, &path)?.filter(|key| key.user == holder);
    let mut key =
        found.ok_or_else(|| Refusal::missing(format!("The Access Key with id {access} cannot be found.")))?;
    if call.action == "DeleteAccessKey" {
        delete_own_key(records, access);
        return Ok(Xml::default());
    }
    key.disabled = match call.need("Status")? {
        "Active" => false,
        "Inactive" => true,
        _ => return Err(Refusal::invalid("Status must be Active or Inactive")),
    };
    if key.disabled {
        end_sessions_of_key(records, access, call.now_ms);
    }
    write(records, path, &key)?;
    Ok(Xml::default())
}

/// What is done to keys.
pub const ACTIONS: [&str; 4] = ["CreateAccessKey", "UpdateAccessKey", "DeleteAccessKey", "ListAccessKeys"];

pub fn run(call: &Call<'_>, records: &mut Records) -> Option<Outcome> {
    Some(match call.action {
        "CreateAccessKey" => create(call, records),
        "UpdateAccessKey" | "DeleteAccessKey" => change(call, records),
        "ListAccessKeys" => whose(call, records).and_then(|(holder, name)| {
            let keys = keys_of(records, &holder).into_iter().map(|key| (key.0.to_string(), key));
            call.page((Xml::default(), "AccessKeyMetadata"), keys, |xml, (access, key)| {
                xml.text("UserName", &name)
                    .text("AccessKeyId", access)
                    .text("Status", status(&key))
                    .text("CreateDate", rfc3339_s(key.created_ms));
            })
        }),
        _ => return None,
    })
}
