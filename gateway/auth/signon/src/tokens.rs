//! Tokens of OpenID Connect providers, checked against the keys that the providers publish (OpenID Connect Core 1.0, section 3.1.3.7).

use crate::ProviderError;
use holdfast_gateway_common::outbound;
use jsonwebtoken::{
    Algorithm, DecodingKey, Validation, decode, decode_header, errors::ErrorKind, jwk::JwkSet,
};
use lru::LruCache;
use serde::{Deserialize, de::DeserializeOwned};
use std::{
    num::NonZeroUsize,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

/// How long a provider's keys are remembered.
const REMEMBERED: Duration = Duration::from_secs(10 * 60);

/// How long they are at least, though a token names one that is not among them: strangers must not have them read all the time.
const REMEMBERED_AT_LEAST: Duration = Duration::from_secs(10);

/// How long the sign-in provider's endpoints, or a failure to read them, are cached. Anonymous requests do not each
/// reach the provider, and browsers are soon no longer sent to one that is down.
const DISCOVERY_CACHED: Duration = Duration::from_secs(5);

/// How long a provider may take to answer.
const PATIENCE: Duration = Duration::from_secs(10);

/// The largest answer that is taken from a provider.
const ANSWER_BYTES_MAX: usize = 64 << 10;

/// Characters of a provider's error text. An audit entry holds no more.
const EXPLANATION_MAX: usize = 300;

/// Providers whose keys are remembered.
const PROVIDERS_MAX: NonZeroUsize = NonZeroUsize::new(256).expect("it is not zero");

/// The algorithms that are believed. Those with shared secrets are none of them.
const ALGORITHMS: [Algorithm; 8] = [
    Algorithm::RS256,
    Algorithm::RS384,
    Algorithm::RS512,
    Algorithm::PS256,
    Algorithm::PS384,
    Algorithm::PS512,
    Algorithm::ES256,
    Algorithm::ES384,
];

/// What a token says of its bearer.
#[derive(Debug, Clone, Deserialize)]
pub struct Claims {
    pub iss: String,
    pub sub: String,
    #[serde(deserialize_with = "one_or_more")]
    pub aud: Vec<String>,
    #[serde(default)]
    pub azp: Option<String>,
    #[serde(default)]
    pub email: Option<String>,
    #[serde(default)]
    pub amr: Vec<String>,
}

fn one_or_more<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum OneOrMore {
        One(String),
        More(Vec<String>),
    }
    Ok(match OneOrMore::deserialize(deserializer)? {
        OneOrMore::One(one) => vec![one],
        OneOrMore::More(more) => more,
    })
}

/// What a provider publishes about itself.
#[derive(Deserialize)]
pub(crate) struct Discovery {
    issuer: String,
    pub jwks_uri: String,
    #[serde(default)]
    pub authorization_endpoint: String,
    #[serde(default)]
    pub token_endpoint: String,
    pub userinfo_endpoint: Option<String>,
    #[serde(default)]
    pub token_endpoint_auth_methods_supported: Vec<String>,
}

/// The issuer that a token names, which is not believed yet.
pub fn claimed_issuer(token: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Issued {
        iss: String,
    }
    jsonwebtoken::dangerous::insecure_decode::<Issued>(token).ok().map(|data| data.claims.iss)
}

/// Providers' keys, as they were read last.
pub struct Providers {
    /// By URL, and whether it was trusted.
    known: Mutex<LruCache<(String, bool), Known>>,
    /// Of the sign-in provider. The lock is held during a fetch.
    discovery: Arc<tokio::sync::Mutex<Option<CachedDiscovery>>>,
}

struct CachedDiscovery {
    issuer: String,
    until: Instant,
    result: Result<Arc<Discovery>, ProviderError>,
}

#[derive(Clone)]
struct Known {
    /// The last attempt to read the keys, and its error.
    asked: (Instant, Option<ProviderError>),
    /// The last keys that were read. A failed attempt does not replace them.
    keys: Option<(Instant, Arc<JwkSet>)>,
}

impl Default for Providers {
    fn default() -> Self {
        Self { known: Mutex::new(LruCache::new(PROVIDERS_MAX)), discovery: Arc::default() }
    }
}

impl Providers {
    /// The claims of a token that `issuer` has made for one of `audiences`. An issuer that is not `trusted` is asked at
    /// public HTTPS addresses only.
    ///
    /// # Errors
    /// If the token is not valid, or the provider's keys cannot be read.
    pub async fn check<T: DeserializeOwned>(
        &self,
        issuer: &str,
        audiences: &[&String],
        token: &str,
        trusted: bool,
    ) -> Result<T, ProviderError> {
        let wrong =
            |what: &dyn std::fmt::Display| ProviderError::Rejected(format!("the token is not valid: {what}"));
        let header = decode_header(token).map_err(|error| wrong(&token_problem(&error)))?;
        if !ALGORITHMS.contains(&header.alg) {
            return Err(wrong(&"its algorithm is not supported"));
        }
        let keys = self.keys(issuer, header.kid.as_deref(), trusted).await?;
        let key = match &header.kid {
            Some(kid) => keys.find(kid),
            None => keys.keys.first().filter(|_| keys.keys.len() == 1),
        };
        let key = key.ok_or_else(|| wrong(&"it was not signed with one of the provider's keys"))?;
        let key = DecodingKey::from_jwk(key).map_err(|error| wrong(&token_problem(&error)))?;
        let mut validation = Validation::new(header.alg);
        // Some end with a slash.
        validation.set_issuer(&[issuer.to_owned(), format!("{issuer}/")]);
        validation.set_audience(audiences);
        validation.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        validation.validate_nbf = true;
        decode(token, &key, &validation).map(|data| data.claims).map_err(|error| {
            if *error.kind() == ErrorKind::ExpiredSignature {
                ProviderError::Expired
            } else {
                wrong(&token_problem(&error))
            }
        })
    }

    /// What the sign-in provider publishes about itself. One fetch runs at a time.
    pub(crate) async fn discovery(&self, issuer: &str) -> Result<Arc<Discovery>, ProviderError> {
        let mut cache = self.discovery.clone().lock_owned().await;
        if let Some(cached) =
            cache.as_ref().filter(|cached| cached.issuer == issuer && Instant::now() < cached.until)
        {
            return cached.result.clone();
        }
        let issuer = issuer.to_owned();
        // In a task of its own, so that a client cannot cause another fetch by disconnecting.
        let task = tokio::spawn(async move {
            let result = discover(&issuer, true).await.map(Arc::new);
            *cache = Some(CachedDiscovery {
                issuer,
                until: Instant::now() + DISCOVERY_CACHED,
                result: result.clone(),
            });
            result
        });
        task.await.map_err(|error| ProviderError::Unavailable(error.to_string()))?
    }

    async fn keys(
        &self,
        issuer: &str,
        kid: Option<&str>,
        trusted: bool,
    ) -> Result<Arc<JwkSet>, ProviderError> {
        let name = (issuer.to_owned(), trusted);
        let known = self.lock().get(&name).cloned();
        let old = known.as_ref().and_then(|known| known.keys.clone());
        if let Some((at, keys)) = &old
            && at.elapsed() < REMEMBERED
            && kid.is_none_or(|kid| keys.find(kid).is_some())
        {
            return Ok(keys.clone());
        }
        match (known.map(|known| known.asked).filter(|(at, _)| at.elapsed() < REMEMBERED_AT_LEAST), &old) {
            (Some((_, Some(error))), _) => return Err(error),
            (Some((_, None)), Some((_, keys))) => return Ok(keys.clone()),
            _ => {}
        }
        let read =
            async { fetch(&discover(issuer, trusted).await?.jwks_uri, trusted).await.map(Arc::new) }.await;
        let keys = read.as_ref().ok().map(|keys: &Arc<JwkSet>| (Instant::now(), keys.clone())).or(old);
        self.lock().put(name, Known { asked: (Instant::now(), read.as_ref().err().cloned()), keys });
        read
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, LruCache<(String, bool), Known>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Why a token was rejected, in plain words. The library prints only the names of these errors.
fn token_problem(error: &jsonwebtoken::errors::Error) -> String {
    let known = [
        (ErrorKind::InvalidToken, "it is not a JSON Web Token"),
        (ErrorKind::InvalidSignature, "its signature is wrong"),
        (ErrorKind::InvalidAlgorithm, "its algorithm does not match the provider's key"),
        (ErrorKind::InvalidIssuer, "its issuer is not the configured provider"),
        (ErrorKind::InvalidAudience, "its audience is not a configured client ID"),
        (ErrorKind::ImmatureSignature, "its start time is in the future: check both clocks"),
    ];
    let found = known.iter().find(|(kind, _)| kind == error.kind());
    found.map_or_else(|| error.to_string(), |(_, text)| (*text).to_owned())
}

pub(crate) async fn discover(issuer: &str, trusted: bool) -> Result<Discovery, ProviderError> {
    let discovery: Discovery = fetch(&format!("{issuer}/.well-known/openid-configuration"), trusted).await?;
    if discovery.issuer.trim_end_matches('/') != issuer {
        return Err(ProviderError::Unavailable(format!(
            "the provider's issuer is {:?}, not {issuer}",
            discovery.issuer
        )));
    }
    Ok(discovery)
}

pub(crate) async fn fetch<T: DeserializeOwned>(url: &str, trusted: bool) -> Result<T, ProviderError> {
    if !trusted && !outbound::may_be_public(url) {
        return Err(ProviderError::Unavailable(format!("the URL {url} must be a public https address")));
    }
    send(url, client(trusted)?.get(url)).await
}

pub(crate) fn client(trusted: bool) -> Result<reqwest::Client, ProviderError> {
    let public = || outbound::public_client(PATIENCE).map_err(|error| error.to_string());
    if trusted { outbound::sign_on_client(PATIENCE) } else { public() }.map_err(ProviderError::Unavailable)
}

pub(crate) async fn send<T: DeserializeOwned>(
    url: &str,
    request: reqwest::RequestBuilder,
) -> Result<T, ProviderError> {
    let failed = |error: &dyn std::fmt::Display| ProviderError::Unavailable(format!("{url}: {error}"));
    let mut response = request.send().await.map_err(|error| failed(&outbound::explain(error)))?;
    let mut bytes = Vec::new();
    while let Some(piece) = response.chunk().await.map_err(|error| failed(&outbound::explain(error)))? {
        bytes.extend_from_slice(&piece);
        if bytes.len() > ANSWER_BYTES_MAX {
            return Err(failed(&"the response is too long"));
        }
    }
    if !response.status().is_success() {
        let problem: serde_json::Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let cause =
            explanation(problem["error"].as_str().unwrap_or_default(), problem["error_description"].as_str());
        return Err(failed(&format_args!("{} {cause}", response.status())));
    }
    serde_json::from_slice(&bytes).map_err(|_| failed(&"the response is not valid OpenID Connect JSON"))
}

/// The `error` and `error_description` of an OAuth error response (RFC 6749, 4.1.2.1 and 5.2), as one short line.
pub fn explanation(error: &str, description: Option<&str>) -> String {
    let text = description.map_or_else(|| error.to_owned(), |description| format!("{error}: {description}"));
    text.chars().take(EXPLANATION_MAX).map(|letter| if letter.is_control() { ' ' } else { letter }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::{BufRead, BufReader, Write},
        net::TcpListener,
        sync::atomic::{AtomicUsize, Ordering},
    };

    #[tokio::test]
    async fn concurrent_requests_share_one_discovery_and_its_explanation() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let issuer = format!("http://{}", listener.local_addr().expect("an address"));
        let requests = Arc::new(AtomicUsize::new(0));
        let counted = requests.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|line| !line.is_empty())
                    .for_each(drop);
                counted.fetch_add(1, Ordering::SeqCst);
                let body = r#"{"error": "invalid_tenant", "error_description": "no such\ntenant"}"#;
                let head = format!(
                    "HTTP/1.1 400 Bad Request\r\ncontent-length: {}\r\nconnection: close",
                    body.len()
                );
                write!(&stream, "{head}\r\n\r\n{body}").expect("a response");
            }
        });
        let providers = Providers::default();
        let (first, second) = tokio::join!(providers.discovery(&issuer), providers.discovery(&issuer));
        for result in [first, second] {
            assert!(result.is_err_and(|error| error.to_string().ends_with("invalid_tenant: no such tenant")));
        }
        assert_eq!(requests.load(Ordering::SeqCst), 1);
    }
}
