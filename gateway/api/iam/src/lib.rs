//! The query interfaces of IAM and STS, on the same address as S3: forms that are posted to `/`.

mod actions;
mod answer;
mod audit;
mod rest;
mod signature;
mod sts;

pub use answer::Refusal;
pub use rest::Verified;

use actions::{Call, Params, Records};
use answer::Xml;
use bytes::Bytes;
use futures::FutureExt;
use holdfast_boxed::boxed;
use holdfast_core::seats::{Seat, Seats, address_of};
use holdfast_gateway_common::{Peer, SMALL_BODY, clock::unix_ms};
use holdfast_gateway_identity::{
    AuthenticationError, Authenticator, Global, PrincipalKind, Who,
    change::{IdentityError, change},
    session::source_of,
};
use holdfast_gateway_policy::{Caller, Effect, Request};
use holdfast_gateway_signon::tokens as oidc;
use holdfast_meta_raft_machine::{ask::IsRotatingKeys, cluster_version::KEY_ROTATION};
use holdfast_meta_raft_server::{Meta, audit_log::Action};
use hyper::{HeaderMap, Response, StatusCode, header};
use signature::Signed;
use std::{net::IpAddr, sync::Arc};

/// The largest form, in bytes.
pub const FORM_BYTES_MAX: usize = 256 << 10;

/// Forms above [`SMALL_BODY`] that one address can have in progress. They stay in memory while they wait for their change.
const LARGE_FORMS_PER_ADDRESS: usize = 16;

const IAM: &str = "https://iam.amazonaws.com/doc/2010-05-08/";
const STS: &str = "https://sts.amazonaws.com/doc/2011-06-15/";

/// The interfaces of one gateway.
#[derive(Clone)]
pub struct Iam {
    meta: Meta,
    identities: Authenticator,
    providers: Arc<oidc::Providers>,
    large_forms: Seats<IpAddr>,
}

/// A question to policies about an action of IAM.
struct Asked<'a> {
    global: Global<'a>,
    action: &'a str,
    resource: &'a str,
    /// The managed policy that the action is about, and the boundary that it sets or that is set.
    policy: Option<&'a str>,
    boundary: Option<String>,
}

impl Request for Asked<'_> {
    fn caller(&self) -> Caller<'_> {
        self.global.who.caller()
    }

    fn action(&self) -> &str {
        self.action
    }

    fn resource(&self) -> &str {
        self.resource
    }

    fn values(&self, key: &str, visit: &mut dyn FnMut(&str)) {
        match key {
            "iam:policyarn" => self.policy.into_iter().for_each(visit),
            "iam:permissionsboundary" => self.boundary.iter().for_each(|arn| visit(arn)),
            _ => {
                self.global.values(key, visit);
            }
        }
    }

    fn source_ip(&self) -> Option<IpAddr> {
        self.global.peer.map(|peer| peer.address.ip())
    }
}

/// A form's fields.
fn params(body: &[u8]) -> Result<Params, Refusal> {
    let malformed = || {
        Refusal::new(
            StatusCode::BAD_REQUEST,
            "MalformedQueryString",
            "The request body must be UTF-8 form data without repeated parameters",
        )
    };
    let text = std::str::from_utf8(body).map_err(|_| malformed())?;
    let mut params = Params::new();
    for (name, value) in form_urlencoded::parse(text.as_bytes()) {
        if params.insert(name.into_owned(), value.into_owned()).is_some() {
            return Err(malformed());
        }
    }
    Ok(params)
}

/// Counts a large form until the result is dropped. One too many is refused, because it would keep its memory in a queue.
fn admit(large_forms: &Seats<IpAddr>, from: IpAddr, bytes: usize) -> Result<Option<Seat<IpAddr>>, Refusal> {
    if bytes <= SMALL_BODY {
        return Ok(None);
    }
    let message = "Too many large requests from this address are in progress. Send fewer at once.";
    large_forms
        .take(from)
        .map(Some)
        .ok_or_else(|| Refusal::new(StatusCode::BAD_REQUEST, "Throttling", message))
}

fn unknown_token() -> Refusal {
    Refusal::new(
        StatusCode::FORBIDDEN,
        "InvalidClientTokenId",
        "The security token included in the request is invalid.",
    )
}

/// What a request is answered: its status and its text.
struct Answered(StatusCode, String);

/// With a stream of changes, a stolen key could keep a key rotation from ever committing its own.
async fn refuse_during_rotation(meta: &Meta) -> Result<(), IdentityError> {
    if meta.has_version(KEY_ROTATION).await? && meta.ask(IsRotatingKeys {}).await? {
        return Err(IdentityError::Busy("the cluster's keys are being replaced: try again afterwards"));
    }
    Ok(())
}

impl Iam {
    pub fn new(meta: Meta, identities: Authenticator) -> Self {
        Self { meta, identities, providers: Arc::default(), large_forms: Seats::new(LARGE_FORMS_PER_ADDRESS) }
    }

    /// Answers a form.
    #[boxed]
    pub async fn answer(
        &self,
        headers: &HeaderMap,
        path: &str,
        body: Bytes,
        peer: Peer,
        request_id: &str,
    ) -> Response<s3s::Body> {
        let signed = Signed::read(headers);
        let of_sts =
            matches!(&signed, Ok(signed) if signed.as_ref().is_none_or(|signed| signed.service == "sts"));
        let namespace = if of_sts { STS } else { IAM };
        let Answered(status, text) = match self.carry_out(signed, headers, path, &body, peer).await {
            Ok((action, xml)) => Answered(StatusCode::OK, xml.finish(namespace, &action, request_id)),
            Err(refusal) => Answered(refusal.status, refusal.finish(namespace, request_id)),
        };
        let mut response = Response::new(s3s::Body::from(text));
        *response.status_mut() = status;
        response.headers_mut().insert(header::CONTENT_TYPE, header::HeaderValue::from_static("text/xml"));
        response
    }

    async fn carry_out(
        &self,
        signed: Result<Option<Signed<'_>>, Refusal>,
        headers: &HeaderMap,
        path: &str,
        body: &[u8],
        peer: Peer,
    ) -> Result<(String, Xml), Refusal> {
        let _seat = admit(&self.large_forms, address_of(peer.address), body.len())?;
        let params = params(body)?;
        let action = params.get("Action").cloned().unwrap_or_default();
        if !action.bytes().all(|byte| byte.is_ascii_alphanumeric()) || action.is_empty() {
            return Err(Refusal::new(
                StatusCode::BAD_REQUEST,
                "MissingAction",
                "The request must contain a valid Action parameter",
            ));
        }
        let now_ms = unix_ms();
        let signed = signed?;
        let service =
            if signed.as_ref().is_some_and(|signed| signed.service == "iam") { "iam" } else { "sts" };
        let identified = match &signed {
            Some(signed) => self.identify(signed, headers, path, body, now_ms).await,
            None => Ok((Who::Anonymous, None)),
        };
        let who = identified.as_ref().map_or(&Who::Anonymous, |(who, _)| who);
        let (anonymous, described) =
            (matches!(who, Who::Anonymous), audit::describe(who, peer, service, &params));
        let work = async {
            let (who, holder) = identified?;
            self.dispatch(signed.as_ref(), (&who, holder), &action, &params, peer, now_ms).await
        };
        let xml = if audit::is_read_only(&action) {
            work.await?
        } else if anonymous || service == "sts" && action == "AssumeRoleWithWebIdentity" {
            // Only a web identity can succeed here. It is recorded when its token has been verified.
            let result = work.await;
            if let Err(refusal) = &result {
                self.meta.audit_failed_login(described, peer.address, refusal.code).await;
            }
            result?
        } else {
            self.audited(described, work).await?
        };
        Ok((action, xml))
    }

    /// Runs `work` and records it in the audit log. Only an error's code is recorded: its message can quote the request.
    async fn audited(
        &self,
        action: Action,
        work: impl Future<Output = Result<Xml, Refusal>>,
    ) -> Result<Xml, Refusal> {
        let result = self.meta.audited(action, work, |refusal| refusal.code.to_owned()).await;
        result.map_err(IdentityError::from)?
    }

    /// Passes a request to the service that it was signed for.
    async fn dispatch(
        &self,
        signed: Option<&Signed<'_>>,
        (who, holder): (&Who, Option<String>),
        action: &str,
        params: &Params,
        peer: Peer,
        now_ms: u64,
    ) -> Result<Xml, Refusal> {
        let by_token = signed.is_some_and(|signed| signed.token.is_some());
        match signed.map(|signed| signed.service) {
            Some("iam") => {
                // A key that was stolen for an hour must not make one that lasts.
                let borrowed = match who {
                    Who::User(principal) => by_token && principal.kind != PrincipalKind::AssumedRole,
                    Who::Owner | Who::Anonymous => by_token,
                };
                if borrowed {
                    return Err(Refusal::denied("Credentials from GetSessionToken cannot call IAM"));
                }
                self.iam(signed, action, params, Global { who, peer: Some(peer), now_ms }, holder).await
            }
            None | Some("sts") => {
                let (keyring, directory) = (&self.identities.keyring, &self.identities.directory);
                let source = match signed {
                    Some(signed) => source_of(keyring, directory, signed.access_key, signed.token)
                        .await
                        .map_err(|_| unknown_token())?,
                    None => None,
                };
                self.sts(who, holder, source, params, peer, now_ms).await
            }
            Some(_) => Err(Refusal::new(
                StatusCode::FORBIDDEN,
                "SignatureDoesNotMatch",
                "Credential should be scoped to correct service: 'iam' or 'sts'.",
            )),
        }
    }

    /// Who sends a request, and under which name keys have them, unless it is by a session. The root key is
    /// named by its id.
    async fn identify(
        &self,
        signed: &Signed<'_>,
        headers: &HeaderMap,
        path: &str,
        body: &[u8],
        now_ms: u64,
    ) -> Result<(Who, Option<String>), Refusal> {
        let unavailable = |error: &dyn std::fmt::Display| {
            Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable", error.to_string())
        };
        let secret =
            self.identities.secret_of(signed.access_key).await.map_err(|error| unavailable(&error))?;
        let secret = secret.ok_or_else(unknown_token)?;
        signed.check(secret.expose(), headers, path, body, now_ms / 1000)?;
        // What these interfaces answer is what is; strangers do not have it read.
        self.identities.directory.refresh(u64::MAX).await.map_err(|error| unavailable(&error))?;
        let who = self.identities.identify(signed.access_key, &secret, signed.token).await;
        let who = who.map_err(|refused| match refused == AuthenticationError::ExpiredToken {
            true => Refusal::new(
                StatusCode::FORBIDDEN,
                "ExpiredToken",
                "The security token included in the request is expired",
            ),
            false => unknown_token(),
        })?;
        let holder = match (&who, signed.token) {
            (Who::Owner, None) => Some(signed.access_key.to_owned()),
            (_, None) => self.identities.directory.now().holder_of(signed.access_key),
            (_, Some(_)) => None,
        };
        Ok((who, holder))
    }

    /// Whether a request's credential still works, by the identities that were read last.
    fn is_still_valid(&self, signed: &Signed<'_>) -> bool {
        let check = async {
            let secret = self.identities.secret_of(signed.access_key).await.ok()??;
            self.identities.identify(signed.access_key, &secret, signed.token).await.ok()
        };
        // Only a credential that is not known needs the metadata.
        check.now_or_never().flatten().is_some()
    }

    async fn iam(
        &self,
        signed: Option<&Signed<'_>>,
        action: &str,
        params: &Params,
        global: Global<'_>,
        holder: Option<String>,
    ) -> Result<Xml, Refusal> {
        let (who, now_ms) = (global.who, global.now_ms);
        let Caller::User { account, arn, .. } = who.caller() else { return Err(unknown_token()) };
        let me = match who {
            Who::User(principal) if principal.kind == PrincipalKind::User => Some(principal.name.as_str()),
            Who::User(_) | Who::Owner | Who::Anonymous => None,
        };
        let is_session = matches!(who, Who::User(principal) if principal.kind == PrincipalKind::AssumedRole);
        if is_session && action == "GetUser" && !params.contains_key("UserName") {
            let text = "Must specify userName when calling with non-User credentials";
            return Err(Refusal::invalid(text));
        }
        let holder = holder.as_deref().filter(|_| !matches!(who, Who::Owner));
        let call = Call { action, params, account, me, holder, now_ms };
        let meta = &self.meta;
        let qualified = format!("iam:{action}");
        let may = |records: &Records| {
            for resource in actions::resources(&call, records) {
                let (policy, boundary) = actions::about(&call, records);
                let asked = Asked { global, action: &qualified, resource: &resource, policy, boundary };
                let allowed = match who {
                    Who::Owner => true,
                    Who::Anonymous => false,
                    Who::User(principal) => match principal.effect(&asked) {
                        Some(effect) => effect == Effect::Allow,
                        None => !principal.is_restricted(),
                    },
                };
                if !allowed {
                    return Err(Refusal::denied(format!(
                        "User: {arn} is not authorized to perform: {qualified} on resource: {resource}"
                    )));
                }
            }
            Ok(())
        };
        if ["Get", "List"].iter().any(|verb| action.starts_with(verb)) {
            let mut records =
                holdfast_gateway_identity::current(meta).await.map_err(IdentityError::from)?.records.clone();
            may(&records)?;
            return actions::run(&call, &mut records);
        }
        refuse_during_rotation(meta).await?;
        // Judged and carried out on the same records.
        let done = change(meta, |records| {
            // A key that was revoked while the request waited must not leave a successor.
            signed.filter(|signed| self.is_still_valid(signed)).ok_or_else(unknown_token)?;
            may(records)?;
            let bytes_before = records.iam_bytes(account);
            let answer = actions::run(&call, records)?;
            actions::check_room(&call, records, bytes_before)?;
            Ok(answer)
        });
        done.await
    }
}

/// Whether a request is for these interfaces.
pub fn is_form(method: &hyper::Method, path: &str, headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE).map(|kind| kind.as_bytes());
    let form = b"application/x-www-form-urlencoded";
    method == hyper::Method::POST && path == "/" && kind.is_some_and(|kind| kind.starts_with(form))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_forms_of_the_same_address_count_together() {
        let seats = Seats::new(1);
        let send = |host: u8, bytes| {
            admit(&seats, IpAddr::from([192, 0, 2, host]), bytes).map_err(|refusal| refusal.code)
        };
        let held = send(1, FORM_BYTES_MAX);
        assert!(held.is_ok() && send(1, SMALL_BODY).is_ok() && send(2, FORM_BYTES_MAX).is_ok());
        assert_eq!(send(1, SMALL_BODY + 1).err(), Some("Throttling"));
        drop(held);
        assert!(send(1, FORM_BYTES_MAX).is_ok());
    }
}
