//! A memory limit for the programs that a benchmark starts. It counts the page cache too, and needs root.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Removed on drop.
pub struct Cgroup {
    own: PathBuf,
    limited: PathBuf,
}

impl Cgroup {
    pub fn with_memory(bytes: u64) -> Self {
        let groups = fs::read_to_string("/proc/self/cgroup").expect("the process's cgroups");
        let find = |marker: &str| groups.lines().find_map(|line| Some(line.split_once(marker)?.1));
        let name = format!("holdfast-bench-{}", std::process::id());
        let root = Path::new("/sys/fs/cgroup");
        let (own, limited, setting) = match find(":memory:/") {
            Some(group) => {
                let own = root.join("memory").join(group);
                (own.clone(), own.join(name), "memory.limit_in_bytes")
            }
            // In version 2, a group with processes cannot have limited children.
            None => (root.join(find("0::/").expect("a cgroup")), root.join(name), "memory.max"),
        };
        fs::create_dir(&limited).expect("permission to create a cgroup");
        let cgroup = Self { own, limited };
        fs::write(cgroup.limited.join(setting), bytes.to_string()).expect("the limit is set");
        cgroup
    }

    /// The processes that `start` creates stay in the group.
    pub fn inside<T>(&self, start: impl FnOnce() -> T) -> T {
        let enter = |group: &Path| {
            fs::write(group.join("cgroup.procs"), std::process::id().to_string()).expect("the process moves");
        };
        enter(&self.limited);
        let started = start();
        enter(&self.own);
        started
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir(&self.limited) {
            eprintln!("cannot remove {}: {error}", self.limited.display());
        }
    }
}
