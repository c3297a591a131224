//! The wall clock of one process, moved by a preloaded library. The machine's clock is never changed.

use super::process::output;
use std::{
    fs::{self, File},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

pub const DAY: i64 = 86_400;

pub struct Clock {
    library: PathBuf,
    /// Holds two offsets in seconds: the wanted one, and the one that the process used last.
    file: PathBuf,
    /// The wanted offset, with which this host's clients sign their requests.
    pub offset: Arc<AtomicI64>,
}

impl Clock {
    /// A correct clock. The first one in `dir` compiles the library.
    pub fn new(dir: &Path, name: &str) -> Result<Self, String> {
        let (library, file) = (dir.join("clock.so"), dir.join(format!("{name}.clock")));
        if !library.exists() {
            let source = dir.join("clock.c");
            fs::write(&source, include_str!("clock.c")).map_err(|error| error.to_string())?;
            output(Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&library, &source]).arg("-ldl"))
                .map_err(|error| format!("wrong clocks need a C compiler: {error}"))?;
        }
        fs::write(&file, [0; 16]).map_err(|error| error.to_string())?;
        Ok(Self { library, file, offset: Arc::default() })
    }

    /// The variables that give a process this clock.
    pub fn environment(&self) -> [(&'static str, &Path); 2] {
        [("LD_PRELOAD", &self.library), ("CHAOS_CLOCK", &self.file)]
    }

    pub fn set(&self, seconds: i64) -> Result<(), String> {
        self.offset.store(seconds, Ordering::Relaxed);
        let file = File::options().write(true).open(&self.file);
        file.and_then(|file| file.write_all_at(&seconds.to_ne_bytes(), 0)).map_err(|error| error.to_string())
    }

    /// Whether the process has read the time with the wanted offset.
    pub fn was_read(&self) -> bool {
        fs::read(&self.file).is_ok_and(|offsets| offsets.get(..8) == offsets.get(8..))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_attached_process_sees_the_offset() {
        let dir = tempfile::tempdir().unwrap();
        let clock = Clock::new(dir.path(), "host").unwrap();
        let now = |date: &mut Command| -> i64 {
            String::from_utf8(date.arg("+%s").output().unwrap().stdout).unwrap().trim().parse().unwrap()
        };
        for days in [90, -90, 0] {
            clock.set(days * DAY).unwrap();
            let mut date = Command::new("date");
            date.envs(clock.environment());
            let correct = now(&mut Command::new("date"));
            assert!(!clock.was_read());
            assert_eq!((now(&mut date) - correct + DAY / 2).div_euclid(DAY), days);
            assert!(clock.was_read());
        }
    }
}
