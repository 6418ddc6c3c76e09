"""verify --restore while another command writes to the repository."""
import shlex
from pathlib import Path

from harness.runner import equal, test, true
from harness.server import SUBJECT, Server, must, temporary_folder
from harness.snapshots import TOOL, Repository, archived, archiving, need_tool


@test("verify --restore finds the files of a backup that ends between its two test restores")
def _() -> None:
    need_tool()
    repository, wrapper = Repository(), Path(temporary_folder(), "server")
    with Server(**archiving(repository)) as node:
        repository.backup(node)
        must(node, "SET", "key", "value")
        archived(node)
        backup = shlex.join([TOOL, "backup", f"--port={node.port}", repository.path])
        wrapper.write_text(f'#!/bin/sh\nmkdir "$0.once" 2> /dev/null && {backup} > /dev/null\nexec {shlex.quote(SUBJECT)} "$@"\n')
        wrapper.chmod(0o755)
        text = repository.run("verify", "--restore", f"--server={wrapper}")
    equal(len(repository.names()), 2)
    true(f"restored:{repository.names()[1]}" in text and "status:ok" in text, text)
