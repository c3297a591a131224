//! Several people work at random. After each step, everybody reads everything, and a model says what they may have got.

use super::{NAMES, files, link, move_to, reader::Reader, restricted::try_restrict, served, share};
use crate::{
    client::{Web, ok},
    protection::to,
};
use holdfast_e2e::{backup, devices::World, hosts::operate, random::Rng};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The first is shared with bob, the second has a public link, and the third has neither.
const TOPS: [&str; 3] = ["one", "two", "three"];
const FOLDERS: [&str; 2] = ["x", "y"];
const LISTS: [&[(&str, &str)]; 3] = [&[], &[("hana", "editor")], &[("hana", "editor"), ("bob", "viewer")]];

/// A top folder, and the id of the folder in it, if any.
type Place = (String, Option<String>);

#[derive(Default)]
struct Model {
    /// Where somebody has saved each text, or has moved it on purpose.
    places: BTreeMap<String, BTreeSet<Place>>,
    /// The members of each restricted folder, by its id.
    lists: BTreeMap<String, BTreeSet<String>>,
    /// The id of each folder, by its present path.
    ids: BTreeMap<String, String>,
}

impl Model {
    fn place_of(&self, path: &str) -> Place {
        let folder = path.rsplit_once('/').expect("a folder").0;
        (path.split('/').next().unwrap_or_default().to_owned(), self.ids.get(folder).cloned())
    }

    fn may_read(&self, (reader, share): (&str, Option<&str>), (top, folder): &Place) -> bool {
        let list = folder.as_ref().and_then(|folder| self.lists.get(folder));
        share.is_none_or(|share| share == top) && list.is_none_or(|list| list.contains(reader))
    }

    fn read_ids(&mut self, manager: &Web, space: &str) {
        self.ids.clear();
        for top in TOPS {
            let listed = Some(manager.get("/files", &[("space", space), ("path", top)]))
                .filter(|reply| reply.status == 200);
            for entry in
                listed.map(ok).iter().flat_map(|listed| listed["entries"].as_array().expect("a list"))
            {
                let [name, id] = ["name", "id"].map(|field| entry[field].as_str().expect("a text"));
                self.ids
                    .extend((entry["kind"] == "folder").then(|| (format!("{top}/{name}"), id.to_owned())));
            }
        }
    }

    /// The server restricts folders that a backup restores, or that take the name of a restricted one. No list ends here.
    fn adopt_new_lists(&mut self, manager: &Web, space: &str) {
        let listed = Some(manager.get("/restrictions", &[("space", space)]))
            .filter(|reply| reply.status == 200)
            .map(ok);
        for found in listed.iter().flat_map(|all| all.as_array().expect("a list")) {
            if let Some(id) = self.ids.get(found["path"].as_str().expect("a path")) {
                let members = crate::client::each(&found["members"], "user");
                self.lists.entry(id.clone()).or_insert_with(|| members.into_iter().collect());
            }
        }
    }

    fn note(&mut self, now: &BTreeMap<String, String>) {
        for (path, text) in now {
            let place = self.place_of(path);
            self.places.entry(text.clone()).or_default().insert(place);
        }
    }
}

/// A text is `FILE.STEP`, where FILE is the step that created the file.
fn text(file: &str, step: u32) -> Vec<u8> {
    format!("{file:0>3}.{step:03}").into_bytes()
}

struct Company {
    world: World,
    admin: Web,
    alice: Web,
    /// Carol is an editor whom no list has, hana is an editor, and bob has a share.
    readers: [Reader; 3],
}

impl Company {
    fn new() -> Self {
        let world = World::new();
        let (admin, alice) = crate::teams::team(&world);
        let readers = ["carol", "hana", "bob"].map(|name| Reader::new(&world, name));
        backup::enable(world.server.as_ref().expect("it runs"), &world.dir.path().join("target"), &[]);
        Self { world, admin, alice, readers }
    }

    /// Whatever anybody is shown must be from a place that they may read, and they must be shown all present files there.
    fn check(
        &self,
        space: &str,
        model: &Model,
        now: &BTreeMap<String, String>,
        public: &str,
    ) -> Result<(), String> {
        let guesses = Vec::from_iter(now.keys());
        let mut all = Vec::new();
        for reader in &self.readers {
            let top = (reader.name == "bob").then_some(TOPS[0]);
            all.extend(
                reader
                    .read(space, top, &guesses)
                    .into_iter()
                    .map(|(way, seen)| ((reader.name, top), way, seen)),
            );
        }
        let get = |path: &str| {
            Web::stranger(self.world.web()).raw(
                "GET",
                &super::reader::escaped(&format!("{public}/{path}")),
                b"",
            )
        };
        let replies = guesses.iter().filter_map(|path| path.strip_prefix("two/")).map(get);
        let texts = replies.filter(|reply| reply.status == 200).map(|reply| reply.text()).collect();
        all.push((
            ("the public", Some(TOPS[1])),
            "a link",
            super::reader::Seen { paths: BTreeSet::new(), texts },
        ));
        for (who, way, seen) in all {
            let may_know = |text: &&String| {
                model.places.get(*text).into_iter().flatten().any(|place| model.may_read(who, place))
            };
            let may_read = |path: &str| model.may_read(who, &model.place_of(path));
            if let Some(text) = seen.texts.iter().find(|text| !may_know(text)) {
                return Err(format!(
                    "{} reads {text} through {way}, which was only in {:?}",
                    who.0,
                    model.places.get(text)
                ));
            }
            if let Some(path) = seen.paths.iter().find(|path| !may_read(path)) {
                return Err(format!("{} sees {path} through {way}", who.0));
            }
            if let Some((path, _)) =
                now.iter().find(|(path, text)| may_read(path) && !seen.texts.contains(*text))
            {
                return Err(format!("{} cannot read {path} through {way}", who.0));
            }
        }
        Ok(())
    }

    fn run(&self, seed: u64, steps: u32) -> usize {
        let Self { world, admin, alice, readers: [carol, hana, _] } = self;
        let (mut random, space, server) =
            (Rng::new(seed), &format!("space-{seed}"), world.server.as_ref().expect("it runs"));
        ok(alice.json("POST", "/spaces", json!({ "name": space })));
        ok(admin.admin("POST", &format!("/buckets/{space}/hand-over"), json!({ "to": "group:design" })));
        for (number, path) in (900..).zip(["one/a", "one/x/a", "two/a", "two/y/b", "three/x/a", "three/x/b"])
        {
            alice.put(space, path, &text(&number.to_string(), 0));
        }
        for user in ["carol", "hana"] {
            ok(alice.json("PUT", "/members", json!({ "space": space, "user": user, "role": "editor" })));
        }
        share(alice, space, TOPS[0], "bob", "viewer");
        let (public, mut links, mut model) = (link(alice, space, TOPS[1]), Vec::new(), Model::default());
        let (mut moments, mut told, mut backed_up) =
            (vec![(world.moment(), files(alice, space, ""))], Vec::new(), None);
        model.read_ids(alice, space);
        model.note(&moments[0].1);
        for step in 1..=steps {
            let now = moments.last().expect("a moment").1.clone();
            let mut pick = |all: &[&'static str]| all[random.below(all.len())];
            let (top, name, folder) = (pick(&TOPS), pick(&NAMES), pick(&FOLDERS));
            let place =
                if random.below(3) == 0 { format!("{top}/{name}") } else { format!("{top}/{folder}/{name}") };
            let (actor, web) =
                [("alice", alice), ("carol", &carol.web), ("hana", &hana.web)][random.below(3)];
            let (kind, file) = (
                if step == 1 { 12 } else { random.below(20) },
                now.iter().nth(random.below(now.len().max(1))),
            );
            let subfolder = model.ids.keys().nth(random.below(model.ids.len().max(1))).cloned();
            told.push(format!(
                "{step}: {actor}, kind {kind}, file {file:?}, folder {subfolder:?}, place {place}"
            ));
            let save = |web: &Web, path: &str, text: Vec<u8>| {
                let query = [("space", space.as_str()), ("path", path), ("on_conflict", "replace")];
                web.send("PUT", &crate::client::url("/content", &query), &text).status
            };
            let delete = |web: &Web, path: &str| {
                web.json("POST", "/files/delete", json!({ "space": space, "paths": [path] })).status
            };
            let mut add_link = |path: &str, file: &str| {
                let made =
                    alice.json("POST", "/links", json!({ "space": space, "path": path, "kind": "download" }));
                let address = (made.status == 200)
                    .then(|| ok(made)["url_path"].as_str().expect("an address").to_owned());
                links.extend(address.map(|address| (address, format!("{file:0>3}"))));
            };
            let (at_ms, then) = moments[random.below(moments.len())].clone();
            match (kind, file, subfolder) {
                (0..=2, Some((path, old)), _) => drop(save(web, path, text(&old[..3], step))),
                (3 | 4, Some((path, _)), _) => drop(move_to(web, (space, path), (space, &place))),
                (5 | 6, _, Some(from)) => {
                    move_to(web, (space, &from), (space, &format!("{top}/{folder}")));
                }
                (7, Some((path, _)), _) => drop(delete(web, path)),
                (8, _, Some(path)) => drop(delete(web, &path)),
                (9, Some((path, old)), _) => add_link(path, &old[..3]),
                // Another person's file is no save of the deleted one.
                (10, Some((path, _)), _) => {
                    delete(alice, path);
                    if save(&hana.web, path, text(&step.to_string(), step)) == 200 {
                        add_link(path, &step.to_string());
                    }
                }
                (11, _, Some(path)) => {
                    let query = [("space", space.as_str()), ("path", &path)];
                    if alice.send("DELETE", &crate::client::url("/restrictions", &query), b"").status == 204 {
                        model.lists.remove(&model.ids[&path]);
                    }
                }
                (12 | 13, _, Some(path)) => {
                    let list = LISTS[random.below(LISTS.len())];
                    if try_restrict(alice, space, &path, list).status == 204 {
                        model.lists.insert(
                            model.ids[&path].clone(),
                            list.iter().map(|(user, _)| (*user).to_owned()).collect(),
                        );
                    }
                }
                (14 | 15, _, _) => {
                    let result = ok(web.json("POST", "/rewind", to(space, at_ms)));
                    assert!(
                        result["complete"] == true || actor != "alice",
                        "seed {seed}: {result}: {told:#?}"
                    );
                    assert!(
                        result["complete"] == false || files(alice, space, "") == then,
                        "seed {seed}: {told:#?}"
                    );
                }
                (16, _, _) => {
                    let request = match random.below(2) {
                        0 => json!({ "space": space, "path": "", "at_ms": at_ms, "user": "hana" }),
                        _ => json!({ "space": space, "path": top, "at_ms": at_ms }),
                    };
                    assert!(web.json("POST", "/rewind", request).status < 500);
                }
                (17, _, _) => match backed_up.take() {
                    None => backed_up = Some(backup::now(server)).inspect(|_| drop(backup::wait(server))),
                    Some(at) => told.push(
                        operate(&server.data, &["backup", "restore", space, "--at", &at, "--overwrite"]).1,
                    ),
                },
                _ if !now.contains_key(&place) => drop(save(web, &place, text(&step.to_string(), step))),
                _ => {}
            }
            let now = files(alice, space, "");
            model.read_ids(alice, space);
            model.adopt_new_lists(alice, space);
            if !(14..=17).contains(&kind) {
                model.note(&now);
            }
            if let Err(fault) = self.check(space, &model, &now, &public) {
                panic!("seed {seed}: {fault}: {told:#?}");
            }
            for (link, file) in &links {
                let text = served(world, link);
                let is_own = text.as_ref().is_none_or(|text| text.starts_with(file));
                assert!(is_own, "seed {seed}: the link of {file} serves {text:?}: {told:#?}");
            }
            // A restored folder is new, and has passed the check.
            if kind == 17 {
                model.note(&now);
            }
            moments.push((world.moment(), now));
        }
        // WebDAV and the apps would show this share beside that of the next seed.
        ok(alice.send("DELETE", &format!("/shares?space={space}&path={}&user=bob", TOPS[0]), b""));
        model.lists.len()
    }
}

fn run_at_random(seeds: std::ops::Range<u64>, steps: u32) {
    let company = Company::new();
    assert!(seeds.map(|seed| company.run(seed, steps)).sum::<usize>() > 0, "no folder was restricted");
}

#[test]
fn random_work_reveals_nothing() {
    run_at_random(100..101, 15);
}

/// Each test has a server of its own, so that the spaces and the backup stay small.
mod long {
    macro_rules! seeds {
        ($($name:ident: $seeds:expr,)*) => {
            $(#[test]
            fn $name() {
                super::run_at_random($seeds, 25);
            })*
        };
    }

    seeds! {
        seeds_from_0: 0..10,
        seeds_from_10: 10..20,
        seeds_from_20: 20..30,
        seeds_from_30: 30..40,
        seeds_from_40: 40..50,
        seeds_from_50: 50..60,
        seeds_from_60: 60..70,
        seeds_from_70: 70..80,
        seeds_from_80: 80..90,
        seeds_from_90: 90..100,
    }
}
