"""references.py - finds the links and the names of files in documents and comments, and checks that their targets exist."""
import fnmatch
import functools
import os
import re
from pathlib import Path
from typing import Iterator

from harness.server import ROOT

TOPS = ("base", "bench", "cluster", "cmake", "docs", "engine", "persistence", "server", "tests", "tools")

# A path from the top of the repository, or any name with the suffix of a source file. Both may have wildcards.
_NAME = re.compile(rf"(?<![\w/.*<>$}}-])((?:{'|'.join(TOPS)})/[\w/.*-]*[\w*]|[\w*][\w/*-]*\.(?:c|cc|h|py|md|tsv|cmake)\b(?!\.\w))")
_PLACEHOLDER = re.compile(r"\b(?!README|CHANGELOG|SECURITY)[a-z_]*[A-Z]{3}")
_C_COMMENT = re.compile(r""""(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|(/\*.*?\*/|//[^\n]*)""", re.S)
_SCRIPT_COMMENT = re.compile(r'^ *""".*?"""|(?:^| )# [^\n]*', re.S | re.M)
_TABLE_OF_FILES = re.compile(r"^\| *files? *\|.*\n\|[-| ]+\n((?:\|.*\n)+)", re.I | re.M)


@functools.cache
def source_files() -> list[Path]:
    """All files of the source tree. It need not be a git repository."""
    paths = [*Path(ROOT).iterdir(), *(path for top in TOPS for path in Path(ROOT, top).rglob("*"))]
    return sorted(path for path in paths if path.is_file() and not {"__pycache__", "node_modules"} & set(path.parts))


@functools.cache
def _anchors(page: Path) -> set[str]:
    """The names under which GitHub and others make headings reachable."""
    titles = re.findall(r"^#+ (.*)$", re.sub(r"^```.*?^```$", "", page.read_text(), flags=re.S | re.M), re.M)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


def links(page: Path) -> list[str]:
    """The targets of a Markdown page's links and pictures, except URLs."""
    return [link for link in re.findall(r"\]\(([^)\s]+)\)", page.read_text()) if "://" not in link]


def dead_links(pages: list[Path]) -> Iterator[str]:
    for page in pages:
        for link in links(page):
            path, _, heading = link.partition("#")
            target = (page.parent / path).resolve() if path else page
            if not target.exists() or (heading and heading not in _anchors(target)):
                yield f"{page}: {link}"


def _prose(path: Path) -> str:
    """The text of a document, or the comments of a program."""
    if path.suffix == ".md":
        return re.sub(r"\]\([^)\s]+\)", "]", path.read_text())
    if path.suffix in (".c", ".cc", ".h"):
        return "\n".join(_C_COMMENT.findall(path.read_text()))
    if path.suffix in (".py", ".cmake", ".sh") or path.name == "CMakeLists.txt" or os.access(path, os.X_OK):
        return "\n".join(_SCRIPT_COMMENT.findall(path.read_text(errors="replace")))
    return ""


def named_files(path: Path) -> set[str]:
    """The files, folders and modules that a document or the comments of a program name. A name such as fuzz_NAME.c is a placeholder."""
    text = _prose(path)
    names = set(_NAME.findall(text))
    if path.name == "README.md" and not path.is_relative_to(Path(ROOT, "tests")):
        cells = [row.split("|")[1] for table in _TABLE_OF_FILES.findall(text) for row in table.splitlines()]
        names |= {name for cell in cells for part in cell.split(",") if re.fullmatch(r"[\w/.*-]+", name := part.strip(" `/[]"))}
    return {name for name in names if not _PLACEHOLDER.search(name) and not name.startswith("build/")}


@functools.cache
def _known_names() -> set[str]:
    names = set()
    for path in source_files():
        parts = path.relative_to(ROOT).parts
        names |= {"/".join(parts[first:end]) for end in range(len(parts) + 1) for first in range(end)}
    return names | {os.path.splitext(name)[0] for name in names}


def exists(name: str, named_in: Path) -> bool:
    """
    Whether the path of some file or folder ends with this name, whose suffix may be left out. A path that begins with the name of a top
    folder must be complete, or relative to the file that names it.
    """
    if name.split("/")[0] in TOPS and "/" in name:
        return any(any(folder.glob(name + suffix)) for folder in (Path(ROOT), named_in.parent) for suffix in ("", ".*"))
    return name in _known_names() or ("*" in name and bool(fnmatch.filter(_known_names(), name)))
