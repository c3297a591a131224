//! The query string of a request.

use percent_encoding::percent_decode_str;

/// A request's query with names and values decoded once, as s3s reads them.
#[derive(Debug, Clone, Default)]
pub struct Query(pub Vec<(String, String)>);

impl Query {
    pub fn parse(text: &str) -> Self {
        let decode =
            |text: &str| percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned();
        let pair = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            (decode(name), decode(value))
        };
        Self(text.split('&').filter(|pair| !pair.is_empty()).map(pair).collect())
    }

    /// The query of a listing.
    pub fn of_prefix(prefix: &str) -> Self {
        Self(vec![("prefix".to_owned(), prefix.to_owned())])
    }

    /// Says what holds where the query does not say it.
    pub fn add(&mut self, name: &str, value: impl ToString) {
        if self.get(name).is_none() {
            self.0.push((name.to_owned(), value.to_string()));
        }
    }

    pub fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }
}
