"""redis-py's RedisCluster in two rounds, like applications.py. Takes the ports of the nodes."""
import sys
import time

from redis.backoff import ConstantBackoff
from redis.cluster import ClusterNode, RedisCluster
from redis.retry import Retry

client = RedisCluster(startup_nodes=[ClusterNode("127.0.0.1", int(port)) for port in sys.argv[1:]], decode_responses=True,
                      retry=Retry(ConstantBackoff(0.1), 50))
PAGES = [f"page:{i}" for i in range(200)]


def store(number: int) -> None:
    """A lock, a transaction, and a pipeline and a scan over all shards."""
    with client.lock("{app}lock", timeout=30):
        assert client.pipeline(transaction=True).incr("{app}rounds").rpush("{app}log", number).execute() == [number, number]
    pipeline = client.pipeline()
    for page in PAGES:
        pipeline.incr(page)
    assert pipeline.execute() == [number] * len(PAGES)
    assert set(client.scan_iter("page:*")) == set(PAGES)


def publish(number: int) -> None:
    listener = client.pubsub()
    listener.ssubscribe("{app}news")
    node = client.get_node_from_key("{app}news")                 # without a node get_sharded_message ignores its timeout
    assert listener.get_sharded_message(timeout=30, target_node=node)["type"] == "ssubscribe"
    assert client.spublish("{app}news", number) == 1
    assert listener.get_sharded_message(timeout=30, target_node=node)["data"] == str(number)
    listener.disconnect()


def work(number: int) -> None:
    began = time.monotonic()
    store(number)
    publish(number)
    print(f"round {number} {1000 * (time.monotonic() - began):.0f} ms")


work(1)
print("ready", flush=True)
sys.stdin.readline()
work(2)
print("done", flush=True)
