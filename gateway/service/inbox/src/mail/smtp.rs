//! One connection to the mail server. It tells a failure of the server from the refusal of one mail.

use super::{Security, Settings};
use holdfast_gateway_common::outbound::{plain_cause, verify_chain};
use lettre::{
    Message,
    transport::smtp::{
        Error,
        authentication::{Credentials, Mechanism},
        client::{AsyncSmtpConnection, Certificate, CertificateStore, TlsParameters},
        commands::{Data, Mail, Rcpt, Rset},
        extension::ClientId,
    },
};
use std::time::Duration;
use tokio::time::timeout;
use url::Url;

/// For connecting with TLS and login, and for the reset after a refusal.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(20);

/// For one mail. Servers may scan a mail before they answer.
pub(super) const SEND_TIMEOUT: Duration = Duration::from_secs(60);

const QUIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Characters of a server's answer that are stored and logged.
const ANSWER_CHARS_MAX: usize = 300;

const TIMED_OUT: &str = "the mail server did not answer in time: check its host, port and security setting";

pub(super) enum Failure {
    /// No mail can be sent over this connection.
    Server(String),
    /// This mail may be accepted later.
    Deferred(String),
    /// This mail will never be accepted.
    Refused(String),
}

impl Failure {
    pub fn into_text(self) -> String {
        match self {
            Self::Server(text) | Self::Deferred(text) | Self::Refused(text) => text,
        }
    }

    fn of_server(error: Error) -> Self {
        Self::Server(describe(&error))
    }

    /// A refusal of the content is often a sending limit or a filter that an operator can fix, so it is retried.
    fn of_content(error: Error) -> Self {
        match Self::of_mail(error) {
            Self::Refused(text) | Self::Deferred(text) => Self::Deferred(text),
            Self::Server(text) => Self::Server(text),
        }
    }

    fn of_mail(error: Error) -> Self {
        // 421 closes the connection, and 530 asks for a login or TLS. Neither is about this mail.
        match error.status().map(|code| code.to_string()).as_deref() {
            None | Some("421" | "530") => Self::of_server(error),
            Some(code) if error.is_permanent() && !is_policy(code, &error.to_string()) => {
                Self::Refused(describe(&error))
            }
            Some(_) => Self::Deferred(describe(&error)),
        }
    }
}

/// Whether a permanent refusal comes from the server's policy, such as a denial of relaying. It would hit every mail, and
/// an operator can fix it. Enhanced status codes 5.1 are about an address, and 5.7 about policy (RFC 3463).
fn is_policy(code: &str, answer: &str) -> bool {
    let has_status = |class: &str| answer.split_whitespace().any(|word| word.starts_with(class));
    !has_status("5.1.") && (code == "554" || has_status("5.7.") || answer.to_lowercase().contains("relay"))
}

fn describe(error: &Error) -> String {
    let text = plain_cause(&error.to_string());
    text.chars().filter(|character| !character.is_control()).take(ANSWER_CHARS_MAX).collect()
}

/// Blocks while it reads the host's CA certificates.
fn tls_parameters(host: String, ca: Option<String>) -> Result<TlsParameters, Error> {
    let builder = TlsParameters::builder(host);
    match ca {
        // lettre refuses most self-signed certificates. It still checks the handshake's signature, and `Connection::connect`
        // checks the chain before it sends a password or a mail.
        Some(ca) => builder
            .dangerous_accept_invalid_certs(true)
            .certificate_store(CertificateStore::None)
            .add_root_certificate(Certificate::from_pem(ca.as_bytes())?)
            .build(),
        None => builder.build(),
    }
}

pub(super) struct Connection(AsyncSmtpConnection);

impl Connection {
    pub async fn open(settings: &Settings) -> Result<Self, Failure> {
        let tls = if settings.security == Security::None {
            None
        } else {
            let (host, ca) = (settings.host.clone(), settings.ca_pem.clone());
            let built = tokio::task::spawn_blocking(move || tls_parameters(host, ca)).await;
            Some(built.map_err(|error| Failure::Server(error.to_string()))?.map_err(Failure::of_server)?)
        };
        match timeout(CONNECT_TIMEOUT, Self::connect(settings, tls)).await {
            Ok(connected) => connected,
            Err(_) => Err(Failure::Server(TIMED_OUT.to_owned())),
        }
    }

    async fn connect(settings: &Settings, tls: Option<TlsParameters>) -> Result<Self, Failure> {
        let domain = Url::parse(&settings.web_url).ok().and_then(|url| url.domain().map(str::to_owned));
        let hello = domain.map(ClientId::Domain).unwrap_or_default();
        let (at_once, later) = if settings.security == Security::Tls { (tls, None) } else { (None, tls) };
        let server = (settings.host.clone(), settings.port);
        let mut connection = AsyncSmtpConnection::connect_tokio1(server, None, &hello, at_once, None)
            .await
            .map_err(Failure::of_server)?;
        if let Some(tls) = later {
            connection.starttls(tls, &hello).await.map_err(Failure::of_server)?;
        }
        if let Some(ca) = settings.ca_pem.as_ref().filter(|_| settings.security != Security::None) {
            let chain = connection.certificate_chain().map_err(Failure::of_server)?;
            verify_chain(ca, &settings.host, chain).map_err(Failure::Server)?;
        }
        if let (Some(user), Some(password), true) =
            (&settings.username, &settings.password, connection.is_encrypted())
        {
            let (mechanisms, secret): (&[Mechanism], _) = match &settings.oauth {
                Some(oauth) => {
                    (&[Mechanism::Xoauth2], oauth.access_token(password).await.map_err(Failure::Server)?)
                }
                None => (&[Mechanism::Plain, Mechanism::Login], password.clone()),
            };
            connection
                .auth(mechanisms, &Credentials::new(user.clone(), secret))
                .await
                .map_err(Failure::of_server)?;
        }
        Ok(Self(connection))
    }

    pub async fn send(&mut self, message: &Message) -> Result<(), Failure> {
        timeout(SEND_TIMEOUT, self.transfer(message))
            .await
            .unwrap_or_else(|_| Err(Failure::Server(TIMED_OUT.to_owned())))
    }

    async fn transfer(&mut self, message: &Message) -> Result<(), Failure> {
        let envelope = message.envelope();
        self.0.command(Mail::new(envelope.from().cloned(), Vec::new())).await.map_err(Failure::of_server)?;
        for to in envelope.to() {
            self.0.command(Rcpt::new(to.clone(), Vec::new())).await.map_err(Failure::of_mail)?;
        }
        self.0.command(Data).await.map_err(Failure::of_content)?;
        self.0.message(&message.formatted()).await.map(drop).map_err(Failure::of_content)
    }

    /// Prepares for the next mail after a refusal. Returns false if the connection is no longer usable.
    pub async fn reset(&mut self) -> bool {
        matches!(timeout(CONNECT_TIMEOUT, self.0.command(Rset)).await, Ok(Ok(_)))
    }

    pub async fn close(mut self) {
        let _closed = timeout(QUIT_TIMEOUT, self.0.abort()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_of_relaying_is_not_a_refusal_of_the_recipient() {
        for (code, answer, expected) in [
            ("554", "transaction failed", true),
            ("550", "5.7.1 Client host rejected", true),
            ("550", "Relay not permitted", true),
            ("550", "5.1.1 User unknown in relay recipient table", false),
            ("550", "no such mailbox at 10.5.7.1", false),
        ] {
            assert_eq!(is_policy(code, &format!("permanent error ({code}): {answer}")), expected, "{answer}");
        }
    }
}
