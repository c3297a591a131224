//! OpenID Connect's authorization code flow, with PKCE.

use crate::{
    ProviderError,
    tokens::{Discovery, Providers, client, discover, fetch, send},
};
use async_recursion::async_recursion as boxed;
use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use holdfast_gateway_identity::sign_on::{CALLBACK_PATH, External, Oidc, Profile, is_private_channel};
use jsonwebtoken::jwk::JwkSet;
use reqwest::Url;
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};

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
    pub async fn authorization_url(&self, settings: &Oidc) -> Result<String, ProviderError> {
        let endpoint = endpoints(settings).await?.authorization_endpoint;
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
        let endpoints = endpoints(settings).await?;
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
        // Many providers put only the subject into the ID token.
        let is_complete = [&settings.username_claim, &settings.groups_claim]
            .iter()
            .all(|name| claim(&claims, name).is_some());
        if let Some(url) = endpoints.userinfo_endpoint.as_ref().filter(|_| !is_complete) {
            more = send(url, client(true)?.get(url).bearer_auth(&tokens.access_token)).await?;
            if more["sub"] != subject {
                return Err(ProviderError::Rejected(
                    "the provider's user info does not match the ID token's subject".to_owned(),
                ));
            }
        }
        let find = |name: &str| claim(&claims, name).or_else(|| claim(&more, name));
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let groups = find(&settings.groups_claim)
            .map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
        Ok(Profile {
            external: External { issuer: settings.issuer.clone(), subject: subject.to_owned() },
            name: [&*settings.username_claim, "email"]
                .into_iter()
                .find_map(|name| text(find(name)?))
                .unwrap_or_else(|| subject.to_owned()),
            display_name: find("name").and_then(text),
            groups: groups.unwrap_or_default().iter().filter_map(text).collect(),
        })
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
    fetch::<JwkSet>(&endpoints(settings).await?.jwks_uri, true).await.map(drop)
}

async fn endpoints(settings: &Oidc) -> Result<Discovery, ProviderError> {
    let found = discover(&settings.issuer, true).await?;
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
