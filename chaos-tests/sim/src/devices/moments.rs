//! What people do at the worst moment: when an engine has been told what to look at and has not looked yet, or has looked and not
//! sent yet. Chance finds these seldom, and real daemons cannot be made to meet them.

use super::{Report, Turn, World, files::Files, names};
use holdfast_client_engine::Dirty;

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
        if !self.cluster().tree().contains(&"settings=harmless".to_owned()) {
            self.violate("what was synced before it was ignored did not stay".to_owned());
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

    /// A comment is no pattern: nothing waits for it to come back.
    fn change_a_comment(&mut self) {
        let files = self.begin_with(&[(".hfignore", "# Monday\nkey\n")]);
        write(&files, ".hfignore", "# Tuesday\nkey\n");
        self.pass_over(".hfignore");
        if !self.cluster().contents.contains(&b"# Tuesday\nkey\n"[..]) {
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
    ];
    let mut world = World::new(seed, "copy");
    moments[seed as usize % moments.len()](&mut world);
    world.report()
}
