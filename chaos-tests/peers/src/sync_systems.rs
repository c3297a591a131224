//! Starts two devices that sync one folder: `hf` through a Holdfast server, or Syncthing directly.

use crate::{
    link::Sites,
    process::{self, Daemon},
    systems::{self, Tuning},
};
use holdfast_e2e::{
    Server,
    devices::{PASSWORD, feed},
};
use std::{
    fs, io,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};
use tempfile::TempDir;

/// The two devices, and the names of their folders.
const DEVICES: [&str; 2] = ["source", "destination"];

const SYNCTHING_PORTS: [u16; 2] = [7020, 7021];

/// Syncthing opens its additional connections in later rounds of dialing, which are 5 s apart.
const SYNCTHING_DIALING: Duration = Duration::from_secs(11);

/// Two running devices. Dropping the pair kills its processes and then removes its files.
pub struct SyncPair {
    pub label: &'static str,
    daemons: Vec<Daemon>,
    server: Option<Server>,
    dir: TempDir,
}

impl SyncPair {
    /// `hf` inherits the environment, with `variables` added.
    pub fn holdfast(
        label: &'static str,
        bin: &Path,
        variables: &[(String, String)],
        sites: Sites,
        scratch: &Path,
    ) -> io::Result<Self> {
        let mut pair = Self::new(label, scratch)?;
        let (dir, free) = (pair.dir.path(), holdfast_e2e::free_address());
        let (_, port) = free.split_once(':').expect("an address has a port");
        let listen = format!("{}:{port}", sites.local[sites.server]);
        let server =
            pair.server.insert(systems::dev_server(bin, Tuning::Uncached, dir, &["--sync", &listen]));
        let mut create_user = Command::new(bin.join("holdfast"));
        create_user.args(["user", "create", "bench", "--password-stdin", "--data"]).arg(&server.data);
        process::stdout_of("holdfast user create", &feed(create_user, PASSWORD))?;
        for (site, device) in DEVICES.into_iter().enumerate() {
            let address = format!("{}:{port}", sites.server_from(site));
            let hf = |arguments: &[&str]| {
                let mut command = Command::new(bin.join("hf"));
                command.envs(variables.iter().cloned());
                command.args(arguments).env("HF_HOME", dir.join(format!("{device}-home")));
                command
            };
            let login = hf(&["login", &address, "--user", "bench", "--device", device, "--password-stdin"]);
            process::stdout_of("hf login", &feed(login, PASSWORD))?;
            if device == DEVICES[0] {
                process::output(&mut hf(&["spaces", "create", "docs"]))?;
            }
            process::output(hf(&["sync", "add", "docs"]).arg(dir.join(device)))?;
            pair.daemons.push(Daemon::spawn(&mut hf(&["daemon"]), dir.join(format!("{device}.log")))?);
        }
        pair.wait_until_connected()
    }

    pub fn syncthing(bin: &Path, sites: Sites, scratch: &Path) -> io::Result<Self> {
        let mut pair = Self::new("Syncthing", scratch)?;
        let dir = pair.dir.path();
        let home = |device: &str| dir.join(format!("{device}-home"));
        let syncthing = |subcommand: &str, device: &str| {
            let mut command = Command::new(bin.join("syncthing"));
            // STMONITORED skips the monitor process, so that the child is the process that does the work.
            command.args([subcommand, "--home"]).arg(home(device)).env("HOME", dir).env("STMONITORED", "yes");
            command
        };
        let mut ids = Vec::new();
        for device in DEVICES {
            process::output(syncthing("generate", device).arg("--no-port-probing"))?;
            ids.push(process::output(&mut syncthing("device-id", device))?.trim().to_owned());
        }
        for (site, device) in DEVICES.into_iter().enumerate() {
            let path = home(device).join("config.xml");
            let config = syncthing_config(&fs::read_to_string(&path)?, &dir.join(device), sites, site, &ids);
            fs::write(path, config)?;
            let mut serve = syncthing("serve", device);
            serve.args(["--no-browser", "--no-upgrade", "--no-restart"]);
            pair.daemons.push(Daemon::spawn(&mut serve, dir.join(format!("{device}.log")))?);
        }
        let pair = pair.wait_until_connected()?;
        process::pause(SYNCTHING_DIALING);
        Ok(pair)
    }

    fn new(label: &'static str, scratch: &Path) -> io::Result<Self> {
        let pair = Self { label, daemons: Vec::new(), server: None, dir: tempfile::tempdir_in(scratch)? };
        [pair.source(), pair.destination(), pair.staging()].iter().try_for_each(fs::create_dir)?;
        Ok(pair)
    }

    fn wait_until_connected(mut self) -> io::Result<Self> {
        fs::write(self.source().join("ready"), "ready")?;
        self.wait_for(Path::new("ready"), Duration::from_millis(100))?;
        Ok(self)
    }

    pub fn source(&self) -> PathBuf {
        self.dir.path().join(DEVICES[0])
    }

    pub fn destination(&self) -> PathBuf {
        self.dir.path().join(DEVICES[1])
    }

    /// A directory on the same file system that is not synced.
    pub fn staging(&self) -> PathBuf {
        self.dir.path().join("staging")
    }

    /// Both devices, and the server if there is one.
    pub fn pids(&self) -> Vec<u32> {
        self.daemons.iter().map(Daemon::pid).chain(self.server.as_ref().map(Server::pid)).collect()
    }

    /// Waits until the destination has `file`. Both products rename a file into place when it is complete.
    pub fn wait_for(&mut self, file: &Path, interval: Duration) -> io::Result<()> {
        let path = self.destination().join(file);
        process::wait_until("a file to sync", interval, &mut self.daemons, || path.exists())
    }

    /// Like [`Self::wait_for`], but returns at `deadline` at the latest.
    pub fn wait_at_most(&mut self, file: &Path, interval: Duration, deadline: Instant) -> io::Result<()> {
        let path = self.destination().join(file);
        while Instant::now() < deadline && !path.exists() {
            self.daemons.iter_mut().try_for_each(Daemon::check_running)?;
            process::pause(interval);
        }
        Ok(())
    }
}

/// Keeps the root element of the `generated` file, which has the format version.
///
/// Everything that contacts other hosts is off. Two defaults change in Syncthing's favor: the watcher's delay is 1 s
/// instead of 10 s, and the process keeps its normal priority.
fn syncthing_config(generated: &str, folder: &Path, sites: Sites, site: usize, ids: &[String]) -> String {
    let root = generated.lines().find(|line| line.starts_with("<configuration")).unwrap_or("<configuration>");
    let folder =
        folder.display().to_string().replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;");
    let members: String = ids.iter().map(|id| format!(r#"<device id="{id}"/>"#)).collect();
    let device = |(index, id): (usize, &String)| {
        let (ip, port) = (sites.remote[index], SYNCTHING_PORTS[index]);
        format!(r#"<device id="{id}"><address>tcp://{ip}:{port}</address></device>"#)
    };
    let devices: String = ids.iter().enumerate().map(device).collect();
    let (ip, port) = (sites.local[site], SYNCTHING_PORTS[site]);
    format!(
        r#"{root}
<folder id="docs" path="{folder}" fsWatcherEnabled="true" fsWatcherDelayS="1">{members}</folder>
{devices}
<gui enabled="false"/>
<options>
  <listenAddress>tcp://{ip}:{port}</listenAddress>
  <globalAnnounceEnabled>false</globalAnnounceEnabled>
  <localAnnounceEnabled>false</localAnnounceEnabled>
  <relaysEnabled>false</relaysEnabled>
  <natEnabled>false</natEnabled>
  <crashReportingEnabled>false</crashReportingEnabled>
  <urAccepted>-1</urAccepted>
  <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
  <startBrowser>false</startBrowser>
  <reconnectionIntervalS>5</reconnectionIntervalS>
  <setLowPriority>false</setLowPriority>
</options>
</configuration>
"#
    )
}
