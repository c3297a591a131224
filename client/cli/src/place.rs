//! Reads paths on the server: SPACE/PATH, SPACE:PATH, or a local path in a synced folder or a mount.

use holdfast_client_api::Api;
use holdfast_client_daemon::{folders::without_pin, home::Home};
use holdfast_client_desktop::service::Item;
use holdfast_client_engine::{
    error::{Result, plain},
    server::Server,
};
use std::{
    fmt,
    path::{Component, Path},
};

/// A path in a space or in a shared directory.
pub struct Place {
    pub space: String,
    pub path: String,
}

impl Place {
    /// Reads SPACE/PATH or SPACE:PATH, of which the path is not empty.
    ///
    /// # Errors
    /// Where it is none.
    pub async fn of(api: &Api, text: &str) -> Result<Self> {
        let place = Self::of_any(api, text).await?;
        if place.space.is_empty() || place.path.is_empty() {
            return plain(format!("{text} is not a file or folder in a space: write SPACE/PATH"));
        }
        if place.path.split('/').any(|name| ["", ".", ".."].contains(&name)) {
            return plain(format!(
                "{text} is not a valid path: it must not contain an empty name, \".\" or \"..\""
            ));
        }
        if place.path.split('/').next() == Some(".holdfast") {
            return plain(format!(
                "{text} is not a valid path: the name .holdfast is reserved for hf's own files"
            ));
        }
        Ok(place)
    }

    /// The same of what may be a whole space.
    ///
    /// # Errors
    /// Where the server must be asked, and does not answer.
    pub async fn of_any(api: &Api, text: &str) -> Result<Self> {
        let Self { space, path } = Self::as_typed(api, text).await?;
        Ok(Self { path: api.resolve_path(&space, path).await?, space })
    }

    /// [`of_any`](Self::of_any) without changing the path to its stored Unicode form.
    ///
    /// # Errors
    /// If the server does not answer.
    pub async fn as_typed(api: &Api, text: &str) -> Result<Self> {
        let (mut space, mut path) = text.split_once(['/', ':']).unwrap_or((text, ""));
        if text.contains('/') {
            let spaces = api.spaces().await?.spaces;
            let is_own = spaces.iter().any(|known| known.name == space);
            // A directory that is shared has slashes in its name.
            let slashed = format!("{space}/{path}");
            let shared = |name: &str| {
                let rest = slashed.strip_prefix(name).filter(|_| name.contains('/') && !is_own)?;
                (rest.is_empty() || rest.starts_with(['/', ':'])).then_some(rest)
            };
            let found = spaces.iter().filter_map(|known| Some((&known.name, shared(&known.name)?)));
            if let Some((name, rest)) = found.max_by_key(|(name, _)| name.len()) {
                let path = rest.get(1..).unwrap_or_default().trim_end_matches('/').to_owned();
                return Ok(Self { space: name.clone(), path });
            }
        }
        // Any directory may stand for a space; and a file may have a colon.
        if let Some((directory, inside)) = text.split_once(':').filter(|(before, _)| before.contains('/')) {
            let directory = directory.trim_end_matches('/');
            let is_file = api.manifest(space, path.as_bytes(), None).await.is_ok();
            if !is_file && api.names(directory, Vec::new()).await.is_ok() {
                (space, path) = (directory, inside);
            }
        }
        Ok(Self { space: space.to_owned(), path: path.trim_end_matches('/').to_owned() })
    }

    pub fn bytes(&self) -> &[u8] {
        self.path.as_bytes()
    }
}

/// A space, also where it is written as a place that has no path.
pub fn whole(text: &str) -> &str {
    text.trim_end_matches([':', '/'])
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}{}", without_pin(&self.space), if self.path.is_empty() { "" } else { "/" }, self.path)
    }
}

/// Whether a text can only be a local path. A space's name has at least three letters, so `C:` is a drive.
pub fn is_local(text: &str) -> bool {
    Path::new(text).components().next().is_some_and(|first| !matches!(first, Component::Normal(_)))
}

/// The server, and the synced folders through which local paths lead to it.
pub struct Remote<'a> {
    pub home: &'a Home,
    pub api: Api,
    /// A text that names both a local file and a space is an error. Commands that only read take it for the space.
    pub refuses_ambiguity: bool,
}

impl Remote<'_> {
    /// Rewrites a local path in a synced folder or a mount as a path on the server. A text that begins with a space's name stays as it is.
    ///
    /// # Errors
    /// If the text can only be a local path, and is in neither.
    pub async fn on_server(&self, text: &str) -> Result<String> {
        let is_local = is_local(text);
        // Other accounts' folders lead to other servers.
        let (home, path) = (self.home.alone(), Path::new(text));
        let found = match is_local {
            true => Some(Item::at(&home, path)?.server_path()?),
            false => Item::find(&home, path).ok().flatten().and_then(|item| item.server_path().ok()),
        };
        let Some((space, path)) = found else { return Ok(text.to_owned()) };
        let Ok(path) = String::from_utf8(path) else {
            return plain(format!("the path of {text} is not UTF-8 text: rename it, or use the web app"));
        };
        let place = Place { space, path };
        let first = text.split(['/', ':']).next();
        if !is_local
            && self.api.spaces().await?.spaces.iter().any(|space| space.name.split('/').next() == first)
        {
            let is_here = !text.contains(':') && Path::new(text).symlink_metadata().is_ok();
            if is_here && self.refuses_ambiguity && place.to_string() != whole(text) {
                let remote = if text.contains('/') { text.replacen('/', ":", 1) } else { format!("{text}:") };
                return plain(format!(
                    "{text} is both a local path and a path in a space: write ./{text} or {remote}"
                ));
            }
            return Ok(text.to_owned());
        }
        let end = if text.ends_with(std::path::is_separator) && !place.path.is_empty() { "/" } else { "" };
        Ok(format!("{}:{}{end}", place.space, place.path))
    }

    /// A file or folder in a space.
    pub async fn file(&self, text: &str) -> Result<Place> {
        Place::of(&self.api, &self.on_server(text).await?).await
    }

    /// The same, or a whole space.
    pub async fn any(&self, text: &str) -> Result<Place> {
        Place::of_any(&self.api, &self.on_server(text).await?).await
    }

    /// A space or a folder, under the name by which the server opens it as a space.
    pub async fn whole_space(&self, text: &str) -> Result<String> {
        let on_server = self.on_server(text).await?;
        match on_server.split_once(':') {
            Some((share, path)) if on_server != text && without_pin(share) != share && !path.is_empty() => {
                plain(format!(
                    "{text} is a subfolder of a folder shared with you: give the path of the synced folder itself"
                ))
            }
            Some((space, path)) if on_server != text => Ok(whole(&format!("{space}/{path}")).to_owned()),
            Some(_) | None => Ok(whole(&on_server).to_owned()),
        }
    }

    /// The given space, or all that the user owns.
    pub async fn given_or_own(&self, space: Option<&str>) -> Result<Vec<String>> {
        if let Some(space) = space {
            return Ok(vec![self.whole_space(space).await?]);
        }
        let spaces = self.api.spaces().await?.spaces.into_iter();
        Ok(spaces.filter(|space| space.role == "owner").map(|space| space.name).collect())
    }
}
