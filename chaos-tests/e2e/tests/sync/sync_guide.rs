//! The user's guide, typed: each of its commands, in its order, at a server and a home directory that are new.

use crate::common;
use common::{
    devices::{Device, World, agree, feed, hf},
    eventually,
};
use std::{fs, path::Path, process::Command, time::SystemTime};

/// The pages of the guide that have commands, in the order in which a reader goes through them.
const GUIDE: &str = concat!(
    include_str!("../../../../docs/user/getting-started.md"),
    include_str!("../../../../docs/user/sync.md"),
    include_str!("../../../../docs/user/conflicts.md"),
    include_str!("../../../../docs/user/selective-sync.md"),
    include_str!("../../../../docs/user/files.md"),
    include_str!("../../../../docs/user/versions.md"),
    include_str!("../../../../docs/user/sharing.md"),
);

/// Whoever types, with a second device at hand.
struct Reader {
    world: World,
    laptop: Device,
    /// What the guide has as examples, and what these are here.
    stand_ins: Vec<(&'static str, String)>,
    /// What was said last.
    said: String,
}

impl Reader {
    fn type_in(&mut self, line: &str, input: &str) {
        let line =
            self.stand_ins.iter().fold(line.to_owned(), |line, (example, real)| line.replace(example, real));
        let programs = hf().with_file_name("");
        let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap_or_default());
        let (mut shell, home) = (Command::new("bash"), self.world.dir.path());
        // Whatever it does not read is taken, so that nobody writes to a closed pipe.
        shell.args(["-ec", &format!("{line}\ncat >/dev/null")]).current_dir(home);
        shell.env("PATH", path).env("HOME", home).env("HF_HOME", &self.laptop.home);
        let output = feed(shell, input);
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        self.said = String::from_utf8_lossy(&output.stdout).into_owned();
    }

    /// Does what the text around a command takes for granted, and types it.
    fn follow(&mut self, line: &str) {
        let begins = |start: &str| line.starts_with(start);
        if begins("hf daemon") {
            return self.laptop.start();
        } else if begins("hf conflicts resolve") {
            return self.resolve(line);
        } else if line.contains("--code-stdin") {
            let code = self.laptop.run(&["devices", "code"]);
            let line = format!("HF_HOME=phone {line}");
            return self.type_in(&line, code.split_whitespace().next().expect("a code"));
        } else if begins("hf versions docs/report.odt") && !line.contains("--version") {
            self.laptop.wait();
            self.type_in(line, "");
            let version = self.said.split_whitespace().next().expect("a version").to_owned();
            return self.stand_ins.push(("1234", version));
        } else if begins("hf sync unselect") || begins("hf ls") {
            self.laptop.wait();
        } else if begins("hf restore docs/post --at") {
            let now = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
            self.stand_ins.extend([("2026-11-22T18:00:00Z", now), ("--at 3h", "--at 1ms".to_owned())]);
        } else if line.ends_with("--by ada --dry-run") {
            self.stand_ins
                .push(("--at 2h", format!("--at {}", humantime::format_rfc3339_millis(SystemTime::now()))));
            self.laptop.write("report.odt", "damaged");
            self.laptop.wait();
        } else if begins("hf sync add docs/team") {
            self.laptop.run(&["share", "docs/team", "bob", "--role", "viewer"]);
            let bob = self.world.device_of("bob", "bobs");
            return self.type_in(&format!("HF_HOME={} {line}", bob.home.display()), "");
        } else if begins("hf link list") {
            let link = self.laptop.run(&["link", "list", "docs"]);
            self.stand_ins.push(("1f0a4c…", link.split_whitespace().next().expect("a link").to_owned()));
        }
        // There is no terminal at which a password could be asked for.
        let line = if begins("hf login") { format!("{line} --password-stdin") } else { line.to_owned() };
        self.type_in(&line, "a long password");
    }

    /// Has two devices change a file, one of which keeps conflicts apart, and decides.
    fn resolve(&mut self, line: &str) {
        let (laptop, root) = (&self.laptop, self.laptop.root.display().to_string());
        laptop.run(&["sync", "remove", &root]);
        laptop.write("report.odt", "mine");
        laptop.run(&["sync", "add", "docs", &root, "--conflicts", "manual"]);
        eventually("it is kept apart", || laptop.run(&["sync", "status"]).contains("both sides changed it"));
        self.type_in(line, "");
        self.laptop.wait();
        assert_eq!(self.laptop.run(&["cat", "docs/report.odt"]), "mine");
    }
}

fn fill(home: &Path) {
    let inside = ["report.odt", "letters/one.txt", "films/film", "team/plan", "work/notes"];
    let inside = inside.map(|name| format!("Documents/{name}"));
    for name in inside.iter().map(String::as_str).chain(["one.txt", "Project/readme"]) {
        let path = home.join(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("it is made");
        fs::write(path, name).expect("it is written");
    }
}

#[test]
fn all_that_the_guide_shows_can_be_typed() {
    let world = World::new();
    world.operate(&["user", "create", "bob", "--password-stdin"]);
    // The guest's invitation stays in the queue, because this mail server never answers.
    let mail_server = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = mail_server.local_addr().expect("an address").port();
    let mail = format!(
        "mail set --host 127.0.0.1 --port {port} --from files@example.org --web-url https://files.example.org"
    );
    world.operate(&mail.split(' ').collect::<Vec<_>>());
    world.operate(&["guest", "allow"]);
    let home = world.dir.path();
    fill(home);
    let laptop =
        Device { home: home.join("hf"), root: home.join("Documents"), daemon: None, transport: None };
    let stand_ins = vec![("127.0.0.1:9002", world.sync.clone())];
    let mut reader = Reader { world, laptop, stand_ins, said: String::new() };
    let lines: Vec<&str> = GUIDE.lines().filter_map(|line| line.strip_prefix("    ")).collect();
    assert!(lines.len() > 30, "commands are indented");
    lines.into_iter().for_each(|line| reader.follow(line));
    let Reader { world, laptop, .. } = &reader;
    let mut desk = Device {
        home: world.dir.path().join("phone"),
        root: world.dir.path().join("desk"),
        daemon: None,
        transport: None,
    };
    desk.run(&["sync", "add", "docs", &desk.root.display().to_string()]);
    desk.start();
    agree(&[laptop, &desk]);
    assert_eq!(desk.read("post/one.txt"), "one.txt");
}
