//! The URL of a message broker that receives bucket events.

use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;

/// Each scheme with its port, its port for TLS, and the form of its URL.
const SCHEMES: [(&str, u16, u16, &str); 5] = [
    (
        "amqp",
        5672,
        5671,
        "amqp://[USER@]HOST[:PORT][/VHOST]?exchange=NAME&routing_key=KEY, and to declare the exchange \
         &type=TYPE[&durable=off][&auto_delete=on]",
    ),
    (
        "kafka",
        9092,
        9092,
        "kafka://[USER@]HOST[:PORT][,HOST...]/TOPIC[?sasl=plain, scram-sha-256 or scram-sha-512]",
    ),
    ("mqtt", 1883, 8883, "mqtt://[USER@]HOST[:PORT]/TOPIC"),
    ("nats", 4222, 4222, "nats://[USER@]HOST[:PORT][,HOST...]/SUBJECT"),
    ("redis", 6379, 6379, "redis://[USER@]HOST[:PORT][/DATABASE]?key=KEY[&format=access or namespace]"),
];

/// AMQP's limit. It serves for MQTT and Redis too.
const NAME_BYTES_MAX: usize = 255;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BrokerKind {
    Amqp(Exchange),
    Kafka(Sasl),
    Mqtt,
    Nats,
    Redis { database: u32, format: RedisFormat },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exchange {
    pub vhost: String,
    /// Empty for the default exchange, whose routing key names a queue.
    pub name: String,
    /// The type to declare it with. Without one, it must exist.
    pub kind: Option<String>,
    pub is_durable: bool,
    pub auto_delete: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RedisFormat {
    /// A list of all events.
    Access,
    /// A hash with the last event of each object.
    Namespace,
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
    /// The subject, topic, routing key or Redis key.
    pub topic: String,
}

fn decoded(text: &str) -> String {
    percent_decode_str(text).decode_utf8_lossy().into_owned()
}

/// The options of a URL that have not been used yet.
struct Options(BTreeMap<String, String>);

impl Options {
    fn text(&mut self, name: &str) -> String {
        self.0.remove(name).unwrap_or_default()
    }

    /// The first choice is the default.
    fn choice<T: Copy>(&mut self, name: &str, choices: &[(&str, T)]) -> Result<T, String> {
        let text = self.text(name);
        let found = choices.iter().find(|(word, _)| text.is_empty() || text.eq_ignore_ascii_case(word));
        found.map(|(_, value)| *value).ok_or_else(|| format!("the option {name} has an unknown value"))
    }

    /// The broker's kind and topic.
    fn read(mut self, scheme: &str, path: String) -> Result<(BrokerKind, String), String> {
        let require = |holds: bool, fault: &str| if holds { Ok(()) } else { Err(fault.to_owned()) };
        let fits = |name: &str| name.len() <= NAME_BYTES_MAX && !name.contains(char::is_control);
        let found = match scheme {
            "amqp" => {
                let (name, key) = (self.text("exchange"), self.text("routing_key"));
                let kind = Some(self.text("type")).filter(|kind| !kind.is_empty() && !name.is_empty());
                require(!name.is_empty() || !key.is_empty(), "the URL names no exchange and no routing key")?;
                require(
                    [&name, &key, &path].into_iter().chain(&kind).all(|name| fits(name)),
                    "a name has over 255 bytes",
                )?;
                let is_durable = self.choice("durable", &[("on", true), ("off", false)])?;
                let auto_delete = self.choice("auto_delete", &[("off", false), ("on", true)])?;
                let vhost = if path.is_empty() { "/".to_owned() } else { path };
                (BrokerKind::Amqp(Exchange { vhost, name, kind, is_durable, auto_delete }), key)
            }
            "mqtt" => {
                let is_valid = !path.is_empty() && fits(&path) && !path.contains(['+', '#']);
                require(is_valid, "a topic must have 1 to 255 bytes, and no + or #")?;
                (BrokerKind::Mqtt, path)
            }
            "redis" => {
                let database = if path.is_empty() { Ok(0) } else { path.parse() };
                let database = database.map_err(|_| "the database must be a number")?;
                let (key, formats) = (
                    self.text("key"),
                    [("access", RedisFormat::Access), ("namespace", RedisFormat::Namespace)],
                );
                require(!key.is_empty() && fits(&key), "the key must have 1 to 255 bytes")?;
                (BrokerKind::Redis { database, format: self.choice("format", &formats)? }, key)
            }
            _ => {
                let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
                let is_valid =
                    path.len() <= 249 && path.bytes().all(is_allowed) && !path.split('.').any(str::is_empty);
                require(
                    is_valid,
                    "a subject or topic must have 1 to 249 letters, digits or characters from ._-",
                )?;
                let mechanisms = [
                    ("plain", Sasl::Plain),
                    ("scram-sha-256", Sasl::ScramSha256),
                    ("scram-sha-512", Sasl::ScramSha512),
                ];
                (
                    if scheme == "nats" {
                        BrokerKind::Nats
                    } else {
                        BrokerKind::Kafka(self.choice("sasl", &mechanisms)?)
                    },
                    path,
                )
            }
        };
        self.0.keys().next().map_or(Ok(found), |name| Err(format!("the option {name:?} is unknown")))
    }
}

impl BrokerAddress {
    /// `Ok(None)` if the scheme is not a broker's.
    ///
    /// # Errors
    /// With the cause and the fix.
    pub fn parse(url: &str) -> Result<Option<Self>, String> {
        let Some((given, rest)) = url.trim().split_once("://") else { return Ok(None) };
        let given = given.to_ascii_lowercase();
        let is_given =
            |scheme: &str| given.strip_prefix(scheme).is_some_and(|end| ["", "+tls", "s"].contains(&end));
        let Some((scheme, port, tls_port, form)) = SCHEMES.into_iter().find(|(scheme, ..)| is_given(scheme))
        else {
            return Ok(None);
        };
        let (tls, explain) = (given != scheme, |fault: &str| format!("{fault}: write {form}"));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        let (user, hosts) =
            authority.rsplit_once('@').map_or((None, authority), |(user, hosts)| (Some(user), hosts));
        if user.is_some_and(|user| user.contains(':')) {
            return Err(
                "the URL is shown in listings, so it must not hold the password: pass that with --secret"
                    .to_owned(),
            );
        }
        let servers: Option<Vec<String>> =
            hosts.split(',').map(|host| with_port(host.trim(), if tls { tls_port } else { port })).collect();
        let servers = servers.ok_or_else(|| explain("a host or a port is not valid"))?;
        if servers.len() > 1 && !["kafka", "nats"].contains(&scheme) {
            return Err(explain("this broker takes one host"));
        }
        let pairs = query
            .split('&')
            .filter(|pair| !pair.is_empty())
            .map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        let options =
            Options(pairs.map(|(name, value)| (name.to_ascii_lowercase(), decoded(value))).collect());
        let (kind, topic) = options.read(scheme, decoded(path)).map_err(|fault| explain(&fault))?;
        Ok(Some(Self { kind, tls, user: user.map(decoded), servers, topic }))
    }

    /// Of the first server. An IPv6 address has no brackets.
    pub fn host_and_port(&self) -> (&str, u16) {
        let (host, port) =
            self.servers.first().and_then(|server| server.rsplit_once(':')).unwrap_or_default();
        (host.trim_matches(['[', ']']), port.parse().unwrap_or_default())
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
            ("amqp://host/events", "no exchange"),
            ("amqp://host?exchange=a&durabel=off", "\"durabel\" is unknown"),
            ("mqtt://one,two/events", "one host"),
            ("mqtt://host/events/%23", "no + or #"),
            ("redis://host/events", "must be a number"),
        ] {
            assert!(BrokerAddress::parse(url).is_err_and(|error| error.contains(hint)), "{url}");
        }
    }
}
