//! What each front end shows of a row. A difference is reported, and does not end the test.

use super::{APP_ROOT, Case, Clients, Expected, actions::Outcome, content, text};
use crate::client::{Web, ok};
use holdfast_e2e::client::Response;
use serde_json::{Value, json};
use std::{collections::BTreeMap, fmt::Debug};

const PROPERTIES: &[u8] =
    b"<propfind xmlns='DAV:' xmlns:H='urn:holdfast:dav'><prop><getetag/><H:fileid/></prop></propfind>";

const QUOTA: &[u8] = b"<propfind xmlns='DAV:'><prop><quota-used-bytes/></prop></propfind>";

/// The tags of a row's folders in the web API, by the folders' first names. A deleted folder has none.
pub type Tags = BTreeMap<&'static str, Option<String>>;

#[derive(Default)]
struct Problems(Vec<String>);

impl Problems {
    fn compare<T: PartialEq + Debug>(&mut self, what: &str, found: T, expected: T) {
        if found != expected {
            self.0.push(format!("{what}: found {found:?}, expected {expected:?}"));
        }
    }
}

/// The body, or `None` for something that is gone. Any other failure is a text that equals no content.
fn body(response: Response) -> Option<String> {
    match response.status {
        200 | 207 => Some(response.text()),
        404 | 410 => None,
        status => Some(format!("status {status}: {}", response.text())),
    }
}

/// Null for something that is gone.
fn json_of(response: Response) -> Value {
    body(response).map_or(Value::Null, |body| serde_json::from_str(&body).unwrap_or(Value::String(body)))
}

/// The text of the first element with this name, in any namespace.
fn property(xml: &str, name: &str) -> Option<String> {
    let parts: Vec<&str> = xml.split("</").collect();
    let closes = |part: &str| part.split('>').next().and_then(|tag| tag.rsplit(':').next()) == Some(name);
    let pair = parts.windows(2).find(|pair| closes(pair[1]))?;
    Some(pair[0].rsplit('>').next()?.replace("&quot;", "").replace('"', ""))
}

fn sizes_of_versions(versions: &Value) -> Vec<usize> {
    let versions = versions.as_array().into_iter().flatten();
    versions.filter_map(|version| version["bytes"].as_u64()).map(|bytes| bytes as usize).collect()
}

fn sizes_in_listing(listing: &Response) -> Vec<usize> {
    listing.elements("Size").iter().map(|size| size.parse().expect("a size")).collect()
}

/// What a user reads at an id, or at `inside` the folder with that id.
fn read_by_id(user: &Web, id: &str, inside: Option<&str>) -> Option<String> {
    let found = json_of(user.get("/files/by-id", &[("id", id)]));
    if !found.is_object() {
        return found.as_str().map(str::to_owned);
    }
    let path = inside.map_or_else(|| text(&found["path"]), str::to_owned);
    body(user.get("/content", &[("space", &text(&found["space"])), ("path", &path)]))
}

/// Where the folder with this first name is, if `work` is at `work_at`.
fn folder_path(case: &Case, name: &str, work_at: Option<&str>) -> String {
    case.path(if name == "work" { work_at.unwrap_or(name) } else { name })
}

/// Sorts the lines, and gives every conflicted copy the same name.
fn normalized(lines: impl Iterator<Item = String>) -> Vec<String> {
    let rename = |line: String| match (line.rsplit_once('/'), line.to_lowercase().contains("conflict")) {
        (Some((folder, name)), true) => {
            format!("{folder}/COPY{}", &name[name.rfind('=').unwrap_or(name.len())..])
        }
        _ => line,
    };
    let mut lines: Vec<String> = lines.map(rename).collect();
    lines.sort();
    lines
}

impl Clients {
    pub(super) fn entry(&self, path: &str) -> Value {
        json_of(self.web.get("/files/entry", &[("space", "docs"), ("path", path)]))
    }

    pub(super) fn versions(&self, path: &str) -> Value {
        json_of(self.web.get("/versions", &[("space", "docs"), ("path", path)]))
    }

    pub(super) fn s3_versions(&self, prefix: &str) -> Response {
        self.s3.request("GET", "/docs", &[("prefix", prefix), ("versions", "")], b"")
    }

    pub(super) fn trash(&self) -> Vec<Value> {
        let (mut items, mut page) = (Vec::new(), ok(self.web.get("/trash/items", &[("space", "docs")])));
        loop {
            items.extend(page["items"].as_array().expect("a list").iter().cloned());
            let Some(after) = page["next"].as_str().map(str::to_owned) else { return items };
            page = ok(self.web.get("/trash/items", &[("space", "docs"), ("after", &after)]));
        }
    }

    pub(super) fn tags(&self, case: &Case, work_at: Option<&str>) -> Tags {
        let tag = |name| self.entry(&folder_path(case, name, work_at))["tag"].as_str().map(str::to_owned);
        ["", "work", "done", "sibling"].into_iter().map(|name| (name, tag(name))).collect()
    }

    fn dav_property(&self, path: &str, request: &[u8], name: &str) -> Option<String> {
        let xml = body(self.dav.with("depth", "0").raw("PROPFIND", &format!("/dav/docs/{path}"), request))?;
        Some(property(&xml, name).unwrap_or(xml))
    }

    /// The differences from what is expected. `synced` and `trash` cover all rows.
    pub(super) fn check(
        &self,
        case: &Case,
        expected: &Expected,
        outcome: &Outcome,
        before: &Tags,
        synced: &[String],
        trash: &[Value],
    ) -> Vec<String> {
        let mut problems = Problems::default();
        let is_lock = |error: &String| error.starts_with("status 423") || error.contains("locked");
        if outcome
            .as_ref()
            .map_or_else(|error| !(expected.is_refused && is_lock(error)), |()| expected.is_refused)
        {
            problems.0.push(format!("the action gave {outcome:?}"));
        }
        self.check_identity(&mut problems, case, expected);
        self.check_history(&mut problems, case, expected);
        self.check_tags(&mut problems, case, expected, before);
        self.check_files(&mut problems, case, expected, synced);
        let prefix = format!("{}/", case.root);
        let deleted = trash.iter().map(|item| text(&item["path"])).filter(|path| path.starts_with(&prefix));
        problems.compare(
            "trash",
            deleted.collect(),
            Vec::from_iter(expected.trash.map(|path| case.path(path))),
        );
        problems.0
    }

    /// The ids, and the shares, links and lock that belong to them.
    fn check_identity(&self, problems: &mut Problems, case: &Case, expected: &Expected) {
        let now = expected.history.first().filter(|bytes| **bytes > 0).map(|bytes| content(*bytes));
        let (file, folder) = (case.path(expected.file), folder_path(case, "work", expected.folder));
        let name = expected.file.rsplit('/').next().expect("a name");
        for (what, original, path, guest, inside, read) in [
            ("file", &case.file, &file, &self.bob, None, now.clone()),
            (
                "folder",
                &case.folder,
                &folder,
                &self.carol,
                Some("keep.txt"),
                expected.folder.map(|_| content(3)),
            ),
        ] {
            let id = read.as_ref().map(|_| original.id.clone());
            let shown = self.entry(path)["id"].as_str().map(str::to_owned);
            problems.compare(&format!("{what} id in the web API"), &shown, &id);
            problems.compare(
                &format!("{what} id in WebDAV"),
                &self.dav_property(path, PROPERTIES, "fileid"),
                &id,
            );
            let by_app =
                body(self.dav.with("depth", "0").raw("PROPFIND", &format!("{APP_ROOT}/{path}"), b""));
            let by_app = by_app.map(|xml| property(&xml, "fileid").unwrap_or(xml));
            problems.compare(&format!("{what} id in Nextcloud's protocol"), &by_app, &id);
            problems.compare(&format!("{what} share"), &read_by_id(guest, &original.id, inside), &read);
            let link = format!("{}/{}", original.link, inside.unwrap_or(name));
            problems.compare(&format!("{what} link"), &body(self.visitor.raw("GET", &link, b"")), &read);
        }
        problems.compare(
            "content in WebDAV",
            &body(self.dav.raw("GET", &format!("/dav/docs/{file}"), b"")),
            &now,
        );
        problems.compare(
            "content in S3",
            &body(self.s3.request("GET", &format!("/docs/{file}"), &[], b"")),
            &now,
        );
        let holder = json!(case.row.is_locked.then_some("alice"));
        problems.compare("lock", &self.entry(&file)["lock"]["user"], &holder);
    }

    fn check_history(&self, problems: &mut Problems, case: &Case, expected: &Expected) {
        let (file, history) = (case.path(expected.file), expected.history.to_vec());
        problems.compare("history in the web API", &sizes_of_versions(&self.versions(&file)), &history);
        let by_hf = self.hf(&["versions", &format!("docs/{file}"), "--all", "--json"]);
        let by_hf = by_hf.map(|output| sizes_of_versions(&serde_json::from_str(&output).expect("JSON")));
        problems.compare("history in hf", by_hf, Ok(history.clone()));
        let listing = self.s3_versions(&file);
        let by_s3 = [vec![0; listing.elements("DeleteMarker").len()], sizes_in_listing(&listing)].concat();
        problems.compare("history in S3", &by_s3, &history);

        // The three `keep.txt` have three bytes each.
        let used = history.iter().sum::<usize>() + 9 + if expected.has_conflicted_copy { 4 } else { 0 };
        problems.compare("bytes in all versions", self.stored_bytes(&format!("{}/", case.root)), used);
    }

    fn stored_bytes(&self, prefix: &str) -> usize {
        sizes_in_listing(&self.s3_versions(prefix)).iter().sum()
    }

    fn check_tags(&self, problems: &mut Problems, case: &Case, expected: &Expected, before: &Tags) {
        for (name, tag) in self.tags(case, expected.folder) {
            let by_dav = self.dav_property(&folder_path(case, name, expected.folder), PROPERTIES, "getetag");
            problems.compare(&format!("tag of {name:?} in WebDAV"), &by_dav, &tag);
            if expected.new_tags.contains(&name) || expected.same_tags.contains(&name) {
                let is_new = expected.new_tags.contains(&name);
                problems.compare(&format!("tag of {name:?} changed"), tag != before[name], is_new);
            }
        }
    }

    /// The server and the synced folder have the expected files, and no others.
    fn check_files(&self, problems: &mut Problems, case: &Case, expected: &Expected, synced: &[String]) {
        let mut files = vec![("done/keep.txt".to_owned(), 3), ("sibling/keep.txt".to_owned(), 3)];
        files.extend(expected.folder.map(|folder| (format!("{folder}/keep.txt"), 3)));
        files.extend((expected.history[0] > 0).then(|| (expected.file.to_owned(), expected.history[0])));
        files.extend(expected.has_conflicted_copy.then(|| ("work/COPY".to_owned(), 4)));
        let prefix = format!("{}/", case.root);

        let keys = self.s3.list("docs", &prefix).into_iter().filter(|key| !key.ends_with('/'));
        let paths = files.iter().map(|(path, _)| case.path(path));
        problems.compare("files in S3", normalized(keys), normalized(paths));
        let local = synced.iter().filter(|line| line.starts_with(&prefix) && !line.ends_with('/')).cloned();
        let lines = files.iter().map(|(path, bytes)| format!("{}={}", case.path(path), content(*bytes)));
        problems.compare("files in the synced folder", normalized(local), normalized(lines));
        let has_work = synced.contains(&format!("{prefix}work/"));
        problems.compare("the synced folder has work", has_work, expected.folder == Some("work"));
    }

    /// The space's usage is the sum of the rows' versions, and its tag differs from `tag_before`.
    pub(super) fn check_space(&self, tag_before: &Value) -> Vec<String> {
        let (mut problems, stored) = (Problems::default(), self.stored_bytes(""));
        let spaces = ok(self.web.get("/spaces", &[]));
        let docs = spaces.as_array().into_iter().flatten().find(|space| space["id"] == "docs");
        problems.compare("used bytes in the web API", docs.map(|docs| &docs["bytes"]), Some(&json!(stored)));
        let by_dav = self.dav_property("", QUOTA, "quota-used-bytes");
        problems.compare("used bytes in WebDAV", by_dav, Some(stored.to_string()));
        let tag = self.entry("")["tag"].clone();
        problems.compare("tag of the space changed", tag != *tag_before, true);
        problems.compare(
            "tag of the space in WebDAV",
            self.dav_property("", PROPERTIES, "getetag"),
            Some(text(&tag)),
        );
        problems.0
    }
}
