//! git, SQLite, tar and rsync in a mount.

use super::harness::in_mount;

const GIT: &str = "export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1 \
    GIT_AUTHOR_NAME=t GIT_AUTHOR_EMAIL=t@example.invalid GIT_COMMITTER_NAME=t GIT_COMMITTER_EMAIL=t@example.invalid";

/// Adds 500 rows to a database for each journal mode, while a second connection reads.
const SQLITE_WRITE: &str = r#"python3 - <<'END'
import sqlite3
for mode in ("delete", "wal"):
    writer, reader = (sqlite3.connect(f"{mode}.db") for _ in range(2))
    assert writer.execute(f"pragma journal_mode = {mode}").fetchone() == (mode,)
    writer.execute("create table if not exists t (id integer primary key, data blob)")
    count = lambda: reader.execute("select count(*) from t").fetchall()[0][0]
    for _ in range(5):
        before = count()
        writer.executemany("insert into t (data) values (randomblob(1000))", [()] * 100)
        writer.commit()
        assert count() == before + 100
    writer.execute("delete from t")
    writer.rollback()
    reader.close()
    writer.execute("vacuum")
    writer.close()
END"#;

const SQLITE_CHECK: &str = r#"python3 - <<'END'
import sqlite3
for mode in ("delete", "wal"):
    database = sqlite3.connect(f"file:{mode}.db?immutable=1", uri=True)
    print(*(database.execute(query).fetchone()[0] for query in ("pragma integrity_check", "select count(*) from t")))
END"#;

/// Creates `../source`, beside the mount and the synced folder.
const SOURCE: &str = "mkdir -p ../source/{a/b,empty}; cd ../source
    for n in $(seq 20); do seq $((n * 500)) > a/$n; done
    echo private > a/b/private; chmod 600 a/b/private; echo fixed > fixed; chmod 444 fixed
    echo true > script; chmod 755 script; ln -s a/1 link; ln -s ../../fixed a/b/up; touch -d @1000000000 a/2";

#[test]
fn git_clones_commits_and_collects_garbage() {
    in_mount(&[], |world, mount, desk| {
        mount.shell(&format!(
            "{GIT}; ({SOURCE}; git init -q -b main; git add -A; git commit -qm first)
            git clone -q ../source repo; cd repo
            for n in 1 2 3; do echo $n >> a/1; git commit -qam $n; done"
        ));
        mount.wait_until_uploaded();
        mount.shell(&format!(
            "{GIT}; cd repo; git switch -qc topic; git mv a moved; git commit -qm moved; git switch -q main
            git gc -q --prune=now"
        ));
        let check = format!(
            "{GIT}; cd repo; git fsck --strict; git --no-optional-locks status --porcelain; git rev-list --count --all"
        );
        assert_eq!(mount.shell(&check), "5\n");
        mount.assert_replicated(world, desk);
        assert_eq!(desk.shell(&check), "5\n");
    });
}

#[test]
fn sqlite_works_with_a_rollback_journal_and_with_wal() {
    in_mount(&[], |world, mount, desk| {
        mount.shell(SQLITE_WRITE);
        mount.wait_until_uploaded();
        mount.shell(SQLITE_WRITE);
        mount.assert_replicated(world, desk);
        assert_eq!(mount.names(""), ["delete.db", "wal.db"]);
        assert_eq!(desk.shell(SQLITE_CHECK), "ok 1000\nok 1000\n");
    });
}

#[test]
fn tar_and_rsync_copy_a_tree_with_its_modes_and_times() {
    in_mount(&[], |world, mount, desk| {
        mount.shell(&format!(
            "({SOURCE}; tar -cf ../source.tar .); mkdir tar; tar -C tar -xpf ../source.tar; rsync -a ../source/ rsync"
        ));
        mount.wait_until_uploaded();
        mount.shell(
            "(cd ../source; rm a/3; echo more >> a/4); rsync -a --delete ../source/ rsync
            echo more >> ../source/a/20; rsync -a --inplace --no-whole-file ../source/ rsync",
        );
        mount.assert_replicated(world, desk);

        let compare = "rsync --dry-run --itemize-changes --checksum --delete --omit-dir-times";
        assert_eq!(mount.shell(&format!("tar -C tar -df ../source.tar; {compare} -a ../source/ rsync")), "");
        // Of the modes, only the executable bit reaches other devices.
        assert_eq!(desk.shell(&format!("{compare} -rltE --omit-link-times ../source/ rsync")), "");
    });
}
