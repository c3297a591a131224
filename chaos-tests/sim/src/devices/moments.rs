//! What people do at the worst moment: when an engine has been told what to look at and has not looked yet, or has looked and not
//! sent yet. Chance finds these seldom, and real daemons cannot be made to meet them.

use super::{
    Report, Turn, World,
    files::{Files, State},
    names,
};
use holdfast_client_engine::{Dirty, Pace};
use std::io;

const AT: usize = 0;

impl World {
    /// All agree about these files, and about `stays`. The disk of the device at which it all happens.
    fn begin_with(&mut self, paths: &[(&str, &str)]) -> Files {
        let files = self.devices[AT].files.clone();
        files.state().knows_births = true;
        paths.iter().chain([&("stays", "")]).for_each(|(path, text)| write(&files, path, text));
        self.settle();
        files.state().touched.clear();
        files
    }

    /// One pass of an engine that is told of one name, and not yet of what was touched since.
    fn pass_over(&mut self, path: &str) {
        let mut dirty = Dirty::Nothing;
        dirty.add(names(path));
        self.devices[AT].notify(dirty);
        while matches!(self.devices[AT].turn(), Turn::Goes) {}
    }

    fn pass_over_all(&mut self) {
        self.devices[AT].notify(Dirty::All);
        self.pass_over("stays");
    }

    fn check_server(&mut self, wanted: &[&str]) {
        let mut tree = self.cluster().tree();
        tree.retain(|line| line != "stays=");
        if tree != wanted {
            self.violate(format!("the server has {tree:?}"));
        }
    }

    /// The server has no version with the secret in it, and the device has it still.
    fn check_secret(&mut self, path: &str) {
        self.settle();
        if self.cluster().contents.contains(&b"secret"[..]) {
            self.violate("what is ignored was sent".to_owned());
        }
        if !self.devices[AT].tree().contains(&format!("{path}=secret")) {
            self.violate(format!("{path} is lost"));
        }
    }

    fn rename_and_rename_above(&mut self) {
        let files = self.begin_with(&[("work/team/plan", "the plan")]);
        let node = self.cluster().nodes().remove("work/team");
        files.state().move_over(&names("work/team"), &names("work/crew")).expect("a disk renames");
        files.state().move_over(&names("work"), &names("job")).expect("a disk renames");
        self.pass_over("work/team");
        self.settle();
        if self.cluster().nodes().remove("job/crew") != node {
            self.violate("a directory that was renamed is another".to_owned());
        }
    }

    fn empty_a_directory_and_remove_it(&mut self) {
        let files = self.begin_with(&[("box/report", "the report")]);
        let node = self.cluster().nodes().remove("box/report");
        files.state().move_over(&names("box/report"), &names("report")).expect("a disk renames");
        files.state().remove(&names("box")).expect("a disk removes");
        self.pass_over("box");
        self.settle();
        if self.cluster().nodes().remove("report") != node {
            self.violate("a file that was moved is another".to_owned());
        }
    }

    fn ignore_what_was_seen_and_not_sent(&mut self) {
        let files = self.begin_with(&[("settings", "harmless")]);
        self.cluster().loss = 100;
        write(&files, "keys/deep/key", "secret");
        write(&files, "settings", "secret");
        self.pass_over("keys");
        self.pass_over("settings");
        write(&files, ".hfignore", "keys/\nsettings\n");
        self.tell_all(AT);
        self.check_secret("keys/deep/key");
        self.check_secret("settings");
        self.check_server(&[".hfignore=keys/\nsettings\n", "settings=harmless"]);
        // Nobody else has changed anything: nothing is a conflict.
        write(&files, ".hfignore", "");
        self.settle();
        self.check_server(&[".hfignore=", "keys/", "keys/deep/", "keys/deep/key=secret", "settings=secret"]);
    }

    fn ignore_what_was_moved_and_not_sent(&mut self) {
        let files = self.begin_with(&[("example", "harmless"), ("papers/one", "a paper")]);
        self.cluster().loss = 100;
        files.state().add_directory(&names("private")).expect("a disk makes directories");
        files.state().move_over(&names("papers"), &names("private/papers")).expect("a disk renames");
        files.state().move_over(&names("example"), &names("key")).expect("a disk renames");
        self.pass_over_all();
        write(&files, "key", "secret");
        self.pass_over_all();
        write(&files, ".hfignore", "key\nprivate/\n");
        self.pass_over_all();
        self.check_secret("key");
        self.check_server(&[
            ".hfignore=key\nprivate/\n",
            "example=harmless",
            "papers/",
            "papers/one=a paper",
        ]);
    }

    fn ignore_what_was_sent_and_not_answered(&mut self) {
        let files = self.begin_with(&[]);
        write(&files, "notes", "harmless");
        self.tell_all(AT);
        // As often the answer as the question.
        self.cluster().loss = 50;
        while !self.cluster().nodes().contains_key("notes") {
            self.devices[AT].turn();
        }
        self.devices[AT].kill();
        self.cluster().loss = 100;
        write(&files, ".hfignore", "notes\n");
        self.pass_over_all();
        self.settle();
        self.check_server(&[".hfignore=notes\n", "notes=harmless"]);
    }

    /// A file was synced before it was ignored. It is written to here, and something else happens to it elsewhere.
    fn write_to_what_is_ignored(&mut self, elsewhere: impl Fn(&mut State) -> io::Result<()>, then: &[&str]) {
        let files = self.begin_with(&[("work/key", "harmless")]);
        write(&files, ".hfignore", "key\n");
        write(&files, "work/key", "secret");
        // Before the other device hears of the pattern.
        elsewhere(&mut self.devices[AT + 1].files.state()).expect("a disk does that");
        self.look(AT + 1);
        self.check_secret("work/key");
        self.check_server(&[&[".hfignore=key\n"], then].concat());
        let engine = self.devices[AT].engine.as_ref().expect("it is at rest");
        let problems = engine.problems().expect("the database").listed;
        let is_told = problems.get("work/key").is_some_and(|why| why.contains("ignored"));
        if is_told != then.contains(&"work/key=another") {
            self.violate(format!("these are listed: {problems:?}"));
        }
    }

    fn write_here_and_there(&mut self) {
        let write = |disk: &mut State| disk.write_over(&names("work/key"), b"another");
        self.write_to_what_is_ignored(write, &["work/", "work/key=another"]);
    }

    fn write_here_and_rename_there(&mut self) {
        let rename = |disk: &mut State| disk.move_over(&names("work/key"), &names("work/open"));
        self.write_to_what_is_ignored(rename, &["work/", "work/open=harmless"]);
    }

    fn write_here_and_remove_there(&mut self) {
        self.write_to_what_is_ignored(|disk| disk.remove(&names("work/key")), &["work/"]);
    }

    fn write_here_and_remove_its_directory_there(&mut self) {
        // The directory comes back, as for any edit in it.
        self.write_to_what_is_ignored(|disk| disk.remove(&names("work")), &["work/"]);
    }

    fn write_here_and_write_and_rename_there(&mut self) {
        let both = |disk: &mut State| {
            disk.write_over(&names("work/key"), b"another")?;
            disk.move_over(&names("work/key"), &names("work/open"))
        };
        self.write_to_what_is_ignored(both, &["work/", "work/open=another"]);
    }

    fn ignore_what_is_about_to_be_renamed(&mut self) {
        let files = self.begin_with(&[("key", "harmless")]);
        let other = self.devices[AT + 1].files.clone();
        other.state().move_over(&names("key"), &names("open")).expect("a disk renames");
        self.look(AT + 1);
        write(&files, "key", "secret");
        // A large file would have its new name before it is sent, and no pattern would be about it.
        self.devices[AT].pace = Pace::default();
        self.cluster().during_upload = Some(Box::new(move || write(&files, ".hfignore", "key\n")));
        self.tell_all(AT);
        self.check_secret("key");
    }

    fn move_what_waits_to_where_it_is_ignored(&mut self) {
        let files = self.begin_with(&[(".hfignore", "/b/key\n"), ("a/one", "1")]);
        self.cluster().loss = 100;
        write(&files, "a/key", "secret");
        self.pass_over_all();
        files.state().move_over(&names("a"), &names("b")).expect("a disk renames");
        self.tell_all(AT);
        self.check_secret("b/key");
    }

    /// Patterns keep things from leaving, not from coming.
    fn write_there_again_and_again(&mut self) {
        self.begin_with(&[("log", "0")]);
        write(&self.devices[AT].files, ".hfignore", "log\n.hfignore\n");
        for text in ["1", "2", "3"] {
            write(&self.devices[AT + 1].files, "log", text);
            self.settle();
            if !self.devices[AT].tree().contains(&format!("log={text}")) {
                self.violate(format!("version {text} has not come"));
            }
        }
    }

    fn ignore_and_write_unheard(&mut self) {
        let files = self.begin_with(&[]);
        write(&files, ".hfignore", "key\n");
        write(&files, "new/key", "secret");
        self.pass_over("new");
        self.check_secret("new/key");
    }

    fn start_while_patterns_are_saved(&mut self) {
        let files = self.begin_with(&[(".hfignore", "key\n"), ("key", "secret")]);
        self.devices[AT].kill();
        write(&files, ".hfignore", "");
        self.pass_over("key");
        write(&files, ".hfignore", "key\n");
        self.check_secret("key");
    }

    fn ignore_what_is_being_sent(&mut self) {
        let files = self.begin_with(&[]);
        (0..20).for_each(|number| write(&files, &format!("build/{number}"), &format!("secret {number}")));
        self.tell_all(AT);
        while self.cluster().nodes().len() == 1 {
            self.devices[AT].turn();
        }
        write(&files, ".hfignore", "build/\n");
        let sent = |world: &Self| {
            let cluster = world.cluster();
            cluster.nodes().len() + cluster.chunks_sent()
        };
        let before = sent(self);
        self.settle();
        // The file of patterns, and its chunk.
        if sent(self) > before + 2 {
            self.violate("it went on after it was ignored".to_owned());
        }
    }

    fn come_back_to_a_space_that_ignores_more(&mut self) {
        let files = self.begin_with(&[]);
        write(&self.devices[AT + 1].files, ".hfignore", "key\n");
        self.look(AT + 1);
        write(&files, "key", "secret");
        self.tell_all(AT);
        self.check_secret("key");
    }

    fn come_back_to_a_space_that_has_renamed_its_patterns(&mut self) {
        let files = self.begin_with(&[(".gitignore", "key\n")]);
        let other = self.devices[AT + 1].files.clone();
        other.state().move_over(&names(".gitignore"), &names(".hfignore")).expect("a disk renames");
        self.look(AT + 1);
        write(&files, "key", "secret");
        self.tell_all(AT);
        self.check_secret("key");
    }

    /// One answer is enough, and the patterns come first all the same.
    fn confirm_in_a_space_that_ignores_more(&mut self) {
        let paths: Vec<String> = (0..60).map(|number| format!("old/{number}")).collect();
        let files = self.begin_with(&paths.iter().map(|path| (path.as_str(), "")).collect::<Vec<_>>());
        write(&self.devices[AT + 1].files, ".hfignore", "key\n");
        self.look(AT + 1);
        files.state().remove(&names("old")).expect("a disk removes");
        write(&files, "key", "secret");
        self.tell_all(AT);
        self.devices[AT].confirmed = true;
        while self.cluster().nodes().contains_key("old") {
            if let Turn::Passed(Err(error)) = self.devices[AT].turn() {
                return self.violate(error.to_string());
            }
        }
        self.devices.iter_mut().for_each(|device| device.confirmed = true);
        self.check_secret("key");
    }

    /// As it would have been with a server in reach.
    fn remove_what_is_ignored_afterwards(&mut self) {
        let files = self.begin_with(&[("build/one", "1")]);
        self.cluster().loss = 100;
        files.state().remove(&names("build")).expect("a disk removes");
        self.pass_over_all();
        write(&files, ".hfignore", "build/\n");
        self.settle();
        self.check_server(&[".hfignore=build/\n"]);
    }

    fn remove_from_what_is_ignored_and_ignore_it_no_more(&mut self) {
        let files = self.begin_with(&[("build/one", "1"), ("build/sub/two", "2")]);
        write(&files, ".hfignore", "build/\n");
        self.settle();
        ["build/one", "build/sub"]
            .iter()
            .for_each(|path| files.state().remove(&names(path)).expect("a disk removes"));
        write(&files, ".hfignore", "");
        self.settle();
        self.check_server(&[".hfignore=", "build/", "build/one=1", "build/sub/", "build/sub/two=2"]);
        self.check();
    }

    /// A comment is no pattern: nothing waits for it to come back.
    fn change_a_comment(&mut self) {
        let files = self.begin_with(&[(".hfignore", "# Monday\nkey\n")]);
        write(&files, ".hfignore", "# Tuesday\nkey\n");
        self.pass_over(".hfignore");
        if self.devices[AT].engine.as_ref().is_none_or(|engine| engine.dirty != Dirty::Nothing) {
            self.violate("another comment holds all up".to_owned());
        }
    }
}

fn write(files: &Files, path: &str, text: &str) {
    let path = names(path);
    for end in 1..path.len() {
        let _there = files.state().add_directory(&path[..end]);
    }
    files.state().write_over(&path, text.as_bytes()).expect("a disk writes");
}

/// Runs one seed.
pub fn run(seed: u64) -> Report {
    let moments = [
        World::rename_and_rename_above,
        World::empty_a_directory_and_remove_it,
        World::ignore_what_was_seen_and_not_sent,
        World::ignore_and_write_unheard,
        World::start_while_patterns_are_saved,
        World::change_a_comment,
        World::ignore_what_is_being_sent,
        World::come_back_to_a_space_that_ignores_more,
        World::remove_from_what_is_ignored_and_ignore_it_no_more,
        World::ignore_what_was_moved_and_not_sent,
        World::ignore_what_was_sent_and_not_answered,
        World::write_here_and_there,
        World::write_here_and_rename_there,
        World::write_here_and_remove_there,
        World::write_here_and_remove_its_directory_there,
        World::move_what_waits_to_where_it_is_ignored,
        World::write_there_again_and_again,
        World::write_here_and_write_and_rename_there,
        World::ignore_what_is_about_to_be_renamed,
        World::come_back_to_a_space_that_has_renamed_its_patterns,
        World::confirm_in_a_space_that_ignores_more,
        World::remove_what_is_ignored_afterwards,
    ];
    // Odd seeds and even ones have other limits.
    let (round, moment) = (seed as usize / 2 / moments.len(), seed as usize / 2 % moments.len());
    let mut world = World::new(seed, ["copy", "manual", "last-writer"][round % 3]);
    moments[moment](&mut world);
    world.report()
}
