//! The steps of an action, as each front end does them.

use super::{APP_ROOT, Case, Clients, content, text};
use crate::client::url;
use holdfast_e2e::{client::Response, devices::Device};
use serde_json::json;
use std::{fs, path::Path};

const LOCK: &[u8] =
    b"<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Front {
    WebApi,
    Dav,
    /// Nextcloud's protocol.
    Apps,
    /// The folder that the daemon syncs.
    Folder,
    Mount,
    /// `hf cp`, `hf mv` and so on.
    Commands,
    S3,
}

#[derive(Clone, Copy)]
pub struct Step<'a> {
    pub verb: &'a str,
    pub path: &'a str,
    pub to: &'a str,
    pub content: &'a [u8],
}

/// The error holds what the front end said.
pub type Outcome = Result<(), String>;

fn accepted(response: Response) -> Outcome {
    // WebDAV reports a partial failure with 207.
    match response.status {
        200..=204 => Ok(()),
        status => Err(format!("status {status}: {}", response.text())),
    }
}

impl Clients {
    /// Runs steps such as `put a; mv a b; rm b` until one fails. `put` writes four bytes, `restore` takes a file or
    /// folder out of the trash, and `revert` makes a file's first version the newest.
    pub(super) fn act(&self, case: &Case, front: Front, steps: &str) -> Outcome {
        steps.split("; ").try_for_each(|step| {
            let mut words = step.split(' ');
            let verb = words.next().expect("a verb");
            let path = case.path(words.next().expect("a path"));
            let to = case.path(words.next().unwrap_or_default());
            self.step(front, Step { verb, path: &path, to: &to, content: content(4).as_bytes() })
        })
    }

    pub(super) fn step(&self, front: Front, step: Step<'_>) -> Outcome {
        match front {
            Front::WebApi => accepted(self.by_web(step)),
            Front::Dav => accepted(self.by_dav("/dav/docs", step)),
            Front::Apps => accepted(self.by_dav(APP_ROOT, step)),
            Front::Folder => Self::in_folder(&self.device, step),
            Front::Mount => Self::in_folder(&self.mounted, step),
            Front::Commands => self.by_command(step),
            Front::S3 => accepted(self.by_s3(step)),
        }
    }

    pub(super) fn lock(&self, path: &str) {
        let response = self.dav.with("timeout", "Second-600").raw("LOCK", &format!("/dav/docs/{path}"), LOCK);
        assert_eq!(response.status, 200, "{}", response.text());
    }

    /// The output of an `hf` command, or its error message.
    pub(super) fn hf(&self, args: &[&str]) -> Result<String, String> {
        let output = self.device.output(args);
        if output.status.success() {
            Ok(String::from_utf8_lossy(&output.stdout).into_owned())
        } else {
            Err(String::from_utf8_lossy(&output.stderr).into_owned())
        }
    }

    fn first_version(&self, path: &str) -> String {
        text(&self.versions(path)[1]["id"])
    }

    fn by_web(&self, Step { verb, path, to, content }: Step<'_>) -> Response {
        let post = |route, body| self.web.json("POST", route, body);
        match verb {
            "put" => {
                let query = [("space", "docs"), ("path", path), ("on_conflict", "replace")];
                self.web.send("PUT", &url("/content", &query), content)
            }
            "mv" => post(
                "/files/move",
                json!({ "space": "docs", "from": path, "to": to, "on_conflict": "replace" }),
            ),
            "rm" => post("/files/delete", json!({ "space": "docs", "paths": [path] })),
            "restore" => {
                let item = self.trash().into_iter().find(|item| item["path"] == path).unwrap_or_default();
                post(
                    "/trash/restore",
                    json!({ "space": "docs", "id": item["id"], "location": item["location"] }),
                )
            }
            "revert" => {
                let version = self.first_version(path);
                post("/versions/restore", json!({ "space": "docs", "path": path, "version": version }))
            }
            _ => panic!("the web API has no {verb}"),
        }
    }

    fn by_dav(&self, root: &str, Step { verb, path, to, content }: Step<'_>) -> Response {
        let target = format!("{root}/{path}");
        match verb {
            "put" => self.dav.raw("PUT", &target, content),
            "mv" => {
                let destination = format!("http://{}{root}/{to}", self.dav.address);
                self.dav.with("destination", &destination).with("overwrite", "T").raw("MOVE", &target, b"")
            }
            "rm" => self.dav.raw("DELETE", &target, b""),
            _ => panic!("WebDAV has no {verb}"),
        }
    }

    fn in_folder(device: &Device, Step { verb, path, to, content }: Step<'_>) -> Outcome {
        let path = device.path(path);
        let result = match verb {
            "put" => fs::write(path, content),
            "mv" => fs::rename(path, device.path(to)),
            "rm" if Path::new(&path).is_dir() => fs::remove_dir_all(path),
            "rm" => fs::remove_file(path),
            _ => panic!("a synced folder has no {verb}"),
        };
        result.map_err(|error| error.to_string())
    }

    fn by_command(&self, Step { verb, path, to, content }: Step<'_>) -> Outcome {
        let place = format!("docs/{path}");
        let result = match verb {
            "put" => {
                let source = self.device.root.with_file_name("upload.txt");
                fs::write(&source, content).expect("the file is written");
                self.hf(&["cp", &source.display().to_string(), &format!("docs:{path}")])
            }
            "mv" => self.hf(&["mv", &place, &format!("docs/{to}")]),
            "rm" => self.hf(&["rm", "-r", &place]),
            "restore" => self.hf(&["restore", &place]),
            "revert" => self.hf(&["restore", &place, "--version", &self.first_version(path)]),
            _ => panic!("hf has no {verb}"),
        };
        result.map(drop)
    }

    fn by_s3(&self, Step { verb, path, content, .. }: Step<'_>) -> Response {
        let key = format!("/docs/{path}");
        // Newest first.
        let ids = || self.s3_versions(path).elements("VersionId");
        match verb {
            "put" => self.s3.request("PUT", &key, &[], content),
            "rm" => self.s3.request("DELETE", &key, &[], b""),
            "restore" => {
                let marker = ids().into_iter().next().unwrap_or_default();
                self.s3.request("DELETE", &key, &[("versionId", &marker)], b"")
            }
            "revert" => {
                let source = format!("{key}?versionId={}", ids().pop().unwrap_or_default());
                self.s3.with_headers("PUT", &key, &[("x-amz-copy-source", &source)], b"")
            }
            _ => panic!("S3 has no {verb}"),
        }
    }
}
