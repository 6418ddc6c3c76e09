"""thread_errors.py - an exception that ends a thread fails the test that started the thread.

Python would only print a traceback, and the test could pass although its mock server or its background client had stopped working.

A thread that outlives its test cannot fail that test any more, and must not fail the next one. Its exception goes to the standard error,
unless it has only lost its connection to a server that has ended with the test.
"""
import contextlib
import dataclasses
import threading
import traceback
from collections.abc import Iterator

from harness.resp import ConnectionLost


@dataclasses.dataclass
class _Test:
    earlier_threads: set[threading.Thread]
    errors: list[BaseException]


_running: list[_Test] = []      # Only the tests of this file have more than one, and the last is the innermost.


def report(error: BaseException) -> None:
    """Fails the running test when it ends. A thread calls this if it has to go on after an exception."""
    for test in _running[::-1]:
        if threading.current_thread() not in test.earlier_threads:
            test.errors.append(error)
            return
    if not isinstance(error, (ConnectionLost, ConnectionError)):
        traceback.print_exception(error)


def _on_exception(ended: threading.ExceptHookArgs) -> None:
    if ended.exc_value is not None:
        report(ended.exc_value)


@contextlib.contextmanager
def fail_test() -> Iterator[None]:
    """Runs around a test. The first exception of a thread is also printed if the test fails by itself, because it may be the cause."""
    threading.excepthook = _on_exception
    _running.append(test := _Test(set(threading.enumerate()), []))
    try:
        yield
    finally:
        _running.pop()
        if test.errors:
            print("".join(traceback.format_exception(test.errors[0])), end="")
    if test.errors:
        raise AssertionError(f"a thread of the test raised {test.errors[0]!r}")
