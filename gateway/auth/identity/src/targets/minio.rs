//! Translates MinIO's `MINIO_NOTIFY_TYPE_SETTING[_ID]` variables into targets, and its ARNs into their names.

use super::{EventFormat, Webhook};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

pub const PREFIX: &str = "MINIO_NOTIFY_";

/// The id of a target whose variables have none.
const DEFAULT_ID: &str = "_";

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// The name of the target that MinIO calls `id` and `kind`. MinIO allows one id for several kinds.
fn name_of(id: &str, kind: &str) -> String {
    if kind == "webhook" { id.to_owned() } else { format!("{id}.{kind}") }
}

/// The name of the target in `arn:minio:sqs:REGION:ID:TYPE`.
pub fn name_in(arn: &str) -> Option<String> {
    match arn.split(':').collect::<Vec<_>>()[..] {
        ["arn", "minio", "sqs", _, id, kind] if !id.is_empty() && !kind.is_empty() => Some(name_of(id, kind)),
        _ => None,
    }
}

fn escaped(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

fn is_on(value: &str) -> bool {
    ["on", "true", "1", "t", "enabled"].iter().any(|word| value.eq_ignore_ascii_case(word))
}

/// The variables of one target.
struct Settings<'a> {
    variables: &'a BTreeMap<String, String>,
    kind: &'a str,
    id: &'a str,
    /// The variables that were looked at.
    read: RefCell<BTreeSet<String>>,
}

impl<'a> Settings<'a> {
    fn variable(&self, setting: &str) -> String {
        let suffix = if self.id == DEFAULT_ID { String::new() } else { format!("_{}", self.id) };
        format!("{PREFIX}{}_{setting}{suffix}", self.kind)
    }

    fn get(&self, setting: &str) -> Option<&'a str> {
        self.read.borrow_mut().insert(self.variable(setting));
        self.variables
            .get(&self.variable(setting))
            .map(|value| value.trim())
            .filter(|value| !value.is_empty())
    }

    fn required(&self, setting: &str) -> Result<&'a str, String> {
        self.get(setting).ok_or_else(|| format!("{} is not set", self.variable(setting)))
    }

    fn is_on(&self, setting: &str) -> bool {
        self.get(setting).is_some_and(is_on)
    }

    /// The URL and the secret.
    fn translate(&self) -> Result<(String, Option<String>), String> {
        let start = |scheme: &str, tls: bool, user: Option<&str>, hosts: &str| {
            let user = user.map(|user| format!("{}@", escaped(user))).unwrap_or_default();
            format!("{scheme}{}://{user}{hosts}", if tls { "+tls" } else { "" })
        };
        let option = |setting| escaped(self.get(setting).unwrap_or_default());
        let switch = |setting| if self.is_on(setting) { "on" } else { "off" };
        let (url, secret) = match self.kind {
            "WEBHOOK" => (self.required("ENDPOINT")?.to_owned(), self.get("AUTH_TOKEN")),
            "AMQP" => {
                let mut url = reqwest::Url::parse(self.required("URL")?)
                    .map_err(|error| format!("{}: {error}", self.variable("URL")))?;
                let password = url
                    .password()
                    .map(|password| percent_decode_str(password).decode_utf8_lossy().into_owned());
                url.set_password(None).map_err(|()| format!("{} names no host", self.variable("URL")))?;
                url.set_query(Some(&format!(
                    "exchange={}&routing_key={}&type={}&durable={}&auto_delete={}",
                    option("EXCHANGE"),
                    option("ROUTING_KEY"),
                    option("EXCHANGE_TYPE"),
                    switch("DURABLE"),
                    switch("AUTO_DELETED")
                )));
                return Ok((url.into(), password));
            }
            "KAFKA" => {
                let login =
                    self.get("SASL_USERNAME").zip(self.get("SASL_PASSWORD")).filter(|_| self.is_on("SASL"));
                let start = start("kafka", self.is_on("TLS"), login.unzip().0, self.required("BROKERS")?);
                let sasl = match self.get("SASL_MECHANISM") {
                    Some("sha256") => "?sasl=scram-sha-256",
                    Some("sha512") => "?sasl=scram-sha-512",
                    Some(_) | None => "",
                };
                (format!("{start}/{}{sasl}", escaped(self.required("TOPIC")?)), login.unzip().1)
            }
            "MQTT" => {
                let (scheme, host) = self.required("BROKER")?.split_once("://").unwrap_or_default();
                let tls = ["ssl", "tls", "tcps", "mqtts"].contains(&scheme);
                if !tls && !["tcp", "mqtt"].contains(&scheme) {
                    return Err(format!("{} must begin with tcp:// or ssl://", self.variable("BROKER")));
                }
                let start = start("mqtt", tls, self.get("USERNAME"), host.trim_end_matches('/'));
                (
                    format!("{start}/{}", escaped(self.required("TOPIC")?).replace("%2F", "/")),
                    self.get("PASSWORD"),
                )
            }
            "NATS" if !self.is_on("JETSTREAM") => {
                return Err(format!(
                    "only JetStream acknowledges events: create a stream, and set {}=on",
                    self.variable("JETSTREAM")
                ));
            }
            "NATS" => {
                let start = start("nats", self.is_on("TLS"), self.get("USERNAME"), self.required("ADDRESS")?);
                (
                    format!("{start}/{}", escaped(self.required("SUBJECT")?)),
                    self.get("PASSWORD").or(self.get("TOKEN")),
                )
            }
            "REDIS" => {
                let start = start("redis", false, self.get("USER"), self.required("ADDRESS")?);
                let (key, format) =
                    (escaped(self.required("KEY")?), escaped(self.get("FORMAT").unwrap_or("namespace")));
                (format!("{start}?key={key}&format={format}"), self.get("PASSWORD"))
            }
            _ => {
                return Err(
                    "Holdfast sends events only to webhooks, AMQP, Kafka, MQTT, NATS and Redis".to_owned()
                );
            }
        };
        Ok((url, secret.map(str::to_owned)))
    }
}

fn enabled(variables: &BTreeMap<String, String>) -> impl Iterator<Item = Settings<'_>> {
    variables.iter().filter(|(_, value)| is_on(value.trim())).filter_map(|(name, _)| {
        let (kind, rest) = name.strip_prefix(PREFIX)?.split_once('_')?;
        let id = if rest == "ENABLE" { DEFAULT_ID } else { rest.strip_prefix("ENABLE_")? };
        Some(Settings { variables, kind, id, read: RefCell::new(BTreeSet::from([name.clone()])) })
    })
}

/// The variables that no enabled target reads: mistyped ones, and settings that Holdfast does not have.
pub fn unused(variables: &BTreeMap<String, String>) -> Vec<&str> {
    let read = enabled(variables).flat_map(|settings| {
        let _reported_with_the_target = settings.translate();
        settings.read.take()
    });
    let read: BTreeSet<String> = read.collect();
    variables
        .keys()
        .filter(|name| name.starts_with(PREFIX) && !read.contains(*name))
        .map(String::as_str)
        .collect()
}

/// The targets that the variables enable. An error names the target and the cause, and has no secret.
pub fn targets(variables: &BTreeMap<String, String>) -> Vec<Result<Webhook, String>> {
    let target = |settings: Settings<'_>| {
        let (id, kind) = (settings.id, settings.kind.to_ascii_lowercase());
        match settings.translate() {
            Ok((url, token)) => {
                Ok(Webhook { name: name_of(id, &kind), url, token, format: EventFormat::Minio })
            }
            Err(cause) => Err(format!("the event target arn:minio:sqs::{id}:{kind} is left out: {cause}")),
        }
    };
    enabled(variables).map(target).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::targets::{BrokerAddress, BrokerKind};
    use proptest::prelude::*;

    fn target(kind: &str, settings: &[(&str, &str)]) -> Result<Webhook, String> {
        let all = settings.iter().chain(&[("ENABLE", "on")]);
        targets(
            &all.map(|(name, value)| (format!("{PREFIX}{kind}_{name}_A_1"), (*value).to_owned())).collect(),
        )
        .remove(0)
    }

    #[test]
    fn variables_become_a_url_and_a_secret() {
        let kafka = [
            ("BROKERS", "a:1,b:2"),
            ("TOPIC", "t"),
            ("TLS", "on"),
            ("SASL", "on"),
            ("SASL_MECHANISM", "sha512"),
        ];
        let kafka =
            target("KAFKA", &[&kafka[..], &[("SASL_USERNAME", "a@b"), ("SASL_PASSWORD", "p")]].concat())
                .unwrap();
        assert_eq!(
            (&*kafka.url, kafka.token.as_deref()),
            ("kafka+tls://a%40b@a:1,b:2/t?sasl=scram-sha-512", Some("p"))
        );
        assert_eq!(Some(kafka.name), name_in("arn:minio:sqs:eu:A_1:kafka"));
        let amqp = target("AMQP", &[("URL", "amqps://u:p%2F@h/v"), ("ROUTING_KEY", "q")]).unwrap();
        assert!(
            amqp.url.starts_with("amqps://u@h/v?") && amqp.token.as_deref() == Some("p/"),
            "{}",
            amqp.url
        );
        assert!(target("POSTGRES", &[]).is_err_and(|error| error.contains("A_1:postgres")));
        assert!(
            target("REDIS", &[("ADDRESS", "h")])
                .is_err_and(|error| error.contains("MINIO_NOTIFY_REDIS_KEY_A_1"))
        );
    }

    #[test]
    fn mistyped_variables_are_named() {
        let names = ["WEBHOOK_ENABLE_A", "WEBHOOK_ENDPOINT_A", "WEBHOOK_AUTHTOKEN_A", "WEBHOOK_ENABLED_B"];
        let variables = names.map(|name| (format!("{PREFIX}{name}"), "on".to_owned())).into();
        assert_eq!(
            unused(&variables),
            ["MINIO_NOTIFY_WEBHOOK_AUTHTOKEN_A", "MINIO_NOTIFY_WEBHOOK_ENABLED_B"]
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_name_survives_the_url(name in "[a-z][a-z/?&=%@:, é]{0,12}[a-z]") {
            let parsed = |kind, settings: &[(&str, &str)]| {
                BrokerAddress::parse(&target(kind, settings).unwrap().url).unwrap().unwrap()
            };
            let mqtt = parsed("MQTT", &[("BROKER", "tcp://h"), ("TOPIC", &name), ("USERNAME", &name)]);
            prop_assert_eq!((&mqtt.topic, mqtt.user.as_ref()), (&name, Some(&name)));
            prop_assert_eq!(&parsed("REDIS", &[("ADDRESS", "h:1"), ("KEY", &name)]).topic, &name);
            let amqp = parsed("AMQP", &[("URL", "amqp://h"), ("EXCHANGE", &name)]).kind;
            prop_assert!(matches!(amqp, BrokerKind::Amqp(exchange) if exchange.name == name), "{}", name);
        }
    }
}
