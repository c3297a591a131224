//! Notices a directory whose disk is not mounted. New data there would fill the file system below the mount point.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// The path with the symbolic links of its existing part resolved.
pub fn resolved(path: &Path) -> PathBuf {
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    let real = |base: &Path| Some(base.canonicalize().ok()?.join(path.strip_prefix(base).ok()?));
    path.ancestors().find_map(real).unwrap_or_else(|| path.clone())
}

/// The deepest mount point above `dir` in a table such as `/etc/fstab`. Other entries are not touched, because they may hang.
fn mount_point(table: &str, dir: &Path) -> Option<PathBuf> {
    let entries = table.lines().filter(|line| !line.trim_start().starts_with('#'));
    let points = entries.filter_map(|line| Some(line.split_whitespace().nth(1)?.replace("\\040", " ")));
    points.map(PathBuf::from).filter(|point| dir.starts_with(point)).max()
}

fn missing_mount(fstab: &str, mounts: &str, dir: &Path) -> Option<PathBuf> {
    // A chroot can lack the root's entry. A service's sandbox adds mounts of its own, which prove nothing.
    let wanted = mount_point(fstab, dir).filter(|point| point.parent().is_some())?;
    (mount_point(mounts, &wanted).as_ref() != Some(&wanted)).then_some(wanted)
}

/// # Errors
/// If `/etc/fstab` has a mount point above `dir` on which nothing is mounted.
pub fn require_mounted(dir: &Path) -> io::Result<()> {
    let [Ok(fstab), Ok(mounts)] = ["/etc/fstab", "/proc/self/mounts"].map(fs::read) else { return Ok(()) };
    let [fstab, mounts] = [&fstab, &mounts].map(|bytes| String::from_utf8_lossy(bytes));
    missing_mount(&fstab, &mounts, &resolved(dir)).map_or(Ok(()), |point| {
        Err(io::Error::other(format!(
            "{} is in /etc/fstab, but is not mounted. Mount its disk, or remove that entry",
            point.display()
        )))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_deepest_listed_mount_point_must_be_mounted() {
        let fstab = "UUID=1 / ext4 defaults 0 1\n  # /dev/sdz /srv xfs\nUUID=2\t/mnt/disk1/  xfs nofail\r\n\
                     /dev/sdc /mnt/disk10 xfs\n/dev/sdd /mnt/disk10/my\\040disk xfs\n/swap none swap\nbroken\n";
        let mounts = "/dev/sdc /mnt/disk10 xfs rw 0 0\n/dev/sda /mnt/disk1/holdfast ext4 rw 0 0\n";
        for (dir, missing) in [
            ("/mnt/disk1/holdfast", Some("/mnt/disk1")),
            ("/mnt/disk1", Some("/mnt/disk1")),
            ("/mnt/disk10/holdfast", None),
            ("/mnt/disk10/my disk/holdfast", Some("/mnt/disk10/my disk")),
            ("/mnt/disk11/holdfast", None),
            ("/srv/holdfast", None),
        ] {
            assert_eq!(missing_mount(fstab, mounts, Path::new(dir)), missing.map(PathBuf::from), "{dir}");
        }
    }
}
