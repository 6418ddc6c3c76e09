"""peers.py - programs that Debian lacks: Redis 8, Valkey 9, redis-py 7, MinIO, Docker Compose, actionlint, Kubernetes, etcd, Helm.

tests/run installs them below build/peers where micromamba is installed; elsewhere the tests that need them are skipped.
"""
import os

from harness.runner import skip
from harness.server import ROOT, Server


def program(package: str, name: str) -> str:
    path = os.path.join(ROOT, "build", "peers", package, "bin", name)
    if not os.path.exists(path):
        skip(f"{package} of conda-forge is not installed (tests/run does that with micromamba)")
    return path


def redis8(**options: object) -> Server:
    return Server(binary=program("redis-server", "redis-server"), **options)


def valkey9(**options: object) -> Server:
    return Server(binary=program("valkey-server", "valkey-server"), **options)
