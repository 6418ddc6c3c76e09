"""group_jobs.py - the part of the Python libraries in test_group_applications.py, which describes the reports.

The arguments name what this process does. Each function imports its own library, because the newer redis-py is installed alone.
"""
import base64
import itertools
import json
import os
import sys
import threading
import time
from typing import Any, Callable, Iterable

from redis_settings import connection

WAY = os.path.basename(os.getcwd())


def report(name: str, kind: str, *numbers: Any) -> None:
    with open(f"{name}.{kind}", "a") as f:
        f.write("".join(f"{int(number)}\n" for number in numbers))


def produce(name: str, store: Callable[[int], object], send: Callable[[int], object], find: Callable[[], Iterable[Any]]) -> None:
    def run() -> None:
        for number in itertools.count(1):
            try:
                if os.path.exists("stop"):
                    report(name, "found", *find())
                    return
                store(number)
                report(name, "stored", number)
                send(number)
                report(name, "sent", number)
            except Exception as error:          # Each library wraps connection errors in classes of its own.
                print(name, repr(error), flush=True)
            time.sleep(0.2)
    threading.Thread(target=run).start()


def celery_task() -> Any:
    import celery
    return celery.Celery(config_source="celeryconfig").task(name="report")(report)


def celery_worker() -> None:
    options = "--without-heartbeat --without-gossip --without-mingle"
    celery_task().app.worker_main(["worker", "--concurrency", "1", "--hostname", WAY, "--queues", WAY, *options.split()])


def celery_client() -> None:
    task = celery_task()
    produce("celery",
            store=lambda number: task.apply_async(("celery", "done", number), queue=f"{WAY}-stored", ignore_result=True),
            send=lambda number: task.apply_async(("celery", "done", number), queue=WAY),
            find=lambda: [json.loads(base64.b64decode(json.loads(job)["body"]))[0][2] for job in connection.lrange(f"{WAY}-stored", 0, -1)])


def rq_worker() -> None:
    from rq import Worker
    queues = [WAY]
    Worker(queues, connection=connection, default_worker_ttl=20).work(logging_level="WARNING")


def rq_client() -> None:
    from rq import Queue
    live, stored = Queue(WAY, connection=connection), Queue(f"{WAY}-stored", connection=connection)
    sent: dict[int, Any] = {}

    def send(number: int) -> None:
        while live.count > 2:                   # The worker forks for each job, and would fall ever further behind on a busy machine.
            time.sleep(0.2)
        sent[number] = live.enqueue("__main__.report", "rq", "done", number)

    def find() -> list[int]:
        report("rq", "kept", *(number for number, job in sent.items() if job.get_status()))
        return [job.args[2] for job in stored.jobs]
    produce("rq",
            store=lambda number: stored.enqueue("__main__.report", "rq", "done", number),
            send=send,
            find=find)


def django_client() -> None:
    os.environ["DJANGO_SETTINGS_MODULE"] = "django_settings"
    from django.core.cache import cache
    produce("django-redis",
            store=lambda number: cache.set(f"{WAY}:{number}", number, timeout=None),
            send=lambda number: report("django-redis", "done", cache.get(f"{WAY}:{number}", 0)),
            find=lambda: cache.get_many(cache.keys(f"{WAY}:*")).values())


def redis_client() -> None:
    key = f"{WAY}:redis-py"
    produce("redis-py",
            store=lambda number: connection.rpush(key, number),
            send=lambda _: report("redis-py", "done", connection.lindex(key, -1)),
            find=lambda: connection.lrange(key, 0, -1))


for part in sys.argv[1:]:
    globals()[part]()
