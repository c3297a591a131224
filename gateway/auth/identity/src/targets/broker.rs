//! The URL of a message broker that receives bucket events.

use percent_encoding::percent_decode_str;

const FORM: &str =
    "write nats://[USER@]HOST[:PORT][,HOST...]/SUBJECT or kafka://[USER@]HOST[:PORT][,HOST...]/TOPIC";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BrokerKind {
    Nats,
    Kafka(Sasl),
}

/// How Kafka checks the user's password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sasl {
    Plain,
    ScramSha256,
    ScramSha512,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerAddress {
    pub kind: BrokerKind,
    pub tls: bool,
    pub user: Option<String>,
    /// Each as `HOST:PORT`.
    pub servers: Vec<String>,
    /// The NATS subject or the Kafka topic.
    pub topic: String,
}

impl BrokerAddress {
    /// `Ok(None)` if the scheme is not a broker's.
    ///
    /// # Errors
    /// With the cause and the fix.
    pub fn parse(url: &str) -> Result<Option<Self>, String> {
        let Some((scheme, rest)) = url.trim().split_once("://") else { return Ok(None) };
        let scheme = scheme.to_ascii_lowercase();
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let query = query.to_ascii_lowercase();
        let (kind, port) = match (scheme.strip_suffix("+tls").unwrap_or(&scheme), &*query) {
            ("nats", "") => (BrokerKind::Nats, 4222),
            ("kafka", "" | "sasl=plain") => (BrokerKind::Kafka(Sasl::Plain), 9092),
            ("kafka", "sasl=scram-sha-256") => (BrokerKind::Kafka(Sasl::ScramSha256), 9092),
            ("kafka", "sasl=scram-sha-512") => (BrokerKind::Kafka(Sasl::ScramSha512), 9092),
            ("nats", _) => return Err("a NATS URL takes no options".to_owned()),
            ("kafka", _) => {
                return Err(
                    "a Kafka URL takes one option: sasl=plain, scram-sha-256 or scram-sha-512".to_owned()
                );
            }
            _ => return Ok(None),
        };
        let (authority, topic) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, hosts) =
            authority.rsplit_once('@').map_or((None, authority), |(user, hosts)| (Some(user), hosts));
        if user.is_some_and(|user| user.contains(':')) {
            return Err(
                "the URL is shown in listings, so it must not hold the password: pass that with --secret"
                    .to_owned(),
            );
        }
        let servers: Option<Vec<String>> =
            hosts.split(',').map(|host| with_port(host.trim(), port)).collect();
        let servers = servers.ok_or_else(|| format!("a host or a port is not valid: {FORM}"))?;
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
        if topic.len() > 249 || !topic.bytes().all(is_allowed) || topic.split('.').any(str::is_empty) {
            return Err(format!(
                "a subject or topic must have 1 to 249 letters, digits or characters from ._-: {FORM}"
            ));
        }
        let user = user.map(|user| percent_decode_str(user).decode_utf8_lossy().into_owned());
        Ok(Some(Self { kind, tls: scheme.ends_with("+tls"), user, servers, topic: topic.to_owned() }))
    }
}

fn with_port(host: &str, default: u16) -> Option<String> {
    let url = reqwest::Url::parse(&format!("broker://{host}")).ok()?;
    Some(format!("{}:{}", url.host_str().filter(|host| !host.is_empty())?, url.port().unwrap_or(default)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_names_servers_user_and_topic() {
        let address = BrokerAddress::parse("kafka+tls://a%40b@one,[::1]:9093/s3.events?sasl=SCRAM-SHA-512");
        let expected = BrokerAddress {
            kind: BrokerKind::Kafka(Sasl::ScramSha512),
            tls: true,
            user: Some("a@b".to_owned()),
            servers: vec!["one:9092".to_owned(), "[::1]:9093".to_owned()],
            topic: "s3.events".to_owned(),
        };
        assert_eq!(address, Ok(Some(expected)));
        assert_eq!(BrokerAddress::parse("https://example.org/hook"), Ok(None));
    }

    #[test]
    fn a_wrong_url_is_explained() {
        for (url, hint) in [
            ("nats://host", "subject or topic"),
            ("nats://host/events.>", "subject or topic"),
            ("nats:///events", "a host or a port"),
            ("kafka://host:99999/events", "a host or a port"),
            ("kafka://user:password@host/events", "--secret"),
            ("kafka://host/events?sasl=gssapi", "scram-sha-256"),
        ] {
            assert!(BrokerAddress::parse(url).is_err_and(|error| error.contains(hint)), "{url}");
        }
    }
}
