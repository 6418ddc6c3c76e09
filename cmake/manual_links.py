"""manual_links.py SOURCE DESTINATION: adapts the links of the installed manual to its layout.

In the source tree, the pages are in docs/ and at the top, and they link to the code. Installed, they share one directory, and the code is
not there. A link to an installed file gets that file's new path. Any other link becomes text that names the file in the source tree.
"""
import os
import re
import sys
from pathlib import Path

LINK = re.compile(r"\[([^\[\]]*)\]\(([^)\s:#]+)(#[^)\s]*)?\)")       # Matches neither a URL nor a link within the page.


def installed_paths(source: Path, destination: Path) -> dict[Path, Path]:
    """Maps each file of the manual to the place where install.cmake has put it."""
    paths = {path: destination / path.relative_to(source / "docs") for path in source.glob("docs/**/*")}
    paths |= {path: destination / path.name for path in source.glob("*.md")}
    paths[source / "LICENSE"] = destination / "copyright"
    return {path: installed for path, installed in paths.items() if installed.exists()}


def adapted(page: Path, source: Path, installed: dict[Path, Path]) -> str:
    def replace(link: re.Match[str]) -> str:
        text, path, heading = link.groups("")
        target = Path(os.path.normpath(page.parent / path))
        if target in installed:
            return f"[{text}]({os.path.relpath(installed[target], installed[page].parent)}{heading})"
        name = os.path.relpath(target, source)
        place = f"`{name}` in the source tree"
        return place if text.strip("`") in (name, target.name) else f"{text} ({place})"

    return LINK.sub(replace, page.read_text(encoding="utf-8"))


def main(source: Path, destination: Path) -> None:
    installed = installed_paths(source, destination)
    for page, copy in installed.items():
        if page.suffix == ".md":
            copy.write_text(adapted(page, source, installed), encoding="utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
