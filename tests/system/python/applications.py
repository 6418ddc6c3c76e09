"""applications.py - Celery, rq, django-redis and redis-py at their jobs, as ../node/applications.js has it for Node.js.

Takes the place of the server (see jobs.py) and the applications' names. Says "ready" after the first round; a
line on its input begins the second, and it ends with "done". Each function is an application: it does its work, yields, and does it
again with what it left.
"""
import os
import subprocess
import sys
import threading
import time

os.environ["PLACE"] = sys.argv[1]
import celery                                          # noqa: E402
import django.conf                                     # noqa: E402
import redis                                           # noqa: E402
import rq                                              # noqa: E402
import rq.suspension                                   # noqa: E402

import jobs                                            # noqa: E402


def until(condition, what, seconds=60):
    end = time.monotonic() + seconds
    while True:
        try:
            if condition():
                return
        except (redis.ConnectionError, redis.TimeoutError, redis.ReadOnlyError):
            if time.monotonic() > end:
                raise
        if time.monotonic() > end:
            raise AssertionError(f"{what} did not come true")
        time.sleep(0.02)


def with_celery():
    """A group of tasks, one of which is tried again, and a sum over them; a task that waits for its worker meanwhile."""
    for number in (1, 2):
        tasks = celery.chord([jobs.add.s(i, number) for i in range(20)])
        assert tasks(jobs.total.s()).get(timeout=90) == sum(range(20)) + 20 * number
        if number == 1:
            left = jobs.add.apply_async((40, 2), queue=jobs.TAG + "later")
            yield
            until(lambda: jobs.app.control.add_consumer(jobs.TAG + "later", reply=True, timeout=2), "the worker takes another queue")
            assert left.get(timeout=90) == 42


def with_rq():
    """Jobs and their results; some are put into the queue while the workers are suspended."""
    queue = rq.Queue("mail", connection=jobs.connect())
    waiting = []
    for number in (1, 2):
        sent = waiting + [queue.enqueue(jobs.double, number * 100 + i, retry=rq.Retry(max=3)) for i in range(5)]
        until(lambda: all(job.get_status() == "finished" for job in sent), "all jobs are done")
        assert [job.result for job in sent] == [2 * job.args[0] for job in sent]
        if number == 1:
            rq.suspension.suspend(queue.connection)
            waiting = [queue.enqueue(jobs.double, i) for i in range(5)]
            # A worker that waited for a job when it was suspended still does that one.
            until(lambda: all(w.get_state() == "suspended" for w in rq.Worker.all(queue.connection)), "the worker is suspended")
            yield
            until(lambda: rq.suspension.resume(queue.connection) is not None, "the workers go on")


def with_django():
    """A cache and the sessions in it."""
    if jobs.BY_SENTINEL:
        place = {"LOCATION": "redis://shop/0", "OPTIONS": {"CLIENT_CLASS": "django_redis.client.DefaultClient",  # the other reads replicas
                                                           "SENTINELS": [("127.0.0.1", jobs.PORT)]}}
    else:
        place = {"LOCATION": f"redis://127.0.0.1:{jobs.PORT}/0"}
    django.conf.settings.configure(
        CACHES={"default": dict(place, BACKEND="django_redis.cache.RedisCache", KEY_PREFIX=jobs.TAG)}, SECRET_KEY="x",
        SESSION_ENGINE="django.contrib.sessions.backends.cache",
        DJANGO_REDIS_CONNECTION_FACTORY="django_redis.pool." + ("SentinelConnectionFactory" if jobs.BY_SENTINEL else "ConnectionFactory"))
    from django.core.cache import cache
    from django.contrib.sessions.backends.cache import SessionStore

    session = SessionStore()
    session["name"] = "Ada"
    session.save()
    for number in (1, 2):
        cache.set_many({f"page:{number}:{i}": {"text": i} for i in range(50)}, timeout=1000)
        assert cache.get_many([f"page:{number}:{i}" for i in range(50)])[f"page:{number}:7"] == {"text": 7}
        assert 900 < cache.ttl(f"page:{number}:7") <= 1000 and cache.add(f"page:{number}:7", 1) is False
        cache.set("hits", 0, nx=True)
        assert cache.incr("hits", 5) == 5 * number
        with cache.lock(f"one at a time {number}", timeout=30):
            assert len(list(cache.iter_keys("page:*"))) == 50
        assert cache.delete_pattern("page:*") == 50
        if number == 1:
            yield
            until(lambda: SessionStore(session.session_key).get("name") == "Ada", "the session is known")


def with_redis_py():
    """Transactions of several threads that watch a key, and messages to a listener that finds the server again."""
    client, heard, key = jobs.connect(decode_responses=True), [], jobs.TAG + "sum"
    listener = client.pubsub()
    listener.subscribe(news=lambda message: heard.append(message["data"]))
    thread = listener.run_in_thread(sleep_time=0.05, daemon=True, exception_handler=lambda *_: time.sleep(0.1))

    def add():
        for _ in range(10):
            client.transaction(lambda pipe: (value := int(pipe.get(key) or 0), pipe.multi(), pipe.set(key, value + 1)), key)
    for number in (1, 2):
        threads = [threading.Thread(target=add) for _ in range(4)]
        for each in threads:
            each.start()
        for each in threads:
            each.join()
        assert client.get(key) == str(40 * number), client.get(key)
        until(lambda: client.publish("news", f"edition {number}") and f"edition {number}" in heard, "the news are heard")
        if number == 1:
            yield
            until(client.ping, "the server answers")
    thread.stop()


def main(names):
    celery_options = "worker -P threads -c 2 -l error --without-gossip --without-mingle".split()
    workers = [subprocess.Popen([sys.executable, *words], cwd=os.path.dirname(os.path.abspath(__file__))) for words in (
        ["-m", "celery", "-A", "jobs", *celery_options],
        ["-c", "import jobs; jobs.work()"])]
    try:
        applications = [globals()["with_" + name]() for name in names]
        for last in ("ready", "done"):
            for application in applications:
                began = time.monotonic()
                next(application, None)
                print(f"{application.__name__} {1000 * (time.monotonic() - began):.0f} ms", flush=True)
            print(last, flush=True)
            if last == "ready":
                sys.stdin.readline()
    finally:
        for worker in workers:
            worker.kill()
            worker.wait()


main(sys.argv[2:])
