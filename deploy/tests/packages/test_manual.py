"""Builds the manual, which checks its own links, and looks for what the web app and the health reasons link to."""

import re
from pathlib import Path

import pytest

from support.sandbox import ROOT, Failure, run

pytestmark = pytest.mark.needs("mdbook")

SCRIPT = ROOT / "deploy/manual.sh"


@pytest.fixture(scope="module")
def book(module_work: Path) -> Path:
    run(SCRIPT, module_work / "manual")
    return module_work / "manual"


def exists(book: Path, link: str) -> bool:
    page, _, anchor = link.partition("#")
    return (book / page).is_file() and (not anchor or f' id="{anchor}"' in (book / page).read_text())


def test_the_web_app_links_to_pages_that_exist(book: Path) -> None:
    sources = [file for file in (ROOT / "web/src").rglob("*.ts*") if ".test." not in file.name]
    texts = [text for file in sources if "manualUrl(" in (text := file.read_text())]
    links = {link for text in texts for link in re.findall(r"['`]([\w/-]+\.html(?:#[\w-]+)?)", text)}
    assert {"user/versions.html#trash", "reference/health.html"} <= links
    assert [link for link in links if not exists(book, link)] == []


def test_each_health_code_has_an_anchor(book: Path) -> None:
    codes = re.findall(r'(?m)^    \w+ "(\w+)" ', (ROOT / "server/health/src/codes.rs").read_text())
    assert "no_quorum" in codes
    assert [code for code in codes if not exists(book, f"reference/health.html#{code}")] == []


def test_a_directory_with_other_files_is_not_replaced(work: Path) -> None:
    (work / "notes.txt").touch()
    with pytest.raises(Failure, match="not a built manual"):
        run(SCRIPT, work)
    assert (work / "notes.txt").exists()


def test_the_manual_lists_the_metrics_that_the_server_has() -> None:
    sources = [file for part in ("gateway", "meta-raft", "server", "storage-node") for file in (ROOT / part).rglob("*.rs")]
    texts = [file.read_text() for file in sources if re.search(r"/(metrics|monitor/\w+|backup/standby)\.rs$", str(file))]
    in_code = {name for text in texts for name in re.findall(r'"(holdfast_\w+)"', text)}
    first_cells = re.findall(r"(?m)^\|[^|]*", (ROOT / "docs/reference/metrics.md").read_text())
    assert set(re.findall(r"`(holdfast_\w+)`", "".join(first_cells))) == in_code
