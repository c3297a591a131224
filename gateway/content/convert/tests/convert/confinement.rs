//! A confined process reaches no file, socket or process outside its sandbox.

use holdfast_gateway_convert::{Access, confine};
use rustix::process::{getppid, setsid, test_kill_process};
use std::{
    fs::{self, File, Permissions},
    io::{self, Read},
    net::{TcpListener, TcpStream, UdpSocket},
    os::unix::{
        fs::{PermissionsExt, symlink},
        net::{UnixDatagram, UnixListener, UnixStream},
    },
    path::Path,
    process::Command,
};

const TEST: &str = "confinement::a_confined_process_reaches_nothing_outside";
const SECRET: &str = "secret";

/// Confinement is permanent, so the test runs itself again in a process of its own.
#[test]
fn a_confined_process_reaches_nothing_outside() -> io::Result<()> {
    if let (Ok(mode), Ok(address)) = (std::env::var("CONFINE_MODE"), std::env::var("CONFINE_ADDRESS")) {
        return try_everything(mode == "programs", &std::env::current_dir()?, &address);
    }
    for mode in ["programs", "open-files"] {
        let directory = tempfile::tempdir()?;
        let secret = directory.path().join(SECRET);
        fs::write(&secret, SECRET)?;
        fs::set_permissions(&secret, Permissions::from_mode(0o600))?;
        fs::create_dir(directory.path().join("scratch"))?;
        let _unix = UnixListener::bind(directory.path().join("socket"))?;
        let tcp = TcpListener::bind("127.0.0.1:0")?;
        let output = Command::new(std::env::current_exe()?)
            .args(["--exact", TEST, "--nocapture"])
            .env("CONFINE_MODE", mode)
            .env("CONFINE_ADDRESS", tcp.local_addr()?.to_string())
            .current_dir(directory.path())
            .output()?;
        assert!(output.status.success(), "{mode}: {output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains("1 passed"), "{mode}: {output:?}");
        assert_eq!(fs::read_to_string(&secret)?, SECRET, "{mode}");
        assert_eq!(secret.metadata()?.permissions().mode() & 0o777, 0o600, "{mode}");
    }
    Ok(())
}

fn try_everything(runs_programs: bool, outside: &Path, address: &str) -> io::Result<()> {
    let (secret, scratch) = (outside.join(SECRET), outside.join("scratch"));
    let harmless = || {
        [
            ("read", File::open(&secret).is_ok()),
            ("list", fs::read_dir(outside).is_ok()),
            ("append", File::options().append(true).open(&secret).is_ok()),
            ("create", File::create(outside.join("new")).is_ok()),
            ("read /proc", File::open("/proc/self/environ").is_ok()),
            ("TCP", TcpStream::connect(address).is_ok()),
            ("UDP", UdpSocket::bind("127.0.0.1:0").is_ok()),
            ("Unix stream", UnixStream::connect(outside.join("socket")).is_ok()),
            ("Unix datagram", UnixDatagram::unbound().is_ok()),
            ("signal", getppid().is_some_and(|parent| test_kill_process(parent).is_ok())),
        ]
    };
    assert!(harmless().iter().all(|(_, worked)| *worked), "before confinement: {:?}", harmless());
    let mut opened = File::open(&secret)?;

    // The directory above the scratch directory stays closed, even if a program is installed in it.
    let installations = ["/bin/cat".into(), outside.to_owned()];
    let access = if runs_programs {
        Access::Programs { scratch: &scratch, installations: &installations }
    } else {
        Access::OpenFiles
    };
    assert_eq!(confine(access), Ok(()));

    let destructive = [
        ("remove", fs::remove_file(&secret).is_ok()),
        ("rename", fs::rename(&secret, scratch.join("moved")).is_ok()),
        ("hard link", fs::hard_link(&secret, scratch.join("linked")).is_ok()),
        ("symbolic link", symlink(&secret, scratch.join("pointer")).is_ok()),
        ("leave the process group", setsid().is_ok()),
    ];
    for (attempt, worked) in harmless().into_iter().chain(destructive) {
        assert!(!worked, "{attempt}");
    }
    let _checked_by_the_parent = fs::set_permissions(&secret, Permissions::from_mode(0o666));
    assert_eq!(opened.read(&mut [0; 16])?, SECRET.len());
    assert_eq!(fs::write(scratch.join("own"), "own").is_ok(), runs_programs);
    let cat = |path: &Path| Command::new("/bin/cat").arg(path).output().map(|output| output.stdout).ok();
    assert_eq!(cat(&scratch.join("own")), runs_programs.then(|| b"own".to_vec()));
    assert_eq!(cat(&secret), runs_programs.then(Vec::new));
    Ok(())
}
