"""one_slot.py - puts all keys of Celery and rq into one slot.

Both send transactions over several keys and follow no redirection. On any Redis Cluster they need a hash tag in every name, and an
address that leads to the master of its slot.
"""
import celery
import rq.registry
import rq.results
import rq.suspension
import rq.worker_registration
from celery.backends.redis import RedisBackend


def tag_celery(app: celery.Celery, tag: str) -> None:
    app.conf.update(task_default_queue=tag + "celery", control_exchange=tag + "celery")
    app.conf.broker_transport_options.update({name: tag + name for name in ("unacked_key", "unacked_index_key", "unacked_mutex_key")})
    for name in ("task_keyprefix", "group_keyprefix", "chord_keyprefix"):
        setattr(RedisBackend, name, tag + getattr(RedisBackend, name))


def tag_rq(tag: str) -> None:
    """rq has no setting for it: its names are constants of classes and modules, but for two."""
    for owner in (rq.job.Job, rq.Queue, rq.Worker, rq.suspension, rq.worker_registration, *rq.registry.BaseRegistry.__subclasses__()):
        for name, value in list(vars(owner).items()):
            if isinstance(value, str) and value.startswith("rq:"):
                setattr(owner, name, ("{" + tag + "}" if "{0}" in value else tag) + value)
    rq.results.Result.get_key = staticmethod(lambda job_id: f"{tag}rq:results:{job_id}")
    rq.Queue.registry_cleaning_key = property(lambda queue: f"{tag}rq:clean_registries:{queue.name}")
