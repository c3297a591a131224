"""Checks what `make test-changed` selects."""

import re
import tomllib
from pathlib import Path

import pytest

from changed import Crate, changed_paths, default_base, select
from support.sandbox import ROOT, run

SETUP = ["setup", "setup-test+rocksdb", "web"]
ALL = "build-tests+lint-web lint-rust lint-scripts test-rust test-deploy test-web"
STAGES = [*SETUP, *ALL.split()]
CRATES = {
    "holdfast-server": Crate("server", ["holdfast-server-health"]),
    "holdfast-server-health": Crate("server/health", ["holdfast-core"]),
    "holdfast-client-cli": Crate("client/cli", []),
    "holdfast-core": Crate("core", []),
    "holdfast-sim": Crate("chaos-tests/sim", ["holdfast-core"]),
}
CRATE = "build-tests lint-rust lint-scripts test-rust"
PROGRAM = f"{CRATE} test-deploy test-web"
CASES = "(binary_id(holdfast-e2e::sync) & test(/^sync_cases::/))"
GUIDE = "(binary_id(holdfast-e2e::sync) & test(/^sync_guide::/))"
SERVED = "(binary_id(holdfast-e2e::sync) & test(/^links::/)) | binary_id(holdfast-e2e::web)"


@pytest.mark.parametrize(
    ("paths", "stages", "rust_filter"),
    [
        ("web/src/features/files/EntryGrid.tsx", "lint-web test-web", ""),
        ("web/tests/preview.spec.ts", "lint-web test-web", ""),
        ("web/src/link/main.ts", "build-tests+lint-web test-rust test-web", SERVED),
        ("web/vite.config.ts", "build-tests+lint-web test-rust test-deploy test-web", SERVED),
        ("README.md docs/concepts.md", "test-deploy", ""),
        ("docs/user/sync.md", "build-tests test-rust test-deploy", GUIDE),
        ("docs/operations/console.md", "test-deploy test-web", ""),
        ("deploy/helm/holdfast/values.yaml", "lint-scripts test-deploy", ""),
        (".github/workflows/nightly.yml", "lint-scripts test-deploy", ""),
        ("chaos-tests/sim/src/lib.rs", CRATE, f"{CASES} | rdeps(holdfast-sim)"),
        ("core/src/lib.rs", PROGRAM, f"{CASES} | rdeps(holdfast-core) | rdeps(holdfast-e2e)"),
        ("client/cli/src/main.rs", PROGRAM, f"{CASES} | rdeps(holdfast-client-cli) | rdeps(holdfast-e2e)"),
        ("server/health/src/lib.rs", PROGRAM, f"{CASES} | rdeps(holdfast-e2e) | rdeps(holdfast-server-health)"),
        ("web/src/main.tsx docs/user/sync.md", "build-tests+lint-web test-rust test-deploy test-web", GUIDE),
        ("Makefile core/src/lib.rs", ALL, "all()"),
        ("Cargo.toml", ALL, "all()"),
        ("Cargo.lock", ALL, "all()"),
        ("chaos-tests/sim/Cargo.toml", ALL, "all()"),
        (".config/nextest.toml", ALL, "all()"),
        ("deploy/changed.py", ALL, "all()"),
        ("deploy/haproxy.cfg", ALL, "all()"),
        ("deploy/local/cluster", ALL, "all()"),
        ("deploy/nginx.conf", ALL, "all()"),
        ("core-unknown/file", ALL, "all()"),
    ],
)
def test_paths_select_stages_and_rust_tests(paths: str, stages: str, rust_filter: str) -> None:
    assert select(paths.split(), CRATES, STAGES) == ([*SETUP, *stages.split()], rust_filter)


def test_a_page_selects_the_rust_tests_that_read_it() -> None:
    reads = re.compile(r'(?:include_str!\(|\.join\(|"CARGO_MANIFEST_DIR"\),)\s*"[./]*(docs/[^"]+\.(?:md|json))"')
    sources = [ROOT / name for name in run("git", "-c", f"safe.directory={ROOT}", "-C", ROOT, "ls-files", "*.rs").splitlines()]
    found = [(source, page) for source in sources if source.exists() for page in reads.findall(source.read_text())]
    tables = re.compile(r'xtask::(?:check_table|column)\("([^"]+)"')
    found += [(source, f"docs/{page}") for source in sources if source.exists() for page in tables.findall(source.read_text())]
    assert found
    for source, page in found:
        directory = next(parent for parent in source.parents if (parent / "Cargo.toml").exists())
        package = tomllib.loads((directory / "Cargo.toml").read_text())["package"]["name"]
        expected = f"package({package})"
        if package == "holdfast-e2e":
            suite, module, *_ = source.relative_to(directory / "tests").with_suffix("").parts
            expected = f"binary_id({package}::{suite}) & test(/^{module}::/)"
        assert expected in select([page], CRATES, STAGES)[1], f"{source} reads {page}: add a rule to deploy/changed.py"


def test_a_web_source_that_links_to_the_manual_selects_the_check_of_its_links() -> None:
    sources = [file for file in (ROOT / "web/src").rglob("*.ts*") if ".test." not in file.name and "manualUrl(" in file.read_text()]
    assert sources
    for source in sources:
        stages, _ = select([str(source.relative_to(ROOT))], CRATES, STAGES)
        assert "test-deploy" in stages, f"{source} links to the manual: add a rule to deploy/changed.py"


def test_commits_since_the_upstream_branch_and_uncommitted_files_count(work: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def commit() -> None:
        run("git", "add", ".")
        run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--message=test")

    monkeypatch.chdir(work)
    run("git", "init", "--initial-branch=main")
    for name in ["edited", "moved", "unchanged"]:
        Path(name).write_text(name)
    Path(".gitignore").write_text("ignored")
    commit()
    run("git", "switch", "--create", "topic")
    Path("moved").rename("renamed")
    commit()
    assert changed_paths(default_base()) == []

    Path("edited").write_text("other")
    Path("ignored").touch()
    Path("new file").touch()
    assert changed_paths(default_base()) == ["edited", "new file"]
    run("git", "branch", "--set-upstream-to=main")
    assert changed_paths(default_base()) == ["edited", "moved", "new file", "renamed"]
    with pytest.raises(SystemExit, match="no-such-commit"):
        changed_paths("no-such-commit")
