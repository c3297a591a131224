//! Temporary credentials for who may have them.

use super::{
    Iam,
    actions::{Params, check_policy, tags_in},
    answer::{Refusal, Xml},
    oidc::{Claims, claimed_issuer},
};
use holdfast_gateway_common::{Peer, clock::rfc3339_s};
use holdfast_gateway_identity::{
    Global, Identities, IdentityError, OWNER_ACCOUNT, Principal, PrincipalKind, Who, current,
    iam::{Entity, Kind, Provider, Role, record_key},
    session::{self, Holder, Limit, SourceKey, Temporary},
};
use holdfast_gateway_policy::{Caller, Effect, Policy, Request};
use holdfast_gateway_signon::ProviderError;
use holdfast_meta_raft_machine::{cluster_version::MINIO_COMPATIBILITY, records::AuditClass};
use hyper::StatusCode;
use std::{collections::BTreeMap, net::IpAddr};

/// How long credentials last, in seconds: at least, and of sessions without a role unless they say so, as in AWS.
const LIFE_MIN_S: u64 = 900;
const LIFE_S: u64 = 3600;
const LIFE_OF_TOKENS_S: u64 = 12 * 3600;
const LIFE_OF_TOKENS_MAX_S: u64 = 36 * 3600;

/// The longest session of AssumeRole without a role, as in MinIO, for root and for users with MinIO's rules.
const LIFE_WITHOUT_ROLE_MAX_S: u64 = 365 * 24 * 3600;

/// The account number in AWS's examples, which clients of MinIO copy into their placeholders.
const EXAMPLE_ACCOUNT: &str = "123456789012";

/// Bytes of a session's policy, as in AWS.
const POLICY_BYTES_MAX: usize = 2048;

/// Managed policies of a session, as in AWS.
const MANAGED_MAX: usize = 10;

/// A wish to assume a role, as its trust policy sees it.
struct Assumption<'a> {
    action: &'a str,
    role_arn: &'a str,
    caller: Caller<'a>,
    params: &'a Params,
    claims: Option<(&'a str, &'a Claims)>,
    global: Global<'a>,
}

impl Request for Assumption<'_> {
    fn caller(&self) -> Caller<'_> {
        self.caller
    }

    fn action(&self) -> &str {
        self.action
    }

    fn resource(&self) -> &str {
        self.role_arn
    }

    fn values(&self, key: &str, visit: &mut dyn FnMut(&str)) {
        if self.global.values(key, visit) {
            return;
        }
        let param = |name: &str| self.params.get(name).map(String::as_str);
        let mut some = |value: Option<&str>| value.into_iter().for_each(&mut *visit);
        match key {
            "sts:externalid" => some(param("ExternalId")),
            "sts:rolesessionname" => some(param("RoleSessionName")),
            "aws:tagkeys" => {
                tags_in(self.params).unwrap_or_default().keys().for_each(|name| visit(name));
            }
            _ if key.starts_with("aws:requesttag/") => {
                let wanted = &key["aws:requesttag/".len()..];
                let tags = tags_in(self.params).unwrap_or_default().into_iter();
                tags.filter(|(name, _)| name.eq_ignore_ascii_case(wanted))
                    .for_each(|(_, value)| visit(&value));
            }
            _ => {
                let Some((provider, claims)) = self.claims else { return };
                let field =
                    key.strip_prefix(&provider.to_ascii_lowercase()).and_then(|rest| rest.strip_prefix(':'));
                match field {
                    Some("sub") => some(Some(&claims.sub)),
                    // The client that the token was made for, where it says so.
                    Some("aud") => match &claims.azp {
                        Some(azp) => some(Some(azp)),
                        None => claims.aud.iter().for_each(|aud| visit(aud)),
                    },
                    Some("oaud") => claims.aud.iter().for_each(|aud| visit(aud)),
                    Some("email") => some(claims.email.as_deref()),
                    Some("amr") => claims.amr.iter().for_each(|amr| visit(amr)),
                    Some(_) | None => {}
                }
            }
        }
    }

    fn source_ip(&self) -> Option<IpAddr> {
        self.global.peer.map(|peer| peer.address.ip())
    }
}

fn need<'a>(params: &'a Params, name: &str) -> Result<&'a str, Refusal> {
    let value = params.get(name).map(String::as_str).filter(|value| !value.is_empty());
    value.ok_or_else(|| Refusal::invalid(format!("The request must contain the parameter {name}")))
}

fn role_arn(params: &Params) -> Result<&str, Refusal> {
    let arn = need(params, "RoleArn")?;
    let names_role = arn.strip_prefix("arn:aws:iam::").is_some_and(|rest| rest.contains(":role/"));
    names_role.then_some(arn).ok_or_else(|| Refusal::invalid("Request ARN is invalid"))
}

/// Whether `arn` is empty or a placeholder, as MinIO's clients send it. Anything that may be meant as a real role is
/// not: a caller who mistypes a role must get an error, and not a session with other rights.
fn is_placeholder(identities: &Identities, account: &str, arn: &str) -> bool {
    let own_roles = identities.accounts.get(account).map(|found| &found.roles);
    let name = arn.rsplit(['/', ':']).next().unwrap_or_default();
    if own_roles.is_some_and(|roles| roles.contains_key(name)) {
        return false;
    }
    let is_example = arn.split(':').nth(4) == Some(EXAMPLE_ACCOUNT)
        && !identities.accounts.contains_key(EXAMPLE_ACCOUNT)
        && own_roles.is_none_or(|roles| roles.is_empty());
    let resembles_role = arn.contains("aws:iam") || arn.contains(":role/") && !arn.starts_with("arn:minio:");
    is_example || !resembles_role
}

/// Whether the caller is a service account, to which MinIO gives no temporary credentials.
fn is_service_account(identities: &Identities, who: &Who) -> bool {
    let Who::User(principal) = who else { return false };
    let record = identities.records.get(&record_key(&principal.account, Kind::User, &principal.name));
    let user = record.and_then(|text| serde_json::from_str::<Entity>(&text).ok());
    principal.kind == PrincipalKind::User && user.and_then(|user| user.minio?.service).is_some()
}

fn life_s(params: &Params, default: u64, max: u64) -> Result<u64, Refusal> {
    let Some(text) = params.get("DurationSeconds") else { return Ok(default.min(max)) };
    let seconds = text.parse().ok().filter(|seconds| (LIFE_MIN_S..=max).contains(seconds));
    seconds.ok_or_else(|| {
        Refusal::invalid(format!(
            "The requested DurationSeconds must be between {LIFE_MIN_S} and {max}. For a role, MaxSessionDuration sets the maximum."
        ))
    })
}

/// What a session of a role in `account` is limited to, by a policy of its own and managed ones.
fn session_policy(params: &Params, identities: &Identities, account: &str) -> Result<Limit, Refusal> {
    let own = params.get("Policy").cloned();
    if own.as_ref().is_some_and(|text| text.len() > POLICY_BYTES_MAX) {
        return Err(Refusal::new(
            StatusCode::BAD_REQUEST,
            "PackedPolicyTooLarge",
            "The session policy is too large",
        ));
    }
    own.as_deref().map_or(Ok(()), check_policy)?;
    let named = |number| params.get(&format!("PolicyArns.member.{number}.arn")).cloned();
    let managed: Vec<String> = (1_usize..).map_while(named).collect();
    if params.keys().filter(|name| name.starts_with("PolicyArns.")).count() != managed.len() {
        // To leave one out would be to allow more than was meant.
        return Err(Refusal::invalid("The members of PolicyArns must be numbered consecutively from 1"));
    }
    if managed.len() > MANAGED_MAX {
        return Err(Refusal::invalid(format!("A session must have at most {MANAGED_MAX} managed policies")));
    }
    if let Some(missing) = managed.iter().find(|arn| identities.managed(account, arn).is_none()) {
        return Err(Refusal::missing(format!("Policy {missing} does not exist or is not attachable.")));
    }
    Ok(if managed.is_empty() { Limit::Own(own) } else { Limit::Managed { own, managed } })
}

/// The tags that a session is to have, where the role's trust policy lets whoever `asked` give them.
fn session_tags(
    asked: &Assumption<'_>,
    trust: &Policy,
    refuse: impl Fn(&str) -> Refusal,
) -> Result<BTreeMap<String, String>, Refusal> {
    const ACTION: &str = "sts:TagSession";
    if asked.params.keys().any(|name| name.starts_with("TransitiveTagKeys.")) {
        return Err(Refusal::invalid("Transitive session tags are not supported"));
    }
    let tags = tags_in(asked.params)?;
    let tagging = Assumption { action: ACTION, ..*asked };
    let own = match asked.global.who {
        Who::User(principal) => principal.effect(&tagging),
        Who::Owner | Who::Anonymous => None,
    };
    match tags.is_empty() || trust.effect(&tagging) == Some(Effect::Allow) && own != Some(Effect::Deny) {
        true => Ok(tags),
        false => Err(refuse(ACTION)),
    }
}

fn session_name(params: &Params) -> Result<&str, Refusal> {
    let name = need(params, "RoleSessionName")?;
    let known = |byte: u8| byte.is_ascii_alphanumeric() || b"+=,.@_-".contains(&byte);
    match (2..=64).contains(&name.len()) && name.bytes().all(known) {
        true => Ok(name),
        false => Err(Refusal::invalid(
            "RoleSessionName must have 2 to 64 letters, digits or characters of +=,.@_-",
        )),
    }
}

fn show(xml: &mut Xml, made: &Temporary) {
    xml.node("Credentials", |xml| {
        xml.text("AccessKeyId", &made.access)
            .text("SecretAccessKey", &made.secret)
            .text("SessionToken", &made.token)
            .text("Expiration", rfc3339_s(made.expires_ms));
    });
}

/// The role that an ARN names, with its account's canonical id and digits.
fn role_named<'a>(identities: &'a Identities, arn: &'a str) -> Option<(&'a Role, &'a str, &'a str)> {
    let rest = arn.strip_prefix("arn:aws:iam::")?;
    let (account, path) = rest.split_once(":role/")?;
    let found = identities.accounts.get(account)?;
    let role = found.roles.get(path.rsplit('/').next()?).filter(|role| role.arn == arn)?;
    let enabled = account == OWNER_ACCOUNT || identities.is_enabled(&found.canonical);
    enabled.then_some((role, found.canonical.as_str(), account))
}

/// The provider with this issuer, and its account: `account`, or else the system's owner.
fn find_provider<'a>(
    identities: &'a Identities,
    account: &str,
    issuer: &str,
) -> Result<&'a (String, Provider), Refusal> {
    let of = |owner: &str| {
        identities.providers.iter().find(|(of, provider)| of == owner && provider.url == issuer)
    };
    let found = of(account).or_else(|| of(OWNER_ACCOUNT));
    found.ok_or_else(|| invalid_token(format!("No OpenIDConnect provider found for {issuer}")))
}

const INVALID_TOKEN: &str = "InvalidIdentityToken";

fn invalid_token(text: impl Into<String>) -> Refusal {
    Refusal::new(StatusCode::BAD_REQUEST, INVALID_TOKEN, text)
}

fn may_not(who: &str, action: &str, arn: &str) -> Refusal {
    Refusal::denied(format!("User: {who} is not authorized to perform: {action} on resource: {arn}"))
}

/// A session that may be had.
struct Granted {
    holder: Holder,
    principal: Principal,
    limit: Limit,
    life_s: u64,
}

/// The session of a role for whoever `asked`, if its trust policy lets them.
fn granted(
    identities: &Identities,
    asked: &Assumption<'_>,
    who: &str,
    trusted: impl FnOnce(Effect, &str) -> bool,
) -> Result<Granted, Refusal> {
    let may_not = |action: &str| may_not(who, action, asked.role_arn);
    let refuse = || may_not(asked.action);
    let (role, canonical, account) = role_named(identities, asked.role_arn).ok_or_else(refuse)?;
    let trust =
        role.entity.trust.as_deref().and_then(|text| Policy::of_trust(text).ok()).ok_or_else(refuse)?;
    let effect = trust.effect(asked).ok_or_else(refuse)?;
    if effect == Effect::Deny || !trusted(effect, account) {
        return Err(refuse());
    }
    let session = session_name(asked.params)?;
    let holder = Holder::Role {
        account: account.to_owned(),
        role: role.entity.name.clone(),
        id: role.entity.id.clone(),
        session: session.to_owned(),
        tags: session_tags(asked, &trust, may_not)?,
        issuers: match asked.global.who {
            Who::User(principal) => vec![principal.account.clone(), principal.id.clone()],
            Who::Owner | Who::Anonymous => Vec::new(),
        },
    };
    Ok(Granted {
        holder,
        principal: role.session((canonical, account), session, BTreeMap::new(), None),
        limit: session_policy(asked.params, identities, account)?,
        life_s: life_s(asked.params, LIFE_S, role.entity.session_max_s)?,
    })
}

impl Iam {
    /// Carries out an action of STS.
    ///
    /// # Errors
    /// Why it was not.
    pub(super) async fn sts(
        &self,
        who: &Who,
        holder: Option<String>,
        source: Option<SourceKey>,
        params: &Params,
        peer: Peer,
        now_ms: u64,
    ) -> Result<Xml, Refusal> {
        let action = params.get("Action").map(String::as_str).unwrap_or_default();
        if action == "AssumeRoleWithWebIdentity" {
            return self.assume_with_token(params, peer, now_ms).await;
        }
        let caller = match who.caller() {
            Caller::Anonymous | Caller::Federated(_) => {
                return Err(Refusal::new(
                    StatusCode::FORBIDDEN,
                    "MissingAuthenticationToken",
                    "Request is missing Authentication Token",
                ));
            }
            caller @ Caller::User { .. } => caller,
        };
        let Caller::User { account, arn, .. } = caller else { return Err(Refusal::denied("Access denied")) };
        match action {
            "GetCallerIdentity" => {
                let id = match who {
                    Who::User(principal) => &principal.id,
                    Who::Owner | Who::Anonymous => account,
                };
                let mut answer = Xml::default();
                answer.text("Arn", arn).text("UserId", id).text("Account", account);
                Ok(answer)
            }
            "GetSessionToken" => {
                let holder = self.own_holder(who, holder, "GetSessionToken")?;
                if is_service_account(&self.identities.directory.now(), who) {
                    return Err(may_not(arn, "sts:GetSessionToken", "*"));
                }
                let life = life_s(params, LIFE_OF_TOKENS_S, LIFE_OF_TOKENS_MAX_S)?;
                let made = self.temporary(holder, Limit::Own(None), source, now_ms + life * 1000).await?;
                let mut answer = Xml::default();
                show(&mut answer, &made);
                Ok(answer)
            }
            "AssumeRole" => {
                let given = params.get("RoleArn").map_or("", String::as_str);
                let has_role = !is_placeholder(&self.identities.directory.now(), account, given);
                let role_arn = if has_role { role_arn(params)? } else { "*" };
                let global = Global { who, peer: Some(peer), now_ms };
                let asked =
                    Assumption { action: "sts:AssumeRole", role_arn, caller, params, claims: None, global };
                let own = match who {
                    Who::User(principal) => principal.effect(&asked),
                    Who::Owner | Who::Anonymous => None,
                };
                if !has_role {
                    let holder = self.own_holder(who, holder, "AssumeRole without a role")?;
                    if own == Some(Effect::Deny) || is_service_account(&self.identities.directory.now(), who)
                    {
                        return Err(may_not(arn, "sts:AssumeRole", role_arn));
                    }
                    return self.assume_own_rights(who, holder, source, (account, arn), params, now_ms).await;
                }
                let restricted = matches!(who, Who::User(principal) if principal.is_restricted());
                let identities = self.identities.directory.now();
                let granted = granted(&identities, &asked, arn, |_, of_role| {
                    let by_own = match own {
                        Some(Effect::Deny) => false,
                        Some(Effect::Allow) => true,
                        None => !restricted,
                    };
                    // Within an account a trust policy that names the caller is enough.
                    let named =
                        || of_role == account && own != Some(Effect::Deny) && names(&identities, &asked);
                    by_own || named()
                })?;
                // Who has a role takes another for an hour at most.
                let chained =
                    matches!(who, Who::User(principal) if principal.kind == PrincipalKind::AssumedRole);
                if chained && granted.life_s > LIFE_S {
                    let text = "The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining";
                    return Err(Refusal::invalid(text));
                }
                self.assumed(granted, source, None, now_ms).await
            }
            other => Err(Refusal::new(
                StatusCode::BAD_REQUEST,
                "InvalidAction",
                format!("Could not find operation {other} for version 2011-06-15"),
            )),
        }
    }

    /// The holder of a session with the caller's own rights. A session cannot get one: it would outlive its limits.
    fn own_holder(&self, who: &Who, holder: Option<String>, action: &str) -> Result<Holder, Refusal> {
        match (who, holder) {
            (Who::Owner, Some(access)) => Ok(self.identities.directory.root_session_holder(&access)),
            (Who::User(principal), Some(holder)) if principal.kind != PrincipalKind::AssumedRole => {
                Ok(Holder::Principal { name: holder, id: principal.id.clone() })
            }
            _ => Err(Refusal::denied(format!("Cannot call {action} with session credentials"))),
        }
    }

    /// AssumeRole without a role: a session with the caller's own rights, which a session policy can only reduce.
    async fn assume_own_rights(
        &self,
        who: &Who,
        holder: Holder,
        source: Option<SourceKey>,
        (account, arn): (&str, &str),
        params: &Params,
        now_ms: u64,
    ) -> Result<Xml, Refusal> {
        let limit = session_policy(params, &self.identities.directory.now(), account)?;
        let may_last = match who {
            Who::Owner => true,
            Who::User(principal) => principal.minio_name.is_some(),
            Who::Anonymous => false,
        };
        let life =
            life_s(params, LIFE_S, if may_last { LIFE_WITHOUT_ROLE_MAX_S } else { LIFE_OF_TOKENS_MAX_S })?;
        // Older gateways serve a session after its key is deleted.
        if life > LIFE_OF_TOKENS_MAX_S
            && !self.meta.has_version(MINIO_COMPATIBILITY).await.map_err(IdentityError::from)?
        {
            return Err(Refusal::invalid(format!(
                "DurationSeconds can exceed {LIFE_OF_TOKENS_MAX_S} after all hosts are upgraded"
            )));
        }
        // Older gateways reject a root session that has a policy.
        let is_limited_root =
            matches!(holder, Holder::Owner | Holder::RootKey(_)) && !matches!(limit, Limit::Own(None));
        if is_limited_root
            && !self.meta.has_version(MINIO_COMPATIBILITY).await.map_err(IdentityError::from)?
        {
            return Err(Refusal::invalid(
                "The root key can use a session policy after all hosts are upgraded",
            ));
        }
        let made = self.temporary(holder, limit, source, now_ms + life * 1000).await?;
        let mut answer = Xml::default();
        show(&mut answer, &made);
        answer.node("AssumedRoleUser", |xml| {
            xml.text("Arn", arn).text("AssumedRoleId", &made.access);
        });
        Ok(answer)
    }

    /// The claims of a token from a provider that the cached identities know.
    async fn verify_token(&self, account: &str, issuer: &str, token: &str) -> Result<Claims, Refusal> {
        let identities = self.identities.directory.now();
        let (account, provider) = find_provider(&identities, account, issuer)?;
        // What gateways ask without encryption, the system's owner answers for.
        if account != OWNER_ACCOUNT && !provider.url.starts_with("https://") {
            return Err(invalid_token("The identity provider's URL must begin with https://"));
        }
        let trusted = account == OWNER_ACCOUNT;
        let audiences: Vec<&String> = provider.client_ids.iter().collect();
        let checked = self.providers.check(&provider.url, &audiences, token, trusted).await;
        checked.map_err(|error| match error {
            ProviderError::Rejected(text) => invalid_token(text),
            ProviderError::Expired => {
                Refusal::new(StatusCode::BAD_REQUEST, "ExpiredTokenException", "The token has expired")
            }
            ProviderError::Unavailable(error) => {
                // An account's owner chose the address, so only operators learn what it answers.
                tracing::warn!(%error, "cannot fetch the identity provider's keys");
                Refusal::new(
                    StatusCode::BAD_REQUEST,
                    "IDPCommunicationError",
                    "The identity provider's signing keys could not be fetched",
                )
            }
        })
    }

    async fn assume_with_token(&self, params: &Params, peer: Peer, now_ms: u64) -> Result<Xml, Refusal> {
        let (role_arn, token) = (role_arn(params)?, need(params, "WebIdentityToken")?);
        let issuer =
            claimed_issuer(token).ok_or_else(|| invalid_token("The token is not a valid JSON Web Token"))?;
        let issuer = issuer.trim_end_matches('/');
        let account = role_arn.split(':').nth(4).unwrap_or_default();
        // This request is unsigned, so nothing has yet brought the cached roles and providers up to date.
        // Callers without a valid token share one paced read.
        let directory = &self.identities.directory;
        let claims = match self.verify_token(account, issuer, token).await {
            Err(refusal) if refusal.code == INVALID_TOKEN => {
                directory.look_again().await.map_err(IdentityError::from)?;
                self.verify_token(account, issuer, token).await?
            }
            verified => verified?,
        };
        // Fetching the provider's keys can take seconds, so the decision uses a read that began afterwards.
        let identities = directory.refresh(u64::MAX).await.map_err(IdentityError::from)?;
        let (account, provider) = find_provider(&identities, account, issuer)?;
        if !provider.client_ids.iter().any(|id| claims.aud.contains(id)) {
            return Err(invalid_token("The token's audience is not a client ID of the identity provider"));
        }
        let arn = super::actions::provider_arn(account, &provider.url);
        let asked = Assumption {
            action: "sts:AssumeRoleWithWebIdentity",
            role_arn,
            caller: Caller::Federated(&arn),
            params,
            claims: Some((super::actions::provider_name(&provider.url), &claims)),
            global: Global { who: &Who::Anonymous, peer: Some(peer), now_ms },
        };
        let granted = granted(&identities, &asked, &claims.sub, |_, _| true)?;
        let actor = format!("oidc:{}:{}", super::actions::provider_name(&provider.url), claims.sub);
        let action = super::audit::describe_as(AuditClass::User, &actor, peer, "sts", params);
        self.audited(action, self.assumed(granted, None, Some(&claims), now_ms)).await
    }

    async fn assumed(
        &self,
        granted: Granted,
        source: Option<SourceKey>,
        federated: Option<&Claims>,
        now_ms: u64,
    ) -> Result<Xml, Refusal> {
        let Granted { holder, principal, limit, life_s } = granted;
        let made = self.temporary(holder, limit, source, now_ms + life_s * 1000).await?;
        let mut answer = Xml::default();
        show(&mut answer, &made);
        answer.node("AssumedRoleUser", |xml| {
            xml.text("Arn", &principal.arn).text("AssumedRoleId", &principal.id);
        });
        if let Some(claims) = federated {
            answer
                .text("SubjectFromWebIdentityToken", &claims.sub)
                .maybe("Audience", claims.aud.first())
                .text("Provider", &claims.iss);
        }
        Ok(answer)
    }

    async fn temporary(
        &self,
        holder: Holder,
        limit: Limit,
        source: Option<SourceKey>,
        expires_ms: u64,
    ) -> Result<Temporary, Refusal> {
        let identities = current(&self.meta).await.map_err(IdentityError::from)?;
        session::make(&self.identities.keyring, &identities, holder, limit, source, expires_ms).await.map_err(
            |error| Refusal::new(StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable", error.to_string()),
        )
    }
}

/// Whether a role's trust policy names the caller, and not only its account.
fn names(identities: &Identities, asked: &Assumption<'_>) -> bool {
    let Caller::User { arn, role, .. } = asked.caller else { return false };
    let caller = Caller::User { account: "", arn, canonical: "", role };
    let by_name = Assumption { caller, ..*asked };
    let trust = role_named(identities, asked.role_arn).and_then(|(role, ..)| role.entity.trust.as_deref());
    let trust = trust.and_then(|text| Policy::of_trust(text).ok());
    trust.is_some_and(|trust| trust.effect(&by_name) == Some(Effect::Allow))
}
