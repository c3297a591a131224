//! The state of one request: its caller, and the spaces, entries and locks that it has looked up.

use crate::{
    PREFIX,
    error::{Failure, Result, fail},
    propfind::PropertyName,
    share_names,
};
use dav_server::davpath::DavPath;
use holdfast_boxed::boxed;
use holdfast_gateway_bucket::GatewayError;
use holdfast_gateway_common::BasePath;
use holdfast_gateway_files::{Caller, CustomProperties, Entry, Files, Locks, Space};
use hyper::{Method, StatusCode};
use std::{
    collections::HashMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

/// A URL below `/dav/`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Location {
    /// The first name. Empty for the list of spaces.
    pub space: String,
    /// The path in the space, without a slash at either end.
    pub path: Vec<u8>,
}

impl Location {
    pub fn of(path: &DavPath) -> Result<Self> {
        let Some(path) = str::from_utf8(path.as_bytes()).ok().and_then(|path| path.strip_prefix('/')) else {
            return fail(StatusCode::BAD_REQUEST, "a path must be UTF-8 and start with /dav/");
        };
        let (space, path) = path.split_once('/').unwrap_or((path, ""));
        Ok(Self { space: space.to_owned(), path: path.trim_end_matches('/').into() })
    }

    pub fn parse(url_path: &str) -> Result<Self> {
        Self::of(&dav_path(url_path, PREFIX)?)
    }

    /// The percent-encoded path of the URL.
    pub fn url(&self) -> String {
        let encode = |name: &[u8]| {
            percent_encoding::percent_encode(name, percent_encoding::NON_ALPHANUMERIC).to_string()
        };
        let names: Vec<String> = self.path.split(|byte| *byte == b'/').map(encode).collect();
        format!("{PREFIX}/{}/{}", encode(self.space.as_bytes()), names.join("/"))
    }

    /// The path that dav-server shows to the client.
    pub fn shown(&self, base: &BasePath) -> Result<DavPath> {
        dav_path(&format!("{base}{}", self.url()), &format!("{base}{PREFIX}"))
    }

    pub fn is_root(&self) -> bool {
        self.space.is_empty()
    }
}

fn dav_path(url_path: &str, prefix: &str) -> Result<DavPath> {
    let path = DavPath::new(url_path).and_then(|mut path| path.set_prefix(prefix).map(|()| path));
    path.or_else(|_| fail(StatusCode::BAD_REQUEST, "a path must be percent-encoded and start with /dav/"))
}

/// What dav-server's callbacks cannot see of the request.
pub(crate) struct Asked {
    pub base: BasePath,
    pub method: Method,
    pub target: Location,
    /// The end of a GET's range.
    pub range_end: Option<u64>,
    /// The properties that a PROPFIND names, unless it wants all.
    pub properties: Option<Vec<PropertyName>>,
    /// The bytes used and the quota, if a PROPFIND wants them.
    pub quota: Option<(u64, Option<u64>)>,
}

#[derive(Default)]
pub(crate) struct Cache {
    spaces: HashMap<String, Space>,
    entries: HashMap<Location, Option<Entry>>,
    locks: HashMap<String, Arc<Locks>>,
    /// The properties of the entries in the page that is being listed.
    pub properties: HashMap<Location, CustomProperties>,
    /// The tokens that the request presents, and that of a lock which it has taken.
    pub lock_tokens: Vec<String>,
    failure: Option<Failure>,
}

pub(crate) struct Session {
    pub files: Files,
    pub caller: Caller,
    pub asked: Asked,
    cache: Mutex<Cache>,
}

impl Session {
    pub fn new(files: Files, caller: Caller, asked: Asked) -> Self {
        Self { files, caller, asked, cache: Mutex::default() }
    }

    pub fn cache(&self) -> MutexGuard<'_, Cache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Remembers the first failure of a callback, which then replaces or breaks the response. dav-server would take
    /// it for a missing file, or leave entries out of a listing, and a client might delete its own copies.
    pub fn record<T>(&self, result: Result<T>) -> Option<T> {
        match result {
            Ok(value) => Some(value),
            Err(failure) => {
                self.cache().failure.get_or_insert(failure);
                None
            }
        }
    }

    pub fn take_failure(&self) -> Option<Failure> {
        self.cache().failure.take()
    }

    /// The name in `/dav/` and the id of each space.
    #[boxed]
    pub async fn spaces(&self) -> Result<Vec<(String, String)>> {
        let spaces = self.files.space_overview(&self.caller).await?;
        let names = share_names::of(self.files.gateway().meta(), &self.caller.user, &spaces).await;
        Ok(names.map_err(GatewayError::from)?)
    }

    #[boxed]
    pub async fn space(&self, at: &Location) -> Result<Space> {
        let tokens = self.cache().lock_tokens.clone();
        if let Some(space) = self.cache().spaces.get(&at.space) {
            return Ok(space.clone().with_lock_tokens(tokens));
        }
        let mut id = at.space.clone();
        if id.ends_with(')') {
            id = self.spaces().await?.into_iter().find(|(name, _)| *name == id).map_or(id, |(_, id)| id);
        }
        let space = self.files.open(&self.caller, &id).await?;
        self.cache().spaces.insert(at.space.clone(), space.clone());
        Ok(space.with_lock_tokens(tokens))
    }

    /// The entry at a path inside a space, as this request first saw it.
    #[boxed]
    pub async fn entry(&self, at: &Location) -> Result<Option<Entry>> {
        if let Some(entry) = self.cache().entries.get(at) {
            return Ok(entry.clone());
        }
        let entry = self.space(at).await?.stat(&at.path).await?;
        self.cache().entries.insert(at.clone(), entry.clone());
        Ok(entry)
    }

    #[boxed]
    pub async fn locks(&self, at: &Location) -> Result<Arc<Locks>> {
        if let Some(locks) = self.cache().locks.get(&at.space) {
            return Ok(locks.clone());
        }
        let locks = Arc::new(self.space(at).await?.locks().await?);
        self.cache().locks.insert(at.space.clone(), locks.clone());
        Ok(locks)
    }
}
