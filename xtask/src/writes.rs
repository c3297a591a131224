//! Only one file of the gateway may write a version.

/// The metadata commands that create a version, and the one gateway file that may build them.
const WRITES: [&str; 5] = [
    "Command::PutObject",
    "Command::PutVersion",
    "Command::CreateUpload",
    "Command::StartUpload",
    "TreeChange::Put",
];
const WRITER: &str = "gateway/service/bucket/src/write.rs";

/// The folders whose crates serve users or work on their buckets.
const CHECKED: [&str; 4] = ["gateway/", "jobs/backup/", "jobs/workers/", "server/migrate/"];

/// The breach, if the file at `path` writes a version by itself.
pub fn check(path: &str, source: &str) -> Option<String> {
    let is_checked = path != WRITER && CHECKED.iter().any(|folder| path.starts_with(folder));
    let command = builds_write(source).filter(|_| is_checked)?;
    Some(format!("{path} builds {command}: use Gateway::prepare_version"))
}

/// A write command that the source constructs. Patterns that end in `..` only inspect one.
fn builds_write(source: &str) -> Option<&'static str> {
    let constructs = |rest: &str| {
        let fields = rest.strip_prefix(" {").and_then(|rest| rest.split_once('}'));
        fields.is_some_and(|(fields, _)| !fields.trim_end().ends_with(".."))
    };
    WRITES.into_iter().find(|command| source.split(command).skip(1).any(constructs))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn building_a_write_command_is_found_and_matching_one_is_not() {
        assert_eq!(builds_write("run(TreeChange::Put { path, on, object, extra })"), Some("TreeChange::Put"));
        assert_eq!(builds_write("matches!(change, TreeChange::Put { object, .. })"), None);
    }
}
