//! One authorization question, in the form that the policy engine evaluates.

use super::{Action, AuthContext};
use holdfast_gateway_identity::{Global, Who};
use holdfast_gateway_policy::{Caller, Request};
use holdfast_meta_raft_machine::records::Extra;
use std::net::IpAddr;

/// The condition keys that depend on a request's protocol. The defaults describe a plain signed request.
pub trait RequestAttributes: Send + Sync {
    /// The value of `s3:signatureversion`.
    fn signature_version(&self) -> &'static str {
        "AWS4-HMAC-SHA256"
    }

    /// Whether a write creates an object. The upload of a part does not.
    fn creates_object(&self) -> bool {
        true
    }

    /// The encryption method and KMS key of a write, if they are fixed by something other than the request's headers.
    fn encryption(&self) -> Option<&[Option<String>; 2]>;

    /// Visits the values of any other condition key. `key` is in lower case.
    fn values(&self, _key: &str, _visit: &mut dyn FnMut(&str)) {}
}

/// The attributes of a file operation, which has no headers and no query.
#[derive(Default)]
pub(super) struct FileAttributes {
    pub encryption: Option<[Option<String>; 2]>,
}

impl RequestAttributes for FileAttributes {
    fn encryption(&self) -> Option<&[Option<String>; 2]> {
        self.encryption.as_ref()
    }
}

pub(super) struct PolicyRequest<'a> {
    pub auth: &'a AuthContext,
    pub action: Action,
    resource: &'a str,
    object: Option<&'a Extra>,
    /// Statements that name the caller's whole account do not match.
    by_name: bool,
}

impl<'a> PolicyRequest<'a> {
    pub fn new(auth: &'a AuthContext, action: Action, resource: &'a str, object: Option<&'a Extra>) -> Self {
        Self { auth, action, resource, object, by_name: false }
    }

    pub fn with_action(&self, action: Action) -> Self {
        Self { action, ..*self }
    }

    /// The same request, matching only statements that name the caller itself or everyone.
    pub fn by_name(&self) -> Self {
        Self { by_name: true, ..*self }
    }
}

impl Request for PolicyRequest<'_> {
    fn caller(&self) -> Caller<'_> {
        match self.auth.who.caller() {
            // No account has an empty id.
            Caller::User { arn, role, .. } if self.by_name && !arn.ends_with(":root") => {
                Caller::User { account: "", arn, canonical: "", role }
            }
            caller @ (Caller::Anonymous | Caller::User { .. } | Caller::Federated(_)) => caller,
        }
    }

    fn action(&self) -> &str {
        self.action.name()
    }

    fn resource(&self) -> &str {
        self.resource
    }

    fn values(&self, key: &str, visit: &mut dyn FnMut(&str)) {
        let AuthContext { who, bucket, peer, now_ms, attributes, .. } = self.auth;
        if (Global { who, peer: *peer, now_ms: *now_ms }).values(key, visit) {
            return;
        }
        let mut some = |value: Option<&str>| value.into_iter().for_each(&mut *visit);
        match key {
            "aws:resourceaccount" | "s3:resourceaccount" => {
                some(
                    bucket
                        .as_ref()
                        .map(|bucket| bucket.account.as_str())
                        .filter(|account| !account.is_empty()),
                );
            }
            "s3:signatureversion" if !matches!(who, Who::Anonymous) => visit(attributes.signature_version()),
            "s3:x-amz-server-side-encryption" if let Some([method, _]) = attributes.encryption() => {
                some(method.as_deref())
            }
            "s3:x-amz-server-side-encryption-aws-kms-key-id"
                if let Some([_, kms_key]) = attributes.encryption() =>
            {
                some(kms_key.as_deref());
            }
            "s3:objectcreationoperation" if self.action == Action::PutObject => {
                visit(if attributes.creates_object() { "true" } else { "false" });
            }
            "s3:tlsversion" => some(peer.and_then(|peer| peer.tls_version())),
            _ if let Some(wanted) = key.strip_prefix("s3:existingobjecttag/") => {
                let tags = self.object.into_iter().flat_map(|extra| &extra.tags);
                tags.filter(|(name, _)| name.eq_ignore_ascii_case(wanted))
                    .for_each(|(_, value)| visit(value));
            }
            _ => attributes.values(key, visit),
        }
    }

    fn source_ip(&self) -> Option<IpAddr> {
        self.auth.peer.map(|peer| peer.address.ip())
    }
}
