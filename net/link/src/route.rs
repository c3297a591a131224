//! Chooses among the ways to a server: through a proxy or directly, to the sync port or to the web port.

use crate::{
    ClientCertificate, Connection, Fingerprint, LinkError, Proxy, Transport,
    dial::{Dial, Origin},
};
use std::{io, time::Duration};
use tokio::{task::JoinSet, time::timeout};

/// How long one way is waited for until the next is tried beside it. QUIC and TCP have both had their turn by then.
const NEXT_WAY: Duration = Duration::from_secs(2);

/// What a device knows about reaching its server.
#[derive(Debug, Clone, Default)]
pub struct Route {
    /// The sync port, as HOST:PORT.
    pub address: String,
    /// The origin of the web app.
    pub web: Option<String>,
    pub proxy: Proxy,
    /// For the web port.
    pub certificate: Option<ClientCertificate>,
    /// The last connection needed the web port, so the sync port gets no head start.
    pub needed_web: bool,
}

enum Way {
    /// QUIC or TCP to the sync port, without a proxy.
    Direct,
    Dial(Box<Dial>),
}

impl Way {
    fn is_web(&self) -> bool {
        matches!(self, Self::Dial(dial) if matches!(**dial, Dial::Web(..)))
    }

    async fn open(
        self,
        address: String,
        known: Option<Fingerprint>,
        by: Option<Transport>,
    ) -> Result<Connection, LinkError> {
        match self {
            Self::Direct => Connection::open(&address, known, by).await,
            Self::Dial(dial) => Connection::by_dial(*dial, known).await,
        }
    }
}

impl Route {
    /// The ways in the order of preference. Direct ways follow a proxy's, because a laptop leaves the proxy's network.
    fn ways(&self, by: Option<Transport>) -> Vec<Way> {
        let allows = |transport: Transport| by.is_none_or(|by| by == transport);
        let sync = Origin::parse(&format!("https://{}", self.address)).ok();
        let sync = sync.filter(|sync| sync.uri.port_u16().is_some() && allows(Transport::Tcp));
        let web =
            self.web.as_deref().and_then(|web| Origin::parse(web).ok()).filter(|_| allows(Transport::Web));
        let web = web.map(|web| web.with_certificate(self.certificate.clone()));
        let dial = |dial: Dial| Way::Dial(Box::new(dial));
        let ways = [
            sync.and_then(|to| self.proxy.via(&to).map(|via| dial(Dial::ProxiedSync(to, via)))),
            web.clone().and_then(|to| self.proxy.via(&to).map(|via| dial(Dial::Web(to, Some(via))))),
            (by != Some(Transport::Web)).then_some(Way::Direct),
            web.map(|to| dial(Dial::Web(to, None))),
        ];
        ways.into_iter().flatten().collect()
    }

    /// Connects by the first way that works, to the server whose certificate is `known` or has never been seen.
    ///
    /// # Errors
    /// If no way works. The error names each of them, unless one led to another server.
    pub async fn connect(
        &self,
        known: Option<Fingerprint>,
        by: Option<Transport>,
    ) -> Result<Connection, LinkError> {
        let mut ways = self.ways(by).into_iter().peekable();
        let (mut attempts, mut errors) = (JoinSet::new(), Vec::new());
        loop {
            if let Some(way) = ways.next() {
                attempts.spawn(way.open(self.address.clone(), known, by));
            }
            if self.needed_web && ways.peek().is_some_and(Way::is_web) {
                continue;
            }
            let Ok(ended) = timeout(NEXT_WAY, attempts.join_next()).await else { continue };
            let Some(ended) = ended else { return Err(summarize(errors)) };
            match ended.map_err(io::Error::other)? {
                Ok(connection) => return Ok(connection),
                Err(error) => errors.push(error),
            }
        }
    }
}

fn summarize(errors: Vec<LinkError>) -> LinkError {
    let (count, mut texts) = (errors.len(), Vec::new());
    for error in errors {
        match error {
            LinkError::Io(error) if count > 1 => texts.push(error.to_string()),
            LinkError::Io(_)
            | LinkError::Malformed(_)
            | LinkError::OtherServer(_)
            | LinkError::Refused(_)
            | LinkError::BadAddress(_)
            | LinkError::Tls(_) => return error,
        }
    }
    if texts.is_empty() { no_web_address() } else { io::Error::other(texts.join("; ")).into() }
}

pub(crate) fn no_web_address() -> LinkError {
    io::Error::other("the web port's address is not known: run \"hf login\" with the URL of the web app")
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_comes_first_and_a_chosen_transport_excludes_the_others() {
        let route = Route {
            address: "files.example.org:9002".to_owned(),
            web: Some("https://files.example.org".to_owned()),
            proxy: Proxy::Url("http://proxy.example.org:3128".to_owned()),
            certificate: None,
            needed_web: false,
        };
        let all = [
            "files.example.org:9002 (through the proxy)",
            "https://files.example.org (web port, through the proxy)",
            "direct",
            "https://files.example.org (web port)",
        ];
        for (by, expected) in [
            (None, all.to_vec()),
            (Some(Transport::Quic), vec![all[2]]),
            (Some(Transport::Tcp), vec![all[0], all[2]]),
            (Some(Transport::Web), vec![all[1], all[3]]),
        ] {
            let name = |way: Way| match way {
                Way::Direct => "direct".to_owned(),
                Way::Dial(dial) => dial.to_string(),
            };
            assert_eq!(route.ways(by).into_iter().map(name).collect::<Vec<_>>(), expected);
        }
    }
}
