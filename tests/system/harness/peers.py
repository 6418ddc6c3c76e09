"""peers.py - programs that Debian lacks: Redis 8, Valkey 9, redis-py 7, MinIO, Docker Compose, actionlint, Kubernetes, etcd, Helm.

The later tiers of tests/run install them below build/peers where micromamba is installed; elsewhere the tests that need them are skipped.
"""
import os

from harness.runner import skip
from harness.server import ROOT, Server


def refuse_in_first_tier(what: str) -> None:
    """The first tier must pass on a machine that has only a few of Debian's packages, whatever this machine has."""
    if os.environ.get("CAIRN_FIRST_TIER"):
        raise AssertionError(f"this test needs {what}, so it cannot be in tier 1 of tests/costs.tsv")


def program(package: str, name: str) -> str:
    refuse_in_first_tier(f"{package} from conda-forge")
    path = os.path.join(ROOT, "build", "peers", package, "bin", name)
    if not os.path.exists(path):
        skip(f"{package} of conda-forge is not installed (`tests/run extended` does that with micromamba)")
    return path


def redis8(**options: object) -> Server:
    return Server(binary=program("redis-server", "redis-server"), **options)


def valkey9(**options: object) -> Server:
    return Server(binary=program("valkey-server", "valkey-server"), **options)
