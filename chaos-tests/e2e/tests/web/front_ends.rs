//! Each action through each front end that has it, checked through all the others.
//!
//! One server, one daemon and one mount serve the whole table. Each row has a folder of its own in the space `docs`:
//! `work/plan.txt` with two versions, and a `keep.txt` in each of `work`, `done` and `sibling`. The file is shared with
//! bob and `work` with carol, and both have a link. A version of N bytes holds the digit N, N times.

mod actions;
mod checks;
mod random;

use crate::{
    client::{Web, ok},
    nextcloud::personal_space,
};
use actions::Front::{self, Apps, Commands, Dav, Folder, Mount, S3, WebApi};
use checks::Tags;
use holdfast_e2e::{
    Client,
    devices::{Device, World},
    eventually,
    mounted::has_fuse,
};
use serde_json::{Value, json};
use std::thread;

const PLAN: &str = "work/plan.txt";

/// The space `docs` in Nextcloud's protocol.
const APP_ROOT: &str = "/remote.php/dav/files/alice/docs%20(space)";

/// Rows that are prepared or checked at the same time.
const THREADS: usize = 4;

/// What every front end must show after an action. Paths are relative to the row's folder.
#[derive(Clone, Copy)]
struct Expected {
    file: &'static str,
    /// Where `work` is, unless it is deleted.
    folder: Option<&'static str>,
    /// The sizes of the file's versions, newest first. A deletion is 0.
    history: &'static [usize],
    trash: Option<&'static str>,
    has_conflicted_copy: bool,
    /// The action fails because of a lock.
    is_refused: bool,
    /// Folders whose tag changes, and folders whose tag stays, by their first names.
    new_tags: &'static [&'static str],
    same_tags: &'static [&'static str],
}

/// The same file in the same place, after a change in `work`.
const IN_PLACE: Expected = Expected {
    file: PLAN,
    folder: Some("work"),
    history: &[2, 1],
    trash: None,
    has_conflicted_copy: false,
    is_refused: false,
    new_tags: &["", "work"],
    same_tags: &["done", "sibling"],
};
const SAVED: Expected = Expected { history: &[4, 2, 1], ..IN_PLACE };
const REVERTED: Expected = Expected { history: &[1, 2, 1], ..IN_PLACE };
const RENAMED: Expected = Expected { file: "work/final.txt", ..IN_PLACE };
const MOVED: Expected =
    Expected { file: "done/plan.txt", new_tags: &["", "work", "done"], same_tags: &["sibling"], ..IN_PLACE };
const FOLDER_MOVED: Expected = Expected {
    file: "done/old/plan.txt",
    folder: Some("done/old"),
    new_tags: &["", "done"],
    same_tags: &["work", "sibling"],
    ..IN_PLACE
};
const DELETED: Expected = Expected { history: &[0, 2, 1], trash: Some(PLAN), ..IN_PLACE };
const FOLDER_DELETED: Expected = Expected { folder: None, trash: Some("work"), ..DELETED };
const REFUSED: Expected =
    Expected { is_refused: true, new_tags: &[], same_tags: &["", "work", "done", "sibling"], ..IN_PLACE };
const CONFLICTED: Expected = Expected { has_conflicted_copy: true, ..IN_PLACE };
/// The daemon may still send the new time of `work`, so that tag is not compared.
const UNDONE: Expected = Expected { new_tags: &[], ..IN_PLACE };

const SAVE: &str = "put work/plan.txt";
const RENAME: &str = "mv work/plan.txt work/final.txt";
const DELETE: &str = "rm work/plan.txt";

/// How programs save without writing in place. S3 has no rename, and `hf mv` never replaces a file.
const SAVES_BY_RENAME: [&str; 5] = [
    "put work/~WRD1.tmp; mv work/plan.txt work/~WRL2.tmp; mv work/~WRD1.tmp work/plan.txt; rm work/~WRL2.tmp",
    "put work/.goutputstream-X1; mv work/.goutputstream-X1 work/plan.txt",
    "put work/new.tmp; rm work/plan.txt; mv work/new.tmp work/plan.txt",
    "mv work/plan.txt work/plan.txt~; put work/plan.txt; rm work/plan.txt~",
    "rm work/plan.txt; put work/plan.txt",
];

#[derive(Clone, Copy)]
struct Action {
    front: Front,
    steps: &'static str,
    expected: Expected,
}

struct Row {
    /// A WebDAV client locks the file first.
    is_locked: bool,
    /// One action for each round.
    actions: Vec<Action>,
}

fn table() -> Vec<Row> {
    let mut rows = Vec::new();
    let mut add = |is_locked, fronts: &[Front], steps, expected| {
        let row = |&front: &Front| Row { is_locked, actions: vec![Action { front, steps, expected }] };
        rows.extend(fronts.iter().map(row));
    };
    add(false, &[WebApi, Dav, Apps, Folder, Mount, Commands, S3], SAVE, SAVED);
    for steps in SAVES_BY_RENAME {
        add(false, &[WebApi, Dav, Apps, Folder, Mount], steps, SAVED);
    }
    for (steps, expected) in
        [(RENAME, RENAMED), ("mv work/plan.txt done/plan.txt", MOVED), ("mv work done/old", FOLDER_MOVED)]
    {
        add(false, &[WebApi, Dav, Apps, Folder, Mount, Commands], steps, expected);
    }
    add(false, &[WebApi, Commands, S3], "revert work/plan.txt", REVERTED);
    for (steps, in_folder) in [(SAVE, CONFLICTED), (RENAME, UNDONE), (DELETE, UNDONE)] {
        add(true, &[WebApi, Dav, Apps, Commands], steps, REFUSED);
        add(true, &[Folder, Mount], steps, in_folder);
    }
    // S3 ignores locks.
    add(true, &[S3], SAVE, SAVED);

    // The first front end deletes, and the second one restores.
    let file = (DELETE, DELETED, "restore work/plan.txt");
    let folder = ("rm work", FOLDER_DELETED, "restore work");
    let pairs = [
        (WebApi, Commands),
        (Dav, WebApi),
        (Apps, WebApi),
        (Folder, Commands),
        (Mount, WebApi),
        (Commands, WebApi),
    ];
    let cases = pairs.into_iter().flat_map(|pair| [(pair, file), (pair, folder)]);
    for ((front, restorer), (steps, expected, restore)) in
        cases.chain([((S3, WebApi), file), ((WebApi, S3), file)])
    {
        let restore = Action { front: restorer, steps: restore, expected: IN_PLACE };
        rows.push(Row { is_locked: false, actions: vec![Action { front, steps, expected }, restore] });
    }
    rows
}

/// The clients of every front end. All are alice's, except the guests, the visitor and S3's root key.
struct Clients {
    web: Web,
    dav: Web,
    s3: Client,
    device: Device,
    /// Its root is a mount.
    mounted: Device,
    bob: Web,
    carol: Web,
    visitor: Web,
}

/// A row's file or folder, as it was before the actions.
struct Original {
    id: String,
    link: String,
}

/// A row with its folder on the server.
struct Case {
    row: Row,
    root: String,
    file: Original,
    folder: Original,
}

impl Case {
    fn path(&self, relative: &str) -> String {
        format!("{}/{relative}", self.root).trim_end_matches('/').to_owned()
    }
}

fn content(bytes: usize) -> String {
    bytes.to_string().repeat(bytes)
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let work = &work;
    thread::scope(|scope| {
        let chunks = items.chunks(items.len().div_ceil(THREADS));
        let threads: Vec<_> =
            chunks.map(|chunk| scope.spawn(move || chunk.iter().map(work).collect::<Vec<_>>())).collect();
        threads.into_iter().flat_map(|thread| thread.join().expect("the thread succeeds")).collect()
    })
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.mounted.output(&["unmount", "--force", &self.mounted.path("")]);
    }
}

impl Clients {
    fn new(world: &World) -> Self {
        personal_space(&Web::sign_in(world.web(), "alice"));
        let web = Web::alice(world);
        Self {
            dav: web.program("alice"),
            web,
            s3: world.client(),
            device: world.device("laptop"),
            mounted: world.device("desk"),
            bob: Web::new_user(world, "bob"),
            carol: Web::new_user(world, "carol"),
            visitor: Web::stranger(world.web()),
        }
    }

    fn start_devices(&mut self) {
        self.device.run(&["sync", "add", "docs", &self.device.path("")]);
        self.device.start();
        self.mounted.run(&["mount", &self.mounted.path(""), "docs"]);
    }

    fn wait_for_mount(&self) {
        eventually("the mount uploads its changes", || {
            self.mounted.json(&["mount"])[0]["pending_changes"] == 0
        });
    }

    /// Creates a row's files, and returns the shared file and the shared folder.
    fn prepare(&self, root: &str) -> [Original; 2] {
        for folder in ["work", "done", "sibling"] {
            self.web.put("docs", &format!("{root}/{folder}/keep.txt"), content(3).as_bytes());
        }
        for bytes in [1, 2] {
            self.web.put("docs", &format!("{root}/{PLAN}"), content(bytes).as_bytes());
        }
        [(PLAN, "bob"), ("work", "carol")].map(|(path, guest)| {
            let path = format!("{root}/{path}");
            let share = json!({ "space": "docs", "path": path, "user": guest, "role": "viewer" });
            ok(self.web.json("PUT", "/shares", share));
            let link = json!({ "space": "docs", "path": path, "kind": "download" });
            let link = text(&ok(self.web.json("POST", "/links", link))["url_path"]);
            let entry = ok(self.web.get("/files/entry", &[("space", "docs"), ("path", &path)]));
            Original { id: text(&entry["id"]), link }
        })
    }

    /// The second wait covers what the first one caused, such as a conflicted copy.
    fn settle(&self) -> Option<String> {
        self.wait_for_mount();
        let wait = || self.hf(&["sync", "wait", "--timeout", "60"]);
        wait().and_then(|_| wait()).err().map(|error| format!("the daemon is not in sync: {error}"))
    }

    /// Does every row's action of one round, lets the daemon settle, and returns the failures.
    fn run_round(&self, cases: &[Case], round: usize) -> Vec<String> {
        let due: Vec<(&Case, Action)> =
            cases.iter().filter_map(|case| Some((case, *case.row.actions.get(round)?))).collect();
        let tags: Vec<Tags> = in_parallel(&due, |(case, _)| self.tags(case, Some("work")));
        let root_tag = self.entry("")["tag"].clone();
        let mut due: Vec<_> = due.into_iter().zip(tags).collect();
        // The daemon is idle at first, so it sees all steps of a save together, as it would a program's.
        due.sort_by_key(|((_, action), _)| action.front != Folder);
        let done: Vec<_> = due
            .into_iter()
            .map(|((case, action), tags)| (case, action, tags, self.act(case, action.front, action.steps)))
            .collect();

        let mut failures = Vec::from_iter(self.settle());
        let (synced, trash) = (self.device.tree(), self.trash());
        let reports = in_parallel(&done, |(case, action, tags, result)| {
            let problems = self.check(case, &action.expected, result, tags, &synced, &trash);
            let actions = case.row.actions[..=round].iter();
            let title: Vec<_> =
                actions.map(|action| format!("{:?}: {}", action.front, action.steps)).collect();
            let lock = if case.row.is_locked { ", locked" } else { "" };
            let title = format!("{}{lock} ({})", case.root, title.join(", then "));
            (!problems.is_empty()).then(|| format!("{title}\n    {}", problems.join("\n    ")))
        });
        failures.extend(reports.into_iter().flatten());
        failures.extend(self.check_space(&root_tag));
        failures
    }
}

#[test]
fn every_action_has_the_same_result_through_every_front_end() {
    if !has_fuse() {
        return;
    }
    let world = World::new();
    let mut clients = Clients::new(&world);
    let rows = table();
    let roots: Vec<String> = (0..rows.len()).map(|number| format!("row-{number:02}")).collect();
    let originals = in_parallel(&roots, |root| clients.prepare(root));
    let cases = rows.into_iter().zip(roots).zip(originals);
    let cases: Vec<Case> =
        cases.map(|((row, root), [file, folder])| Case { row, root, file, folder }).collect();

    clients.start_devices();
    assert_eq!(clients.settle(), None);
    for case in cases.iter().filter(|case| case.row.is_locked) {
        clients.lock(&case.path(PLAN));
    }

    let failures: Vec<String> = (0..2).flat_map(|round| clients.run_round(&cases, round)).collect();
    assert!(failures.is_empty(), "{} failures:\n{}", failures.len(), failures.join("\n"));
}
