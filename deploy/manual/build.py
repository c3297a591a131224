"""Builds the manual with mdBook, and checks its links. deploy/manual.sh runs this.

The pages are written to be read in a checkout. This copies them, adapts their links to the book, and makes the table of
contents from the tables in docs/README.md.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
DOCS = ROOT / "docs"
INDEX = DOCS / "README.md"

# Code matches too, without a target, so that nothing in it is taken for a link.
LINK = re.compile(r"^ *```.*?^ *```|`[^`]*`|\[(?P<text>(?:`[^`]*`|[^][`])*)\]\((?P<target>[^)\s]+)\)", re.MULTILINE | re.DOTALL)


def linked_file(page: Path, link: re.Match[str]) -> Path | None:
    url = urlsplit(link["target"] or "")
    return (page.parent / unquote(url.path)).resolve() if url.path and not url.scheme else None


def links(page: Path, text: str) -> Iterator[tuple[str, Path]]:
    return ((link["text"], file) for link in LINK.finditer(text) if (file := linked_file(page, link)))


def book_path(file: Path) -> Path:
    path = file.relative_to(DOCS) if file.is_relative_to(DOCS) else "repository" / file.relative_to(ROOT)
    if file.is_relative_to(ROOT / "deploy"):
        # With this suffix, a browser shows the file instead of saving it.
        return path.with_name(f"{path.name}.txt")
    return path.with_name("index.md") if path.name == "README.md" else path


def find_files() -> set[Path]:
    """All pages, and the files that they link to, except source code."""
    pages = set(DOCS.rglob("*.md"))
    linked = {file for page in pages for _, file in links(page, page.read_text()) if file.is_file()}
    top_pages = set(ROOT.glob("*.md"))
    return pages | {file for file in linked if file in top_pages or file.is_relative_to(DOCS) or file.is_relative_to(ROOT / "deploy")}


def adapt_links(page: Path, files: set[Path]) -> str:
    def adapt(link: re.Match[str]) -> str:
        file = linked_file(page, link)
        if file is None:
            return link[0]
        if file in files:
            _, mark, anchor = link["target"].partition("#")
            return f"[{link['text']}]({os.path.relpath(book_path(file), book_path(page).parent)}{mark}{anchor})"
        if not file.exists() or not file.is_relative_to(ROOT):
            sys.exit(f"error: {page.relative_to(ROOT)}: broken link {link['target']}")
        path = str(file.relative_to(ROOT))
        return f"`{path}`" if link["text"].strip("`/") in path else f"{link['text']} (`{path}`)"

    return LINK.sub(adapt, page.read_text())


def anchor_health_codes(text: str) -> str:
    """Gives an ID to each code in the first column of the page's first section."""
    codes, heading, rest = text.partition("\n## ")
    codes = re.sub(r"(?m)^\|[^|]*", lambda cell: re.sub(r"`(\w+)`", r'<code id="\1">\1</code>', cell[0]), codes)
    return codes + heading + rest


def summary(pages: set[Path]) -> str:
    """A page that the index does not list goes below the README.md of its directory, or else to the end."""
    parts: dict[str, list[tuple[str, Path]]] = {}
    unlisted = pages - {INDEX}
    section = part = ""
    for line in INDEX.read_text().splitlines():
        if line.startswith("## "):
            section = part = line[3:]
        elif line.startswith("### "):
            part = f"{section}: {line[4:]}"
        elif line.startswith("| "):
            topic = line.split("|")[1].strip()
            for title, page in links(INDEX, line):
                if page in unlisted:
                    unlisted.remove(page)
                    parts.setdefault(part if "](" in topic else f"{section}: {topic}", []).append((title, page))

    def entry(page: Path, title: str = "") -> str:
        title = title or page.read_text().partition("\n")[0].lstrip("# ")
        return f"[{title}]({book_path(page)})"

    lines = ["# Summary", "", entry(INDEX, "Contents")]
    for part, entries in parts.items():
        lines += ["", f"# {part}", ""]
        for title, page in entries:
            children = sorted(other for other in unlisted if other.with_name("README.md") == page)
            unlisted.difference_update(children)
            lines += [f"- {entry(page, title)}", *(f"  - {entry(child)}" for child in children)]
    return "\n".join([*lines, *(f"- {entry(page)}" for page in sorted(unlisted)), ""])


def write_sources(book: Path) -> None:
    files = find_files()
    pages = {file for file in files if book_path(file).suffix == ".md"}
    for file in files:
        copy = book / "src" / book_path(file)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file in pages:
            text = adapt_links(file, files)
            copy.write_text(anchor_health_codes(text) if file == DOCS / "reference/health.md" else text)
        else:
            shutil.copyfile(file, copy)
    (book / "src/SUMMARY.md").write_text(summary(pages))
    for name in ("book.toml", "manual.css"):
        shutil.copyfile(HERE / name, book / name)
    # An empty list of fonts leaves mdBook's own out.
    (book / "theme/fonts").mkdir(parents=True)
    (book / "theme/fonts/fonts.css").write_text("\n")
    shutil.copyfile(ROOT / "web/public/favicon.svg", book / "theme/favicon.svg")


class Page(HTMLParser):
    def __init__(self, file: Path) -> None:
        super().__init__()
        self.ids: set[str] = set()
        self.urls: list[tuple[str, str]] = []
        self.feed(file.read_text())

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.ids.update(value for name, value in attrs if name == "id" and value)
        self.urls += [(tag, value) for name, value in attrs if name in ("href", "src") and value]


def link_errors(built: Path) -> Iterator[str]:
    pages = {file: Page(file) for file in sorted(built.rglob("*.html"))}
    for file, page in pages.items():
        for tag, address in page.urls:
            url = urlsplit(address)
            if url.scheme or url.netloc:
                if tag != "a":
                    yield f"{file.relative_to(built)}: loads {address} from another host"
                continue
            target = Path(os.path.normpath(file.parent / unquote(url.path))) if url.path else file
            if not target.is_file() or (url.fragment and target in pages and unquote(url.fragment) not in pages[target].ids):
                yield f"{file.relative_to(built)}: broken link {address}"


def main(out: Path) -> None:
    if out.exists() and not (out / "reference/health.html").is_file() and (out.is_file() or any(out.iterdir())):
        sys.exit(f"error: {out} is not a built manual, so it is not replaced. Name a new or empty directory.")
    out.parent.mkdir(parents=True, exist_ok=True)
    # The book gets its place by a rename, so that a running server never reads half of it.
    with tempfile.TemporaryDirectory(prefix=".manual-", dir=out.parent) as directory:
        work = Path(directory)
        write_sources(work)
        if subprocess.run(["mdbook", "build", work], env=os.environ | {"MDBOOK_LOG": "warn"}, check=False).returncode:
            sys.exit("error: mdBook failed")
        if errors := [f"error: {error}" for error in link_errors(work / "book")]:
            sys.exit("\n".join(errors))
        if out.exists():
            out.rename(work / "previous")
        (work / "book").rename(out)


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
