"""node.py - programs for Node.js, with the packages that the later tiers of tests/run have installed."""
import os
import shutil

from harness.peers import refuse_in_first_tier
from harness.runner import skip
from harness.server import HERE, ROOT


def modules_with(package: str) -> str:
    """The folder of Node.js packages that has this one; skips the test if the package is not installed."""
    refuse_in_first_tier(f"{package} from npm")
    folders = (os.environ.get("CAIRN_NODE_MODULES"), os.path.join(ROOT, "build", "node", "node_modules"))
    folder = next((f for f in folders if f and os.path.isdir(os.path.join(f, package))), "")
    if shutil.which("node") is None or not folder:
        skip(f"Node.js or {package} is missing: `tests/run extended` installs them")
    return folder


def node_command(script, package, *words):
    """The command line of a script of tests/system/node, and its environment; skips the test if the package is not installed."""
    return ["node", os.path.join(os.path.dirname(HERE), "node", script), *words], dict(os.environ, NODE_PATH=modules_with(package))
