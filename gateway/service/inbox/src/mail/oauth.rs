//! Gets the access token for a mail server with OAuth's client credentials grant (RFC 6749, section 4.4).

use holdfast_gateway_common::outbound::{explain, sign_on_client};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;
use url::form_urlencoded::Serializer;

/// The scope of Microsoft 365's SMTP service.
pub const SCOPE_DEFAULT: &str = "https://outlook.office365.com/.default";

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 64 << 10;
const CAUSE_CHARS_MAX: usize = 300;

/// The client secret is the password in the mail settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OAuth {
    pub token_url: String,
    pub client_id: String,
    pub scope: String,
}

impl OAuth {
    /// The error is a sentence without secrets.
    pub(super) async fn access_token(&self, secret: &str) -> Result<String, String> {
        self.request(secret).await.map_err(|cause| {
            let cause = cause.replace(secret, "(hidden)");
            let cause: String =
                cause.chars().filter(|letter| !letter.is_control()).take(CAUSE_CHARS_MAX).collect();
            format!("cannot get an OAuth token for the mail server: {cause}")
        })
    }

    async fn request(&self, secret: &str) -> Result<String, String> {
        let fields = [
            ("grant_type", "client_credentials"),
            ("client_id", &self.client_id),
            ("client_secret", secret),
            ("scope", &self.scope),
        ];
        let form = Serializer::new(String::new()).extend_pairs(fields).finish();
        let request = sign_on_client(TIMEOUT)?.post(&self.token_url).body(form);
        let request = request.header("content-type", "application/x-www-form-urlencoded");
        let (mut response, mut body) = (request.send().await.map_err(explain)?, Vec::new());
        while body.len() <= RESPONSE_BYTES_MAX
            && let Some(piece) = response.chunk().await.map_err(explain)?
        {
            body.extend_from_slice(&piece);
        }
        let answer: Value = serde_json::from_slice(&body).unwrap_or_default();
        match answer["access_token"].as_str() {
            Some(token) if response.status().is_success() => Ok(token.to_owned()),
            _ => {
                let cause = answer["error_description"].as_str().or(answer["error"].as_str());
                Err(format!("{}: {}", response.status(), cause.unwrap_or("check the token URL")))
            }
        }
    }
}
