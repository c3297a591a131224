//! Checks of values that single hosts and cluster hosts share.

use super::{GRACE_MAX, SCRUB_PERIOD, duration, file::File, state::StateFile};
use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

const SECOND: Duration = Duration::from_secs(1);

/// The warning for a duration with the unit `M`, which people write for minutes.
fn months(text: &str) -> Option<String> {
    let mut units = text.split(|c: char| !c.is_alphabetic());
    units.any(|unit| unit == "M").then(|| {
        let (minutes, months) = (text.replace('M', "m"), text.replace('M', "months"));
        format!("M in {text:?} means months: write {minutes:?} for minutes, or {months:?}")
    })
}

/// Parses the longest lifetime of links, in seconds. `none` and 0 mean no limit, and give 0.
///
/// # Errors
/// If the text is not a duration, or is below an hour. That is more likely a mistake, and it would end links for good.
pub fn link_lifetime(text: &str) -> Result<u64, String> {
    let lifetime = if text == "none" { Duration::ZERO } else { duration(text)? };
    if !lifetime.is_zero() && lifetime.as_secs() < 3600 {
        return Err(format!(
            "a lifetime of {text} would end nearly all links: give at least 1h, or \"none\". The unit m means minutes"
        ));
    }
    Ok(lifetime.as_secs())
}

/// Parses the duration of a flag, and warns on standard error about the unit `M`.
///
/// # Errors
/// If the text is not a duration.
pub fn duration_flag(text: &str) -> Result<Duration, String> {
    let parsed = duration(text)?;
    if let Some(warning) = months(text) {
        eprintln!("holdfast: warning: {warning}");
    }
    Ok(parsed)
}

/// Reads a UTC date, a UTC time or an age, as milliseconds since 1970.
///
/// # Errors
/// If the text is none of these.
pub fn time_ms(text: &str) -> Result<u64, String> {
    let time = match humantime::parse_duration(text) {
        Ok(age) => Ok(SystemTime::now().checked_sub(age).unwrap_or(UNIX_EPOCH)),
        Err(_) => humantime::parse_rfc3339_weak(text)
            .or_else(|_| humantime::parse_rfc3339(&format!("{text}T00:00:00Z"))),
    };
    let time = time.map_err(
        |_| "write a time in UTC, such as 2026-03-01 or 2026-03-01T12:00:00Z, or an age such as 24h",
    )?;
    Ok(time.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64))
}

/// Checks an address that other hosts connect to.
///
/// # Errors
/// With the reason why no host could connect to it.
pub fn reachable(text: &str) -> Result<(), String> {
    let letter = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
    let (wildcard, port) = match (text.parse::<SocketAddr>(), text.rsplit_once(':')) {
        (Ok(address), _) => (address.ip().to_canonical().is_unspecified(), Some(address.port())),
        (Err(_), Some((host, port))) if !host.is_empty() && host.chars().all(letter) => {
            (false, port.parse().ok())
        }
        (Err(_), _) => (false, None),
    };
    match port {
        None => {
            Err(format!("{text:?} is not HOST:PORT, such as \"node-1.internal:7400\" or \"[fd00::1]:7400\""))
        }
        Some(_) if wildcard => {
            Err(format!("{text:?} is a wildcard address, which other hosts cannot connect to"))
        }
        Some(0) => Err(format!("{text:?} has port 0, which other hosts cannot connect to")),
        Some(_) => Ok(()),
    }
}

/// Whether two listeners would need the same port.
fn overlap(a: SocketAddr, b: SocketAddr) -> bool {
    let covers = |wide: IpAddr, other: IpAddr| wide.is_unspecified() && wide.is_ipv4() == other.is_ipv4();
    a.port() != 0
        && a.port() == b.port()
        && (a.ip() == b.ip() || covers(a.ip(), b.ip()) || covers(b.ip(), a.ip()))
}

impl File<'_> {
    pub fn duration(&mut self, key: &'static str) -> Option<Duration> {
        let (parsed, ambiguous) = self.parsed(key, |text| Ok((duration(text)?, months(text))))?;
        if let Some(text) = ambiguous {
            self.error_if_new(key, &format!("{text} (in `{key}`)"));
        }
        Some(parsed)
    }

    pub fn gc_grace(&mut self) -> Duration {
        let grace = self.duration("gc_grace").unwrap_or(Duration::from_secs(3600));
        if !(SECOND..=GRACE_MAX).contains(&grace) {
            self.error_if_new(
                "gc_grace",
                "`gc_grace` must be from one second to one year; the default is \"1h\"",
            );
        }
        grace
    }

    pub fn scrub_period(&mut self) -> Duration {
        let period = self.duration("scrub_period").unwrap_or(SCRUB_PERIOD);
        if period < SECOND {
            let text = "`scrub_period` below one second would keep the disks busy; the default is \"14d\"";
            self.error_if_new("scrub_period", text);
        }
        period.max(SECOND)
    }

    /// The length of a day for lifecycle rules.
    pub fn lifecycle_day(&mut self) -> Duration {
        let seconds = self.number("lifecycle_day").unwrap_or(24 * 60 * 60);
        if seconds == 0 {
            self.error("lifecycle_day", "`lifecycle_day` must be at least 1");
        }
        Duration::from_secs(seconds.into())
    }

    /// The `dir` of a `[[device]]`, which must differ from the `earlier` ones.
    pub fn device_dir<'p>(&mut self, mut earlier: impl Iterator<Item = &'p PathBuf>) -> PathBuf {
        self.require(&["dir"]);
        let Some(dir) = self.path("dir") else { return PathBuf::new() };
        if earlier.any(|other| *other == dir) {
            self.error("dir", &format!("device {} is listed twice", dir.display()));
        }
        dir
    }

    /// The directories in `HOLDFAST_DEVICES`, which replace the `[[device]]` tables.
    pub fn devices_variable(&mut self) -> Option<Vec<PathBuf>> {
        if self.variable("device").is_some() {
            self.error("device", "list the directories in HOLDFAST_DEVICES, separated by commas");
        }
        self.variable("devices")?;
        let dirs = self.list("devices", |dir| match dir.parse::<u32>() {
            Ok(_) => Err("list directories, such as /disks/1,/disks/2, and not their number".to_owned()),
            Err(_) => Ok(PathBuf::from(dir)),
        })?;
        if let Some((_, twice)) = dirs.iter().enumerate().find(|(at, dir)| dirs[..*at].contains(dir)) {
            self.error("devices", &format!("device {} is listed twice", twice.display()));
        }
        Some(dirs)
    }

    /// The state file that is applied at start. An error in it does not keep an existing host from starting.
    pub fn state_file(&mut self) -> Option<StateFile> {
        let file = StateFile::read(self.path("apply")?);
        file.errors.iter().for_each(|error| self.error_if_new("apply", error));
        Some(file)
    }

    /// Reports listeners that would need the same port. `None` is a listener that is off.
    pub fn distinct_ports(&mut self, listeners: &[(&'static str, Option<SocketAddr>)]) {
        let on: Vec<_> = listeners.iter().filter_map(|(key, address)| Some((*key, (*address)?))).collect();
        for (index, (key, address)) in on.iter().enumerate() {
            if let Some((other, _)) = on[..index].iter().find(|(_, other)| overlap(*other, *address)) {
                let text = format!("`{other}` and `{key}` cannot both listen on port {}", address.port());
                self.error(if self.has(key) { key } else { other }, &text);
            }
        }
    }
}
