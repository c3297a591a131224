//! What 1,000 restricted folders cost a member of a team space, against the same space without restrictions.

#[allow(dead_code, reason = "the tests use more of it")]
#[path = "../tests/web/client.rs"]
mod client;

use client::{Web, ok};
use holdfast_client_link::Connection;
use holdfast_e2e::{Client, devices::World, door};
use holdfast_proto::sync::{
    Commit, ListNames, NameChange, Put, ReadChanges, call::Call, name_change::Change, reply::Reply,
};
use serde_json::json;
use std::time::Instant;
use tokio::runtime::Runtime;

const FOLDERS: usize = 1000;
const FILES_PER_FOLDER: usize = 10;
const ROUNDS: usize = 45;

/// The second closes only its last folder to the member, and the third every other one.
const SPACES: [&str; 3] = ["plain", "one", "half"];

async fn add_files(connection: &Connection, space: &str, name: &str, folders: usize) {
    for folders in Vec::from_iter(0..folders).chunks(500) {
        let put = |folder| Put { path: format!("clients/{folder:04}/{name}").into_bytes(), ..Put::default() };
        let changes =
            folders.iter().map(|folder| NameChange { change: Some(Change::Put(put(folder))), within: None });
        let commit = Commit { space: space.into(), changes: changes.collect(), more: false };
        door::call(connection, Call::Commit(commit)).await.expect("it is committed");
    }
}

async fn list_names(connection: &Connection, space: &str) {
    let mut next = Some(Vec::new());
    while let Some(after) = next {
        let reply =
            door::call(connection, Call::ListNames(ListNames { space: space.into(), after, limit: 1000 }))
                .await;
        let Ok(Some(Reply::Names(page))) = reply else { panic!("{reply:?}") };
        next = page.after;
    }
}

async fn read_changes(connection: &Connection, space: &str) {
    let mut next = Some(0);
    while let Some(cursor) = next {
        let call = ReadChanges { space: space.into(), cursor, limit: 1000, ..ReadChanges::default() };
        let reply = door::call(connection, Call::ReadChanges(call)).await;
        let Ok(Some(Reply::Changes(page))) = reply else { panic!("{reply:?}") };
        assert!(!page.lost);
        // The later records are those of the restrictions, which one space lacks.
        next = Some(page.cursor).filter(|cursor| *cursor < (FOLDERS * FILES_PER_FOLDER) as u64);
    }
}

fn compare(what: &str, spaces: &[&str], work: impl FnMut(&str, usize)) {
    compare_after(what, spaces, |_, _| {}, work);
}

/// Prints the median time in each space. The spaces take turns, so that the machine's load affects them alike.
fn compare_after(
    what: &str,
    spaces: &[&str],
    prepare: impl Fn(&str, usize),
    mut work: impl FnMut(&str, usize),
) {
    let mut times = vec![Vec::new(); spaces.len()];
    for round in 0..ROUNDS {
        for turn in (0..spaces.len()).map(|turn| (turn + round) % spaces.len()) {
            prepare(spaces[turn], round);
            let begun = Instant::now();
            work(spaces[turn], round);
            times[turn].push(begun.elapsed());
        }
    }
    times.iter_mut().for_each(|times| times.sort());
    let medians = Vec::from_iter(times.iter().map(|times| times[ROUNDS / 2].as_secs_f64() * 1000.0));
    let ratios = medians[1..].iter().map(|median| format!("{:>8.2}", median / medians[0]));
    println!("{what:<48} {:>9.1}{}", medians[0], ratios.collect::<String>());
}

fn main() {
    let (world, runtime) = (World::with(&["--search-engine", "off"]), Runtime::new().expect("a runtime"));
    let (admin, alice, bob) =
        (Web::administrator(&world), Web::sign_in(world.web(), "alice"), Web::new_user(&world, "bob"));
    for (group, user) in [("board", "alice"), ("staff", "bob")] {
        ok(admin.admin("POST", "/user-groups", json!({ "name": group })));
        ok(admin.admin("POST", &format!("/user-groups/{group}/add-member"), json!({ "user": user })));
    }
    let connection = runtime.block_on(async {
        let connection = Connection::open(&world.sync, None, None).await.expect("a connection");
        door::sign_in(&connection, door::pair(&connection, "bob").await).await;
        connection
    });
    for space in SPACES {
        ok(alice.json("POST", "/spaces", json!({ "name": space })));
        ok(admin.admin("POST", &format!("/buckets/{space}/hand-over"), json!({ "to": "group:board" })));
        ok(alice.json("PUT", "/members", json!({ "space": space, "user": "group:staff", "role": "editor" })));
        for file in 0..FILES_PER_FOLDER {
            let name = if file % 2 == 0 { format!("file-{file}") } else { format!("letters/file-{file}") };
            runtime.block_on(add_files(&connection, space, &name, FOLDERS));
        }
        for folder in (0..FOLDERS).filter(|_| space != "plain") {
            let is_closed = folder == FOLDERS - 1 || (space == "half" && folder % 2 == 1);
            let group = if is_closed { "group:board" } else { "group:staff" };
            let members = json!([{ "user": group, "role": "editor" }, { "user": "admin", "role": "viewer" }]);
            ok(alice.json(
                "PUT",
                "/restrictions",
                json!({ "space": space, "path": format!("clients/{folder:04}"), "members": members }),
            ));
        }
    }
    let key = ok(bob.send("POST", "/account/keys", b""));
    let [access, secret] = ["access_key", "secret_key"].map(|field| key[field].as_str().expect("a key"));
    let s3 = Client::with_keys(&world.server.as_ref().expect("it runs").s3, access, secret);
    let list = |space: &str, path: &str| {
        assert_eq!(bob.get("/files", &[("space", space), ("path", path)]).status, 200)
    };

    println!(
        "{:<48} {:>9}{:>8}{:>8}",
        "time as a multiple of that without; budget 1.10", "plain, ms", "one", "half"
    );
    compare("sync: list all names", &SPACES, |space, _| runtime.block_on(list_names(&connection, space)));
    compare("sync: read 10,000 changes", &SPACES, |space, _| {
        runtime.block_on(read_changes(&connection, space))
    });
    compare("S3: list all keys", &SPACES, |space, _| drop(s3.list(space, "")));
    compare("web: list the 1,000 folders", &SPACES, |space, _| list(space, "clients"));
    compare("web: list 100 of them", &SPACES, |space, _| {
        (0..100).for_each(|at| list(space, &format!("clients/{:04}", at * 2)))
    });
    compare("web: list the folder above them, 100 times", &SPACES, |space, _| {
        (0..100).for_each(|_| list(space, ""))
    });
    let save =
        |space: &str, round| runtime.block_on(add_files(&connection, space, &format!("saved-{round}"), 1));
    compare_after("web: list it once, after a save below it", &SPACES, save, |space, _| list(space, ""));
    compare("sync: add a file to each folder", &SPACES[..2], |space, round| {
        runtime.block_on(add_files(&connection, space, &format!("new-{round}"), FOLDERS - 1));
    });
}
