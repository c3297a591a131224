//! Access control lists in S3's headers and XML bodies.

use crate::{
    S3Door,
    error::{Detailed, argument},
};
use holdfast_gateway_bucket::acl::{Acl, Grant, Of, Permission, To};
use holdfast_gateway_identity::{Identities, OWNER, shown};
use hyper::HeaderMap;
use s3s::{
    S3Result,
    dto::{
        AccessControlPolicy, Grant as GrantDto, Grantee, Owner, Permission as PermissionDto, TargetGrant,
        Type,
    },
    s3_error,
};

const ALL_USERS: &str = "http://acs.amazonaws.com/groups/global/AllUsers";
const AUTHENTICATED: &str = "http://acs.amazonaws.com/groups/global/AuthenticatedUsers";
const LOG_DELIVERY: &str = "http://acs.amazonaws.com/groups/s3/LogDelivery";

/// Grants that a list may have, as in S3.
const GRANTS_MAX: usize = 100;

const PERMISSIONS: [(Permission, &str, &str); 5] = [
    (Permission::FullControl, PermissionDto::FULL_CONTROL, "x-amz-grant-full-control"),
    (Permission::Read, PermissionDto::READ, "x-amz-grant-read"),
    (Permission::Write, PermissionDto::WRITE, "x-amz-grant-write"),
    (Permission::ReadAcp, PermissionDto::READ_ACP, "x-amz-grant-read-acp"),
    (Permission::WriteAcp, PermissionDto::WRITE_ACP, "x-amz-grant-write-acp"),
];

fn permission_name(wanted: Permission) -> &'static str {
    PERMISSIONS.iter().find(|(permission, ..)| *permission == wanted).map_or("", |(_, name, _)| name)
}

/// # Errors
/// If no canned list has that name.
pub fn canned(name: &str, owner: &str, of: Of<'_>) -> S3Result<Acl> {
    Acl::canned(name, owner, of).ok_or_else(|| {
        argument("x-amz-acl", format_args!("The canned ACL {name} does not exist"))
            .detail("ArgumentValue", name)
    })
}

/// The list that a request's headers ask for, canned or as grants; `None` where they ask for none.
///
/// # Errors
/// Where they name nobody, or contradict each other.
pub fn from_headers(
    headers: &HeaderMap,
    owner: &str,
    of: Of<'_>,
    identities: &Identities,
) -> S3Result<Option<Acl>> {
    let text = |name: &str| -> S3Result<Option<&str>> {
        let value = headers.get(name).map(|value| value.to_str());
        value.transpose().map_err(|_| s3_error!(InvalidArgument, "{name} is malformed"))
    };
    let canned_name = text("x-amz-acl")?;
    let is_said = |header: &str| headers.get(header).is_some_and(|value| !value.is_empty());
    if canned_name.is_some() && PERMISSIONS.iter().any(|(_, _, header)| is_said(header)) {
        return Err(s3_error!(
            InvalidRequest,
            "Specifying both Canned ACLs and Header Grants is not allowed"
        ));
    }
    let mut acl = Acl::default();
    for (permission, _, header) in PERMISSIONS {
        for one in text(header)?.unwrap_or_default().split(',').filter(|one| !one.trim().is_empty()) {
            let to = grantee_in_header(header, one, identities)?;
            acl.grants.push(Grant { to, permission });
        }
    }
    if acl.grants.len() > GRANTS_MAX {
        return Err(s3_error!(InvalidRequest, "An ACL must have at most {GRANTS_MAX} grants"));
    }
    match canned_name {
        Some(name) => canned(name, owner, of).map(Some),
        None => Ok(Some(acl).filter(|acl| !acl.grants.is_empty())),
    }
}

/// # Errors
/// Where it names nobody, or another owner than the one there is.
pub fn from_body(policy: AccessControlPolicy, owner: &str, identities: &Identities) -> S3Result<Acl> {
    let named = policy.owner.and_then(|owner| owner.id).ok_or_else(malformed)?;
    if named != shown(owner) {
        return Err(match identities.is_user(&named) {
            true => s3_error!(AccessDenied, "The Owner in an ACL must be the current owner"),
            false => argument("CanonicalUser/ID", "Invalid id").detail("ArgumentValue", named),
        });
    }
    let grants = policy.grants.unwrap_or_default();
    if grants.len() > GRANTS_MAX {
        return Err(malformed());
    }
    let read = |grant: GrantDto| -> S3Result<Grant> {
        let wanted = grant.permission.ok_or_else(malformed)?;
        let permission = PERMISSIONS.iter().find(|(_, name, _)| *name == wanted.as_str());
        let (permission, ..) = permission.ok_or_else(malformed)?;
        Ok(Grant { to: grantee(grant.grantee.ok_or_else(malformed)?, identities)?, permission: *permission })
    };
    Ok(Acl { grants: grants.into_iter().map(read).collect::<S3Result<_>>()? })
}

/// What an access log's objects are granted beside its owner's rights.
///
/// # Errors
/// Where it names nobody.
pub fn of_log(grants: &[TargetGrant], identities: &Identities) -> S3Result<Acl> {
    let malformed = || s3_error!(MalformedXML, "A grant in TargetGrants is malformed");
    let read = |grant: &TargetGrant| -> S3Result<Grant> {
        let wanted = grant.permission.as_ref().ok_or_else(malformed)?.as_str();
        let permission = PERMISSIONS.iter().find(|(_, name, _)| *name == wanted);
        let (permission, ..) = permission.ok_or_else(malformed)?;
        let to = grantee(grant.grantee.clone().ok_or_else(malformed)?, identities)?;
        Ok(Grant { to, permission: *permission })
    };
    Ok(Acl { grants: grants.iter().map(read).collect::<S3Result<_>>()? })
}

/// As S3 shows it.
pub fn show(acl: &Acl, identities: &Identities) -> Vec<GrantDto> {
    let group = |uri: &str| Grantee {
        display_name: None,
        email_address: None,
        id: None,
        type_: Type::from_static(Type::GROUP),
        uri: Some(uri.to_owned()),
    };
    let to = |to: &To| match to {
        To::User(id) => {
            let owner = owner(id, identities);
            Grantee {
                display_name: owner.display_name,
                email_address: None,
                id: owner.id,
                type_: Type::from_static(Type::CANONICAL_USER),
                uri: None,
            }
        }
        To::Everybody => group(ALL_USERS),
        To::Authenticated => group(AUTHENTICATED),
        To::LogDelivery => group(LOG_DELIVERY),
    };
    let show = |grant: &Grant| GrantDto {
        grantee: Some(to(&grant.to)),
        permission: Some(PermissionDto::from_static(permission_name(grant.permission))),
    };
    // Groups first, as stores of this kind show them; the order means nothing.
    let is_user = |grant: &&Grant| matches!(grant.to, To::User(_));
    let groups = acl.grants.iter().filter(|grant| !is_user(grant));
    groups.chain(acl.grants.iter().filter(is_user)).map(show).collect()
}

fn kept_id(shown: &str) -> String {
    if shown == OWNER { String::new() } else { shown.to_owned() }
}

/// An owner as S3 shows it.
pub fn owner(canonical: &str, identities: &Identities) -> Owner {
    let known = identities.user(canonical);
    let display_name = known.as_ref().map_or(shown(canonical), |known| &known.user.display_name).to_owned();
    Owner { display_name: Some(display_name), id: Some(shown(canonical).to_owned()) }
}

fn unresolvable() -> s3s::S3Error {
    s3_error!(
        UnresolvableGrantByEmailAddress,
        "The e-mail address you provided does not match any account on record"
    )
}

fn by_id(id: &str, identities: &Identities) -> S3Result<To> {
    match identities.is_user(id) {
        true => Ok(To::User(kept_id(id))),
        false => Err(argument("id", "Invalid id").detail("ArgumentValue", id)),
    }
}

fn by_uri(uri: &str) -> S3Result<To> {
    match uri {
        ALL_USERS => Ok(To::Everybody),
        AUTHENTICATED => Ok(To::Authenticated),
        LOG_DELIVERY => Ok(To::LogDelivery),
        _ => Err(argument("uri", "Invalid group uri").detail("ArgumentValue", uri)),
    }
}

fn by_email(email: &str, identities: &Identities) -> S3Result<To> {
    identities.by_email(email).map(|known| To::User(known.user.name.clone())).ok_or_else(unresolvable)
}

fn malformed() -> s3s::S3Error {
    s3_error!(
        MalformedACLError,
        "The XML you provided was not well-formed or did not validate against our published schema"
    )
}

fn grantee(grantee: Grantee, identities: &Identities) -> S3Result<To> {
    match (grantee.type_.as_str(), grantee.id, grantee.uri, grantee.email_address) {
        (Type::CANONICAL_USER, Some(id), ..) => by_id(&id, identities),
        (Type::GROUP, _, Some(uri), _) => by_uri(&uri),
        (Type::AMAZON_CUSTOMER_BY_EMAIL, _, _, Some(email)) => by_email(&email, identities),
        _ => Err(malformed()),
    }
}

/// `id=...`, `uri=...` or `emailAddress=...`, perhaps in quotes.
fn grantee_in_header(header: &str, text: &str, identities: &Identities) -> S3Result<To> {
    let malformed =
        || argument(header, "Argument format not recognized").detail("ArgumentValue", text.trim());
    let (kind, value) = text.trim().split_once('=').ok_or_else(malformed)?;
    let value = value.trim().trim_matches('"');
    match kind.trim() {
        "id" => by_id(value, identities),
        "uri" => by_uri(value),
        "emailAddress" => by_email(value, identities),
        _ => Err(malformed()),
    }
}

impl S3Door {
    /// An owner as S3 shows it.
    pub fn shown_owner(&self, canonical: &str) -> Owner {
        owner(canonical, &self.identities.directory.now())
    }
}
