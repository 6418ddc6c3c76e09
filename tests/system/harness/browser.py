"""browser.py - a node's console in Chromium, driven from a test. With CAIRN_SCREENSHOTS=FOLDER the tests save pictures of it there."""
import json
import os
import shutil
import subprocess
from typing import Any, Callable

from harness.node import modules_with
from harness.runner import equal, skip
from harness.server import HERE, Server, subject_is_redis, wait_until

# What read() in node/console_driver.js returns: tables as lists of rows and texts by their ids, figures, rates and the map's colours.
Page = dict[str, Any]


def needs_browser() -> str:
    """Returns the folder of the Node.js packages."""
    if subject_is_redis():
        skip("Redis has no console")
    modules = modules_with("playwright-core")
    if shutil.which("chromium") is None:
        skip("chromium is not installed")
    return modules


class Browser:
    def __enter__(self) -> "Browser":
        command = ["node", os.path.join(HERE, "..", "node", "console_driver.js"), str(shutil.which("chromium"))]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                        env={**os.environ, "NODE_PATH": needs_browser()})
        return self

    def __exit__(self, *_: object) -> None:
        try:
            self.process.communicate(timeout=60)        # the driver closes the browser at the end of its input
        finally:
            self.process.terminate()

    def do(self, *request: str) -> Any:
        assert self.process.stdin is not None and self.process.stdout is not None
        print(json.dumps(request), file=self.process.stdin, flush=True)
        answer = json.loads(self.process.stdout.readline() or '{"error": "the browser has ended"}')
        if "error" in answer:
            raise AssertionError(f"{request}: {answer['error']}")
        return answer.get("result")

    def open(self, node: Server, query: str = "") -> Page:
        """Returns the page as it is first drawn."""
        self.do("open", f"http://127.0.0.1:{node.options['metrics_port']}/console{query}")
        return self.wait("the page is drawn", lambda page: page["state"])

    def sign_in(self, user: str, password: str) -> None:
        self.do("fill", "User", user)
        self.do("fill", "Password", password)
        self.do("press", "Sign in")
        self.wait("the user is signed in", lambda page: page["message"] == f"Signed in as {user}.")

    def wait(self, what: str, condition: Callable[[Page], object]) -> Page:
        """The page when it first fulfils the condition. Its scripts must not have failed."""
        page: Page = {}

        def holds() -> bool:
            page.update(self.do("read"))
            equal(page["problems"], [])
            return bool(condition(page))
        try:
            wait_until(holds, 60, what, step=0.25)
        except AssertionError as e:
            raise AssertionError(f"{e}; the page says: {' '.join(page.get('everything', '').split())[:3000]}") from e
        return page

    def photograph(self, name: str) -> None:
        if folder := os.environ.get("CAIRN_SCREENSHOTS"):
            self.do("photograph", os.path.join(folder, name + ".png"))
