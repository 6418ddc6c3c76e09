"""seed.py - where random tests begin: the same place every time, or where CAIRN_SEED (or its alias SEED) says."""
import os
import random


def seed(default: int) -> int:
    """The test's own number, CAIRN_SEED's, or with CAIRN_SEED=random one that nobody knows."""
    wanted = os.environ.get("CAIRN_SEED") or os.environ.get("SEED") or str(default)
    return random.SystemRandom().randrange(1, 1 << 30) if wanted == "random" else int(wanted)


def seed_of(default: int) -> int:
    """The same, printed, so that a failure can be replayed."""
    chosen = seed(default)
    print(f"      CAIRN_SEED={chosen}")
    return chosen
