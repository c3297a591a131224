"""Runs the stages of `make test` that a change can affect. `make test-changed` runs this.

The selection errs towards running more: a path that no rule and no crate covers selects everything.
"""

import argparse
import json
import os
import subprocess
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]


@dataclass(frozen=True)
class Crate:
    directory: str
    # Within the workspace, and without those that only tests use.
    dependencies: Sequence[str]


@dataclass(frozen=True)
class Selection:
    """Make targets, and the nextest filters whose union `test-rust` runs."""

    targets: frozenset[str] = frozenset()
    filters: frozenset[str] = frozenset()

    def __or__(self, other: "Selection") -> "Selection":
        return Selection(self.targets | other.targets, self.filters | other.filters)

    def rust_filter(self) -> str:
        return "all()" if "all()" in self.filters else " | ".join(sorted(self.filters))


def targets(*names: str) -> Selection:
    return Selection(frozenset(names))


def rust_tests(nextest_filter: str) -> Selection:
    return Selection(frozenset({"build-tests", "test-rust"}), frozenset({nextest_filter}))


def e2e(suite: str, module: str) -> Selection:
    return rust_tests(f"(binary_id(holdfast-e2e::{suite}) & test(/^{module}::/))")


WEB = targets("lint-web", "test-web")
BROWSER = targets("test-web")
DEPLOY = targets("lint-scripts", "test-deploy")
# The deployment tests build the manual, check its links, and compare some pages with the programs.
MANUAL = targets("test-deploy")
# These Rust tests request the built app, or link pages, which name its bundles.
SERVED_APP = rust_tests("binary_id(holdfast-e2e::web)") | e2e("sync", "links")
# Some crates hold Python scripts. sync_cases looks for the names of tests in the sources of other crates.
ANY_CRATE = targets("lint-rust", "lint-scripts") | e2e("sync", "sync_cases")
# These tests start the programs, so cargo does not know that they depend on them.
PROGRAM_TESTS = rust_tests("rdeps(holdfast-e2e)") | targets("test-deploy", "test-web")
PROGRAMS = ["holdfast-server", "holdfast-client-cli"]
EVERYTHING = WEB | DEPLOY | targets("lint-rust") | rust_tests("all()")

# The first pattern that matches decides, and `*` also matches `/`. Crates come after these rules.
RULES: dict[str, Selection] = {
    # A manifest can change the features of any crate's dependencies.
    "*/Cargo.toml": EVERYTHING,
    # Pages that Rust tests read or include.
    "docs/operations/compromise.md": MANUAL | e2e("web", "compromise"),
    "docs/operations/pools.md": MANUAL | rust_tests("package(holdfast-server-health)"),
    "docs/operations/protection.md": MANUAL | e2e("web", "protection"),
    "docs/operations/requests.md": MANUAL | e2e("cluster", "diagnosis"),
    "docs/operations/restore-files.md": MANUAL | e2e("cluster", "restore_files"),
    "docs/operations/sizing.md": MANUAL | rust_tests("package(holdfast-server-health)"),
    "docs/reference/admin-api-routes.md": MANUAL | rust_tests("package(holdfast-server-admin)"),
    "docs/reference/append-and-rename.md": MANUAL | e2e("s3", "append"),
    "docs/reference/audit-actions.md": MANUAL | rust_tests("package(holdfast-server-admin)"),
    "docs/reference/holdfast.md": MANUAL | rust_tests("package(holdfast-server-commands)"),
    "docs/reference/configuration.md": MANUAL | rust_tests("package(holdfast-server-config)"),
    "docs/reference/state-file.md": MANUAL | rust_tests("package(holdfast-server-config)"),
    "docs/reference/bucket-settings.md": MANUAL | rust_tests("package(holdfast-gateway-bucket)"),
    "docs/reference/upgrade-notes.md": MANUAL | rust_tests("package(holdfast-meta-raft-planner)"),
    # The web app's types are generated from these two.
    "docs/reference/admin-api.json": MANUAL | WEB | e2e("web", "admin") | rust_tests("package(holdfast-server-admin)"),
    "docs/reference/web-api.json": MANUAL | WEB | e2e("web", "access"),
    # Pages that a browser test opens.
    "docs/operations/console.md": MANUAL | BROWSER,
    "docs/reference/health.md": MANUAL | BROWSER | rust_tests("package(holdfast-server-health)"),
    "docs/user/account.md": MANUAL | BROWSER,
    # sync_guide runs the commands in the user's guide.
    "docs/user/*": MANUAL | e2e("sync", "sync_guide"),
    "docs/*": MANUAL,
    "ARCHITECTURE.md": MANUAL,
    "CHANGELOG.md": MANUAL,
    "CONTRIBUTING.md": MANUAL,
    "README.md": MANUAL,
    "SECURITY.md": MANUAL,
    # Sources that link to the manual. A deployment test checks these links.
    "web/src/features/console/health/HealthCard.tsx": WEB | MANUAL,
    "web/src/features/console/overview/OverviewPage.tsx": WEB | MANUAL,
    "web/src/features/photos/Gallery.tsx": WEB | MANUAL,
    "web/src/lib/manual.ts": WEB | MANUAL,
    "web/src/link/*": WEB | SERVED_APP,
    "web/src/*": WEB,
    "web/tests/*": WEB,
    # The rest decides which files the build has. The manual also copies the app's icon.
    "web/*": WEB | SERVED_APP | MANUAL,
    # Other files in deploy/ select everything: the build and the tests of all kinds use them.
    "deploy/compose/*": DEPLOY,
    "deploy/debian/*": DEPLOY,
    "deploy/desktop/*": DEPLOY,
    "deploy/helm/*": DEPLOY,
    "deploy/image/*": DEPLOY,
    "deploy/manual/*": DEPLOY | BROWSER,
    "deploy/monitoring/*": DEPLOY,
    "deploy/tests/*": DEPLOY,
    "deploy/windows/*": DEPLOY,
    ".github/*": DEPLOY,
    "client/bench/*": targets("lint-scripts"),
}


def crates_in_programs(crates: Mapping[str, Crate]) -> set[str]:
    found: set[str] = set()
    pending = list(PROGRAMS)
    while pending:
        name = pending.pop()
        if name not in found:
            found.add(name)
            pending += crates[name].dependencies
    return found


def classify(path: str, crates: Mapping[str, Crate]) -> tuple[str, Selection]:
    """Returns the reason, and what the path selects."""
    for pattern, selection in RULES.items():
        if fnmatchcase(path, pattern):
            return f"rule {pattern}", selection
    owners = [name for name, crate in crates.items() if path.startswith(f"{crate.directory}/")]
    if not owners:
        return "no rule or crate, so everything", EVERYTHING
    # Crates are nested, and the innermost one owns the file.
    name = max(owners, key=lambda owner: len(crates[owner].directory))
    selection = ANY_CRATE | rust_tests(f"rdeps({name})")
    if name in crates_in_programs(crates):
        return f"crate {name}, which goes into the programs", selection | PROGRAM_TESTS
    return f"crate {name}", selection


def select(paths: Iterable[str], crates: Mapping[str, Crate], stages: Iterable[str]) -> tuple[list[str], str]:
    """Returns what is left of the stages, in their order, and the nextest filter."""
    selection = Selection()
    for path in paths:
        selection |= classify(path, crates)[1]
    # A target that this script does not know always runs. In stages.sh, A+B is a stage with two targets.
    skipped = EVERYTHING.targets - selection.targets
    left = ("+".join(target for target in stage.split("+") if target not in skipped) for stage in stages)
    return [stage for stage in left if stage], selection.rust_filter()


def output(*command: str) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, errors="replace", check=False)
    if done.returncode != 0:
        sys.exit(f"error: `{' '.join(command)}` failed")
    return done.stdout


def default_base() -> str:
    done = subprocess.run(["git", "merge-base", "HEAD", "@{upstream}"], capture_output=True, text=True, check=False)
    return done.stdout.strip() if done.returncode == 0 else "HEAD"


def changed_paths(base: str) -> list[str]:
    # Without --no-renames, git would list only the new name of a moved file.
    tracked = output("git", "diff", "--name-only", "--no-renames", "-z", "--end-of-options", base, "--")
    untracked = output("git", "ls-files", "--others", "--exclude-standard", "-z")
    return sorted(set((tracked + untracked).split("\0")) - {""})


def workspace_crates() -> dict[str, Crate]:
    metadata = json.loads(output("cargo", "metadata", "--format-version=1", "--no-deps"))
    return {
        package["name"]: Crate(
            str(Path(package["manifest_path"]).parent.relative_to(metadata["workspace_root"])),
            [edge["name"] for edge in package["dependencies"] if "path" in edge and edge["kind"] != "dev"],
        )
        for package in metadata["packages"]
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--base", help="by default the merge base with the upstream branch, or else HEAD")
    parser.add_argument("stages", nargs="+", help="the stages of `make test`")
    arguments = parser.parse_args()
    os.chdir(ROOT)

    base = arguments.base or default_base()
    paths = changed_paths(base)
    if not paths:
        print(f"Nothing has changed since {base}, so no tests run. BASE=COMMIT compares with another commit.")
        return
    crates = workspace_crates()
    print(f"Changed since {base}:")
    for path in paths:
        reason, selection = classify(path, crates)
        print(f"  {path} ({reason}): {' '.join(sorted(selection.targets))}")
    stages, rust_filter = select(paths, crates, arguments.stages)
    print(f"Stages: {' '.join(stages)}\nRust tests: {rust_filter or 'none'}", flush=True)
    os.execve("deploy/stages.sh", ["deploy/stages.sh", *stages], os.environ | {"CHANGED_FILTER": rust_filter})


if __name__ == "__main__":
    main()
