"""jobs.py - what the workers of Celery and rq do in test_applications.py.

PLACE is where the server is: a port, Sentinel's with "s" before it, or with "c" that of the cluster's node that serves the tag {app}.
"""
import os
import time

import celery
import one_slot
import rq
from redis import ConnectionError, Redis
from redis.sentinel import Sentinel

PLACE = os.environ["PLACE"]
BY_SENTINEL = PLACE.startswith("s")
TAG = "{app}" if PLACE.startswith("c") else ""
PORT = int(PLACE.lstrip("sc"))


def connect(**options):
    """A redis-py client for the master."""
    if BY_SENTINEL:
        return Sentinel([("127.0.0.1", PORT)]).master_for("shop", **options)
    return Redis(port=PORT, **options)


url = f"{'sentinel' if BY_SENTINEL else 'redis'}://127.0.0.1:{PORT}/0"
app = celery.Celery("jobs", broker=url, backend=url)
app.conf.update(broker_transport_options={"master_name": "shop"}, result_backend_transport_options={"master_name": "shop"},
                task_acks_late=True, broker_pool_limit=None, redis_socket_connect_timeout=2)
if TAG:
    one_slot.tag_celery(app, TAG)
    one_slot.tag_rq(TAG)


@app.task(bind=True, max_retries=3)
def add(self, x, y):
    if x == 3 and self.request.retries == 0:
        raise self.retry(countdown=0)
    return x + y


@app.task
def total(numbers):
    return sum(numbers)


def double(x):
    return 2 * x


def work():
    """A worker of rq. One that is suspended ends when it loses the server: another takes its place, as a supervisor has it."""
    while True:
        try:
            rq.Worker(["mail"], connection=connect()).work(logging_level="CRITICAL")
        except ConnectionError:
            time.sleep(0.1)
