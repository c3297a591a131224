//! `hf setup`, the start at login, and the tray icon on a D-Bus session of its own.

use crate::common::{
    can,
    devices::{Device, PASSWORD, World, agree, feed},
    eventually, succeeds,
};
use std::{
    fs,
    path::Path,
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex},
};

/// Keeps a command away from the desktop and the service manager of the user who runs the tests.
fn isolated(mut command: Command, home: &Path) -> Command {
    for name in ["HF_HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "DISPLAY", "WAYLAND_DISPLAY"] {
        command.env_remove(name);
    }
    let bus = format!("unix:path={}", home.join("bus").display());
    command.env("HOME", home).env("XDG_RUNTIME_DIR", home).env("DBUS_SESSION_BUS_ADDRESS", bus);
    command
}

struct Running(Child);

impl Running {
    fn start(mut command: Command) -> Self {
        Self(command.stdin(Stdio::null()).spawn().expect("it starts"))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _may_have_ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Stops a daemon that runs in the background, also when the test fails.
struct StopsDaemon<'a>(&'a Device);

impl Drop for StopsDaemon<'_> {
    fn drop(&mut self) {
        self.0.output(&["daemon", "stop"]);
    }
}

#[test]
fn one_command_leads_to_a_folder_that_is_synced_after_a_new_login() {
    let world = World::new();
    let home = world.dir.path().join("my home");
    let a = Device {
        home: home.join(".local/share/hf"),
        root: home.join("Holdfast/alice"),
        daemon: None,
        transport: None,
    };
    let _stops = StopsDaemon(&a);
    let url = format!("http://{}", world.web());
    for _ in 0..2 {
        let setup = feed(
            isolated(a.command(&["setup", &url, "--user", "alice", "--password-stdin"]), &home),
            PASSWORD,
        );
        assert!(setup.status.success(), "{}", String::from_utf8_lossy(&setup.stderr));
    }
    assert_eq!(a.json(&["devices"]).as_array().map(Vec::len), Some(1));
    a.write("first", "text");
    a.wait();
    a.run(&["daemon", "stop"]);
    assert_eq!(a.output(&["status"]).status.code(), Some(3));

    a.write("while logged out", "text");
    let link = home.join(".config/systemd/user/default.target.wants/hf.service");
    let unit = fs::read_to_string(&link).expect("the unit is enabled");
    let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart=")).expect("a command");
    let mut shell = isolated(Command::new("sh"), &home);
    shell.args(["-c", &format!("exec {start}")]);
    let _daemon = Running::start(shell);
    eventually("the file is synced", || a.run(&["ls", "alice"]).contains("while logged out"));
    let status = isolated(a.command(&["status"]), &home).output().expect("it ends");
    assert!(
        status.status.success() && String::from_utf8_lossy(&status.stdout).contains("starts when you log in")
    );
    assert!(isolated(a.command(&["logout"]), &home).status().expect("it ends").success());
    assert!(!link.exists() && !home.join(".config/autostart/hf.desktop").exists() && a.has("first"));
}

const BUS_CONFIG: &str = r#"<busconfig><type>session</type><listen>unix:path=HOME/bus</listen><policy context="default">
    <allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/></policy></busconfig>"#;

const NOTIFICATIONS: &str = "org.freedesktop.Notifications";
const NOTIFICATIONS_PATH: &str = "/org/freedesktop/Notifications";

/// Records the text and the buttons of each notification. Their ids count from 1.
struct Notifications(Arc<Mutex<Vec<String>>>);

#[zbus::interface(name = "org.freedesktop.Notifications")]
impl Notifications {
    #[expect(clippy::too_many_arguments, reason = "the specification gives them")]
    fn notify(
        &self,
        app: &str,
        replaces: u32,
        icon: &str,
        title: &str,
        body: &str,
        buttons: Vec<&str>,
        hints: std::collections::HashMap<&str, zbus::zvariant::Value<'_>>,
        timeout: i32,
    ) -> u32 {
        let mut shown = self.0.lock().expect("no panic");
        shown.push(format!("{:?}", (app, replaces, icon, title, body, buttons, hints, timeout)));
        shown.len() as u32
    }
}

#[test]
fn the_tray_icon_shows_the_state_notifies_and_answers_a_question() {
    if !can("D-Bus", || succeeds("dbus-daemon", &["--version"])) {
        return;
    }
    let world = World::prepared(&[], |data| {
        fs::create_dir(data.join("client-packages")).expect("it is made");
        fs::write(data.join("client-packages/hf-99.0.0-linux-amd64.tar.gz"), "").expect("it is written");
    });
    let [a, b] = world.devices(["laptop", "desk"]);
    (0..20).for_each(|number| a.write(&format!("file{number}"), "text"));
    agree(&[&a, &b]);
    let home = world.dir.path();
    let program = |name: &str, args: &[&str]| {
        let mut command = isolated(Command::new(name), home);
        command.args(args).current_dir(home);
        command
    };
    fs::write(home.join("bus.xml"), BUS_CONFIG.replace("HOME", &home.display().to_string()))
        .expect("it is written");
    let _bus = Running::start(program("dbus-daemon", &["--config-file=bus.xml"]));
    eventually("the bus listens", || home.join("bus").exists());
    let shown = Arc::<Mutex<Vec<String>>>::default();
    let server =
        zbus::blocking::connection::Builder::address(format!("unix:path={}/bus", home.display()).as_str())
            .and_then(|bus| {
                bus.name(NOTIFICATIONS)?.serve_at(NOTIFICATIONS_PATH, Notifications(shown.clone()))?.build()
            })
            .expect("it serves notifications");
    fs::write(home.join("browser"), "#!/bin/sh\necho \"$1\" > \"$0.opened\"\n").expect("it is written");
    assert!(succeeds("chmod", &["+x", &home.join("browser").display().to_string()]));
    let mut tray = isolated(a.command(&["tray", "--at-login"]), home);
    tray.env("HF_HOME", &a.home).env("BROWSER", home.join("browser"));
    let mut tray = Running::start(tray);
    let destination = format!("--dest=org.kde.StatusNotifierItem-{}-1", tray.0.id());
    let call = |args: &[&str]| {
        let output =
            program("dbus-send", &[&["--print-reply", &destination, "/MenuBar"], args].concat()).output();
        String::from_utf8_lossy(&output.expect("it ends").stdout).into_owned()
    };
    let menu = || call(&["com.canonical.dbusmenu.GetLayout", "int32:0", "int32:-1", "array:string:"]);
    let click = |label: &str| {
        let mut id = None;
        eventually(label, || {
            let layout = menu();
            let before = layout.split_once(label).map(|(before, _)| before);
            id = before.and_then(|before| {
                Some(before.rsplit_once("int32 ")?.1.split_whitespace().next()?.to_owned())
            });
            id.is_some()
        });
        let id = format!("int32:{}", id.expect("it was found"));
        call(&["com.canonical.dbusmenu.Event", &id, "string:clicked", "variant:int32:0", "uint32:0"]);
    };
    eventually("the menu is complete", || {
        ["Up to date", "Recent files", "\"file", "Open folder"].iter().all(|text| menu().contains(text))
    });
    click("Pause syncing");
    eventually("it is paused", || menu().contains("Paused"));
    a.shell("rm file*");
    click("Resume syncing");
    let id_of = |text: &str| {
        (1_u32..)
            .zip(shown.lock().expect("no panic").iter())
            .find(|(_, told)| told.contains(text))
            .map(|(id, _)| id)
    };
    eventually("the question is announced", || id_of("docs: 20 of 20 files").is_some());
    assert!(id_of("offers version 99.0.0").is_some() && menu().contains("Download version 99.0.0"));
    let press = (id_of("Review…").expect("a button"), "button");
    server
        .emit_signal(None::<&str>, NOTIFICATIONS_PATH, NOTIFICATIONS, "ActionInvoked", &press)
        .expect("it is sent");
    eventually("the window opens", || {
        fs::read_to_string(home.join("browser.opened")).is_ok_and(|url| url.contains("/open/"))
    });
    click("Restore them");
    eventually("the files are back", || a.tree().len() == 20);
    a.run(&["tray", "--quit"]);
    assert!(tray.0.wait().expect("it ends").success());
    a.wait();
}
