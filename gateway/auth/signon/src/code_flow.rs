//! OpenID Connect's authorization code flow, with PKCE.

use crate::{
    ProviderError,
    tokens::{Discovery, Providers, client, fetch, send},
};
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_boxed::boxed;
use holdfast_gateway_identity::sign_on::{CALLBACK_PATH, External, Oidc, Profile, is_private_channel};
use jsonwebtoken::jwk::JwkSet;
use reqwest::Url;
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::sync::Arc;

/// One sign-in. The browser keeps its secret in a cookie, so any gateway can finish it.
pub struct Attempt {
    pub secret: String,
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: String,
}

impl Attempt {
    pub fn random() -> Self {
        Self { secret: hex::encode(rand::random::<[u8; 32]>()) }
    }

    fn derive(&self, purpose: &str) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(format!("{purpose} {}", self.secret)))
    }

    pub fn state(&self) -> String {
        self.derive("state")
    }

    /// Where to send the browser.
    ///
    /// # Errors
    /// If the provider cannot be reached.
    #[boxed]
    pub async fn authorization_url(
        &self,
        settings: &Oidc,
        providers: &Providers,
    ) -> Result<String, ProviderError> {
        let endpoint = endpoints(settings, providers).await?.authorization_endpoint.clone();
        let parameters = [
            ("response_type", "code"),
            ("client_id", &settings.client_id),
            ("redirect_uri", &redirect_uri(settings)),
            ("scope", &settings.scopes),
            ("state", &self.state()),
            ("nonce", &self.derive("nonce")),
            ("code_challenge", &BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(self.derive("verifier")))),
            ("code_challenge_method", "S256"),
        ];
        let url = Url::parse_with_params(&endpoint, parameters);
        Ok(url.map_err(|error| ProviderError::Unavailable(format!("{endpoint}: {error}")))?.into())
    }

    /// Exchanges the code that the browser has brought back.
    ///
    /// # Errors
    /// If the provider cannot be reached, or refuses the client or the code, or its token is not for this attempt.
    #[boxed]
    pub async fn finish(
        &self,
        settings: &Oidc,
        providers: &Providers,
        code: &str,
    ) -> Result<Profile, ProviderError> {
        let endpoints = endpoints(settings, providers).await?;
        let tokens = self.exchange(settings, &endpoints, code).await?;
        let claims: Value =
            providers.check(&settings.issuer, &[&settings.client_id], &tokens.id_token, true).await?;
        let is_for_another = claims.get("azp").is_some_and(|party| *party != *settings.client_id);
        let subject = claims["sub"].as_str().filter(|subject| !subject.is_empty());
        let Some(subject) = subject.filter(|_| claims["nonce"] == self.derive("nonce") && !is_for_another)
        else {
            return Err(ProviderError::Rejected("the ID token is not for this sign-in".to_owned()));
        };
        let mut more = Value::Null;
        let says_verified = claims.get("email_verified").or(claims.get("xms_edov")).is_some();
        // Okta says that only in its user info.
        let has_address = claims.get("email").is_some() && (says_verified || settings.is_entra());
        // Many providers put only the subject into the ID token.
        let is_complete =
            [settings.username_claim.as_str(), settings.groups_claim.as_str(), settings.identifying_claim()]
                .iter()
                .all(|name| claim(&claims, name).is_some())
                && (settings.allowed_domains.is_empty() || says_verified);
        if let Some(url) = endpoints.userinfo_endpoint.as_ref().filter(|_| !is_complete || !has_address) {
            let sent = send(url, client(true)?.get(url).bearer_auth(&tokens.access_token)).await;
            // A sign-in does not fail for an address alone.
            more = if is_complete {
                sent.unwrap_or_else(|_| serde_json::json!({ "sub": subject }))
            } else {
                sent?
            };
            if more["sub"] != subject {
                return Err(ProviderError::Rejected(
                    "the provider's user info does not match the ID token's subject".to_owned(),
                ));
            }
        }
        profile(settings, subject, &claims, &more)
    }

    async fn exchange(
        &self,
        settings: &Oidc,
        endpoints: &Discovery,
        code: &str,
    ) -> Result<Tokens, ProviderError> {
        let (url, methods) = (&endpoints.token_endpoint, &endpoints.token_endpoint_auth_methods_supported);
        let (redirect_uri, verifier) = (redirect_uri(settings), self.derive("verifier"));
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &redirect_uri),
            ("code_verifier", &verifier),
        ];
        let mut request = client(true)?.post(url).header("content-type", "application/x-www-form-urlencoded");
        let encode = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        match settings.client_secret.as_deref().filter(|secret| !secret.is_empty()) {
            Some(secret)
                if methods.is_empty() || methods.iter().any(|method| method == "client_secret_basic") =>
            {
                request = request.basic_auth(encode(&settings.client_id), Some(encode(secret)));
            }
            secret => form.extend(
                secret
                    .map(|secret| ("client_secret", secret))
                    .into_iter()
                    .chain([("client_id", &*settings.client_id)]),
            ),
        }
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        send(url, request.body(body)).await
    }
}

/// Reads what a sign-in would read, without a user.
///
/// # Errors
/// With what an administrator must fix.
#[boxed]
pub async fn test(settings: &Oidc) -> Result<(), ProviderError> {
    fetch::<JwkSet>(&endpoints(settings, &Providers::default()).await?.jwks_uri, true).await.map(drop)
}

/// The person whom an ID token's `claims` and the UserInfo response `more` describe.
fn profile(settings: &Oidc, sub: &str, claims: &Value, more: &Value) -> Result<Profile, ProviderError> {
    let find = |name: &str| claim(claims, name).or_else(|| claim(more, name));
    let text =
        |name: &str| find(name).and_then(Value::as_str).filter(|text| !text.is_empty()).map(str::to_owned);
    let subject = match text(settings.identifying_claim()) {
        Some(subject) => subject,
        None if settings.subject_claim.is_empty() => sub.to_owned(),
        None => {
            return Err(ProviderError::Unavailable(format!(
                "the provider sent no {} claim: correct subject_claim, or add the scope that it needs",
                settings.subject_claim
            )));
        }
    };
    let groups: Option<Vec<String>> = match find(&settings.groups_claim) {
        Some(value) => {
            let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            Some(values.iter().filter_map(Value::as_str).map(str::to_owned).collect())
        }
        // Entra ID sends one of these markers in place of more than 200 groups.
        None if claims["_claim_names"].get(&settings.groups_claim).is_some()
            || (settings.groups_claim == "groups" && claims.get("hasgroups").is_some()) =>
        {
            None
        }
        None => Some(Vec::new()),
    };
    // Entra ID says `xms_edov` in place of `email_verified`.
    // The user info vouches only for its own address.
    let is_same = claims.get("email").zip(more.get("email")).is_none_or(|(one, other)| one == other);
    let flag = |name| claim(claims, name).or_else(|| claim(more, name).filter(|_| is_same));
    let is_verified = flag("email_verified").or_else(|| flag("xms_edov")).map(|value| {
        *value == true || value.as_str().is_some_and(|text| text == "1" || text.eq_ignore_ascii_case("true"))
    });
    let domain = match settings.is_google() {
        // A private Google account can have a verified address in any domain.
        true => text("hd"),
        false => text("email")
            .filter(|_| is_verified == Some(true))
            .and_then(|email| email.rsplit_once('@').map(|(_, domain)| domain.to_owned())),
    };
    let name = text(&settings.username_claim);
    Ok(Profile {
        former_subject: (subject != sub).then(|| sub.to_owned()),
        external: External { issuer: settings.issuer.clone(), subject },
        login: name.clone().filter(|_| settings.username_claim != "email" || is_verified != Some(false)),
        name: name.or_else(|| text("email")).unwrap_or_else(|| sub.to_owned()),
        domain,
        display_name: text("name"),
        // By default Entra ID says neither, and only a tenant's administrators set addresses.
        address: text("email").filter(|_| is_verified.unwrap_or(settings.is_entra())),
        groups,
    })
}

async fn endpoints(settings: &Oidc, providers: &Providers) -> Result<Arc<Discovery>, ProviderError> {
    let found = providers.discovery(&settings.issuer).await?;
    let urls = [&found.authorization_endpoint, &found.token_endpoint, &found.jwks_uri];
    let are_private = urls.into_iter().chain(&found.userinfo_endpoint).all(|url| is_private_channel(url));
    match are_private {
        true => Ok(found),
        false => Err(ProviderError::Unavailable(
            "the provider lists an endpoint that is missing or not https".to_owned(),
        )),
    }
}

fn redirect_uri(settings: &Oidc) -> String {
    format!("{}{CALLBACK_PATH}", settings.web_url)
}

fn claim<'a>(claims: &'a Value, name: &str) -> Option<&'a Value> {
    claims.get(name).or_else(|| name.split('.').try_fold(claims, |inner, part| inner.get(part)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read(issuer: &str, claims: &Value) -> Profile {
        let settings =
            Oidc { issuer: issuer.to_owned(), groups_claim: "groups".to_owned(), ..Oidc::default() };
        profile(&settings, "s", claims, &Value::Null).expect("a profile")
    }

    #[test]
    fn entra_users_are_identified_by_oid_and_an_overage_is_not_an_empty_list() {
        let entra = "https://login.microsoftonline.com/tenant/v2.0";
        let person = read(entra, &json!({"sub": "s", "oid": "o", "_claim_names": {"groups": "src1"}}));
        assert_eq!((person.external.subject.as_str(), person.former_subject.as_deref()), ("o", Some("s")));
        assert_eq!(person.groups, None);
        let person = read("https://id.example.org", &json!({"sub": "s", "oid": "o"}));
        assert_eq!((person.external.subject.as_str(), person.groups), ("s", Some(Vec::new())));
    }

    #[test]
    fn only_a_verified_domain_counts() {
        let (google, other) = ("https://accounts.google.com", "https://id.example.org");
        for (issuer, claims, domain) in [
            (google, json!({"hd": "example.org"}), Some("example.org")),
            (google, json!({"email": "a@example.org", "email_verified": true}), None),
            (other, json!({"email": "a@example.org", "email_verified": true}), Some("example.org")),
            (other, json!({"email": "a@example.org", "xms_edov": true}), Some("example.org")),
            (other, json!({"email": "a@example.org", "xms_edov": false}), None),
            (other, json!({"email": "a@example.org"}), None),
        ] {
            assert_eq!(read(issuer, &claims).domain.as_deref(), domain, "{claims}");
        }
    }
}
