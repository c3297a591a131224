//! Reads everything that one person can get from a space, through every front end.

use super::history;
use crate::client::{Web, each, ok};
use holdfast_client_link::Connection;
use holdfast_e2e::{Client, SOON, devices::World, door};
use holdfast_proto::sync::{Fetch, ListNames, Range, call::Call, reply::Reply};
use std::collections::{BTreeMap, BTreeSet};
use tokio::runtime::Runtime;

pub struct Reader {
    pub name: &'static str,
    pub web: Web,
    pub dav: Web,
    pub s3: Client,
    runtime: Runtime,
    connection: Connection,
}

/// What one front end has shown.
#[derive(Debug, Default)]
pub struct Seen {
    /// Relative to the bucket, with those in the trash and in the history.
    pub paths: BTreeSet<String>,
    pub texts: BTreeSet<String>,
}

impl Reader {
    pub fn new(world: &World, name: &'static str) -> Self {
        let (web, runtime) = (Web::new_user(world, name), Runtime::new().expect("a runtime"));
        let key = ok(web.send("POST", "/account/keys", b""));
        let [access, secret] = ["access_key", "secret_key"].map(|field| key[field].as_str().expect("a key"));
        let s3 = Client::with_keys(&world.server.as_ref().expect("it runs").s3, access, secret);
        let connection = runtime.block_on(async {
            let connection = Connection::open(&world.sync, None, None).await.expect("a connection");
            door::sign_in(&connection, door::pair(&connection, name).await).await;
            connection
        });
        Self { name, dav: web.program(name), web, s3, runtime, connection }
    }

    /// What each front end shows of `bucket`, or of its folder `top`. `guesses` are paths that are tried even if no listing has them.
    pub fn read(&self, bucket: &str, top: Option<&str>, guesses: &[&String]) -> Vec<(&'static str, Seen)> {
        let (space, above) = top
            .map_or((bucket.to_owned(), String::new()), |top| (format!("{bucket}/{top}"), format!("{top}/")));
        let (keys, guesses) =
            (guesses, Vec::from_iter(guesses.iter().filter_map(|path| path.strip_prefix(&above))));
        let mut all = vec![("web", self.by_web(&space, &guesses)), ("sync", self.by_sync(&space, &guesses))];
        let name = top.map_or(format!("{bucket}%20"), str::to_owned);
        for (way, root) in [("WebDAV", "/dav/"), ("apps", "/remote.php/webdav/")] {
            let roots = match (way, top) {
                ("WebDAV", None) => vec![format!("{root}{bucket}/")],
                _ => self.folders_named(root, &name),
            };
            all.push((way, self.by_dav(&roots, &guesses)));
        }
        if top.is_none() {
            all.push(("S3", self.by_s3(bucket, &guesses)));
        } else {
            // A share gives no access through S3.
            for key in keys.iter().map(|key| key.as_str()).chain([""]) {
                assert_eq!(self.s3.request("GET", &format!("/{bucket}/{key}"), &[], b"").status, 403);
            }
        }
        for (_, seen) in &mut all {
            seen.paths = seen.paths.iter().map(|path| format!("{above}{path}")).collect();
        }
        all
    }

    fn by_web(&self, space: &str, guesses: &[&str]) -> Seen {
        let (mut seen, mut folders) = (Seen::default(), vec![String::new()]);
        while let Some(folder) = folders.pop() {
            for entry in ok(self.web.get("/files", &[("space", space), ("path", &folder)]))["entries"]
                .as_array()
                .expect("a list")
            {
                let path = format!("{folder}/{}", entry["name"].as_str().expect("a name"))
                    .trim_start_matches('/')
                    .to_owned();
                if entry["kind"] == "folder" {
                    folders.push(path);
                } else {
                    seen.paths.insert(path);
                }
            }
        }
        seen.paths.extend(each(&ok(self.web.get("/trash", &[("space", space)]))["items"], "path"));
        for path in BTreeSet::from_iter(seen.paths.iter().map(String::as_str).chain(guesses.iter().copied()))
        {
            seen.texts.extend(history(&self.web, space, path));
        }
        seen
    }

    /// The folders in `root` whose names begin with `name`. The server adds an owner or a number to it.
    fn folders_named(&self, root: &str, name: &str) -> Vec<String> {
        let (listed, start) =
            (self.dav.with("depth", "1").raw("PROPFIND", root, b"").text(), format!("{root}{name}"));
        listed.split(['<', '>']).filter(|text| text.starts_with(&start)).map(str::to_owned).collect()
    }

    fn by_dav(&self, roots: &[String], guesses: &[&str]) -> Seen {
        let mut seen = Seen::default();
        for root in roots {
            for folder in
                BTreeSet::from_iter(guesses.iter().filter_map(|path| Some(path.rsplit_once('/')?.0)))
            {
                let listed = self
                    .dav
                    .with("depth", "1")
                    .raw("PROPFIND", &escaped(&format!("{root}{folder}/")), b"")
                    .text();
                let is_listed = |path: &&&str| listed.contains(&escaped(&format!("/{path}<")));
                seen.paths.extend(guesses.iter().filter(is_listed).map(|path| (*path).to_owned()));
            }
            let replies =
                guesses.iter().map(|path| self.dav.raw("GET", &escaped(&format!("{root}{path}")), b""));
            seen.texts.extend(replies.filter(|reply| reply.status == 200).map(|reply| reply.text()));
        }
        seen
    }

    fn by_s3(&self, bucket: &str, guesses: &[&str]) -> Seen {
        let listed = self.s3.request("GET", &format!("/{bucket}"), &[("versions", "")], b"");
        let versions = Vec::from_iter(listed.elements("Key").into_iter().zip(listed.elements("VersionId")));
        let by_id = versions
            .iter()
            .map(|(key, id)| self.s3.request("GET", &format!("/{bucket}/{key}"), &[("versionId", id)], b""));
        let current =
            guesses.iter().map(|path| self.s3.request("GET", &format!("/{bucket}/{path}"), &[], b""));
        let texts =
            by_id.chain(current).filter(|reply| reply.status == 200).map(|reply| reply.text()).collect();
        Seen {
            paths: versions.into_iter().map(|(key, _)| key).chain(self.s3.list(bucket, "")).collect(),
            texts,
        }
    }

    fn by_sync(&self, space: &str, guesses: &[&str]) -> Seen {
        self.runtime.block_on(async {
            let list = Call::ListNames(ListNames { space: space.into(), after: Vec::new(), limit: 1000 });
            let Ok(Some(Reply::Names(page))) = door::call(&self.connection, list).await else {
                panic!("{space} is not listed")
            };
            let (mut seen, mut folders) = (Seen::default(), BTreeMap::from([(0, String::new())]));
            for name in page.names {
                let path = format!("{}{}", folders[&name.parent], String::from_utf8_lossy(&name.name));
                if name.file.is_some() {
                    seen.paths.insert(path);
                } else {
                    folders.insert(name.node, path + "/");
                }
            }
            for path in guesses {
                let ranges = vec![Range { start: 0, end: TEXT_BYTES as u64 }];
                let fetch =
                    Fetch { space: space.into(), path: path.as_bytes().to_vec(), ranges, ..Fetch::default() };
                let mut stream = door::begin(&self.connection, Call::Fetch(fetch)).await;
                stream.finish().await.expect("the call is sent");
                if let Ok(Some(Reply::Chunk(chunk))) = stream.reply(SOON).await {
                    seen.texts.insert(String::from_utf8_lossy(&chunk.data).into_owned());
                }
            }
            seen
        })
    }
}

/// A path for a URL. A rewind can give a folder a name such as `x (replaced 7)`.
pub fn escaped(path: &str) -> String {
    path.replace(' ', "%20").replace('(', "%28").replace(')', "%29")
}

/// The length of every text, so that a file can be fetched without a listing.
pub const TEXT_BYTES: usize = 7;
