//! The memory that this process may use: the host's, or the limit of its cgroup if that is lower.

use holdfast_core::size::GIB;
use std::{fs, path::Path};

/// Assumed if the system does not tell.
const UNKNOWN: u64 = 4 * GIB;

/// The memory limit in bytes.
pub fn limit() -> u64 {
    limit_below(Path::new("/"))
}

fn limit_below(root: &Path) -> u64 {
    let read = |path: &Path| fs::read_to_string(root.join(path)).unwrap_or_default();
    let total = read(Path::new("proc/meminfo")).lines().find_map(|line| {
        let kib: u64 = line.strip_prefix("MemTotal:")?.trim().strip_suffix("kB")?.trim().parse().ok()?;
        kib.checked_mul(1024)
    });
    let mut limit = total.unwrap_or(UNKNOWN);
    for line in read(Path::new("proc/self/cgroup")).lines() {
        let mut fields = line.splitn(3, ':').skip(1);
        let (Some(controllers), Some(group)) = (fields.next(), fields.next()) else { continue };
        let (mount, files): (_, &[_]) = match controllers {
            "" => ("sys/fs/cgroup", &["memory.max", "memory.high"]),
            v1 if v1.split(',').any(|name| name == "memory") => {
                ("sys/fs/cgroup/memory", &["memory.limit_in_bytes"])
            }
            _ => continue,
        };
        // Limits of parent groups apply too. A container sees its own group at the top.
        for dir in Path::new(group.trim_start_matches('/')).ancestors() {
            let limits = files.iter().map(|file| read(&Path::new(mount).join(dir).join(file)));
            limit = limits.filter_map(|text| text.trim().parse().ok()).fold(limit, u64::min);
        }
    }
    limit
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit_with(files: &[(&str, &str)]) -> u64 {
        let root = tempfile::tempdir().expect("a directory");
        for (name, text) in [("proc/meminfo", "MemTotal:       16777216 kB\n")].iter().chain(files) {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            fs::write(path, text).expect("a file");
        }
        limit_below(root.path())
    }

    #[test]
    fn the_lowest_limit_of_host_and_cgroups_counts() {
        assert_eq!(limit_with(&[]), 16 * GIB);
        let service = [
            ("proc/self/cgroup", "0::/system.slice/holdfast.service\n"),
            ("sys/fs/cgroup/system.slice/holdfast.service/memory.max", "max\n"),
            ("sys/fs/cgroup/system.slice/memory.max", "2147483648\n"),
        ];
        assert_eq!(limit_with(&service), 2 * GIB);
        let v1_container = [
            ("proc/self/cgroup", "5:cpu:/docker/1\n4:memory:/docker/1\n"),
            ("sys/fs/cgroup/memory/memory.limit_in_bytes", "1073741824\n"),
        ];
        assert_eq!(limit_with(&v1_container), GIB);
    }
}
