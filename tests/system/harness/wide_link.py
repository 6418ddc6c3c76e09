"""wide_link.py - two network namespaces, and a link between them that delays and loses packets.

    with WideLink(round_trip_ms=80, loss=0.01) as link:     skips the test where namespaces or TUN devices are not permitted
        link.cut()                                          every packet is lost, and nobody is notified
        link.slow(100_000)                                  bytes per second
        link.heal()

The host's network is not touched. wide_link.c relays the packets.
"""
from __future__ import annotations

import contextlib
import fcntl
import functools
import os
import struct
import subprocess

from harness.netns import Namespace
from harness.runner import NoNamespaces, equal
from harness.server import HERE, temporary_folder

HOSTS = ("10.98.0.1", "10.98.0.2")
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000


@functools.cache
def _relay_program() -> str:
    path = os.path.join(temporary_folder(), "wide_link")
    subprocess.run([os.environ.get("CC", "cc"), "-O1", "-o", path, os.path.join(HERE, "wide_link.c")], check=True)
    return path


class WideLink:
    """`loss` is the share of the packets that is lost in each direction."""

    def __init__(self, round_trip_ms: float = 0, loss: float = 0, seed: int = 1) -> None:
        self.round_trip_ms, self.loss, self.seed = round_trip_ms, loss, seed
        self.spaces: list[Namespace] = []

    def __enter__(self) -> WideLink:
        with contextlib.ExitStack() as stack:
            try:
                devices = [self._add_side(stack, host) for host in HOSTS]
            except (OSError, subprocess.CalledProcessError) as e:
                raise NoNamespaces(e) from e
            self.relay = stack.enter_context(subprocess.Popen([_relay_program(), *map(str, devices), str(self.seed)], pass_fds=devices,
                                                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0))
            with contextlib.suppress(PermissionError):      # a real link does not stall when the machine is busy
                os.setpriority(os.PRIO_PROCESS, self.relay.pid, -10)
            self.heal()
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def _add_side(self, stack: contextlib.ExitStack, host: str) -> int:
        space = Namespace()
        stack.callback(space.end)
        self.spaces.append(space)
        with space.inside():
            device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
            stack.callback(os.close, device)
            fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"wide", IFF_TUN | IFF_NO_PI))
            commands = f"link set lo up\naddress add {host}/24 dev wide\nlink set wide txqueuelen 10000 up\n"
            subprocess.run(["ip", "-batch", "-"], input=commands, text=True, check=True, timeout=60)
            with open("/proc/sys/net/ipv4/ip_local_port_range", "w") as f:      # of this namespace: above the servers' ports
                f.write("45000 65000")
        return device

    def _set(self, loss: float, bytes_per_second: int) -> None:
        assert self.relay.stdin and self.relay.stdout
        self.relay.stdin.write(f"{int(self.round_trip_ms * 500)} {int(loss * 1e6)} {bytes_per_second}\n".encode())
        equal(self.relay.stdout.read(1), b"\n", "the relay's answer")

    def cut(self) -> None:
        self._set(1, 0)

    def slow(self, bytes_per_second: int) -> None:
        self._set(self.loss, bytes_per_second)

    def heal(self) -> None:
        self._set(self.loss, 0)
