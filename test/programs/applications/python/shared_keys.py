"""Uses django-redis and redis-py's Lock on the same keys through three nodes, and prints the results as JSON.

    python shared_keys.py PROGRAM,... URL URL URL [--converge]

With --converge, the replicas are equal before the program moves to another node: reads at R = 1 may be stale.
"""

import itertools
import json
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import django
import redis
from django.conf import settings
from django.core.cache import caches

NAMES, URLS = sys.argv[1].split(","), sys.argv[2:5]
CLIENTS = [redis.Redis.from_url(url) for url in URLS]
THREADS = 6
ROUNDS = 20

settings.configure(CACHES={str(i): {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url} for i, url in enumerate(URLS)})
django.setup()
turns = itertools.cycle(range(3))


def next_node():
    while "--converge" in sys.argv and CLIENTS[0].execute_command("COTERIE", "CONVERGED") != 0:
        time.sleep(0.01)
    return next(turns)


def cache():
    return caches[str(next_node())]


def simultaneously(work):
    """Calls work(node) in two threads per node, and joins the lists that it returns."""
    with ThreadPoolExecutor(THREADS) as pool:
        return [each for results in pool.map(work, [i % 3 for i in range(THREADS)]) for each in results]


def cache_api():
    """Each call goes to the next node."""
    cache().set("a", {"nested": [1, "ü"]}, 600)
    cache().set_many({"b1": 2, "b2": "two", "c": 3})
    added = [cache().add("n", 5), cache().add("n", 6), cache().incr("n"), cache().decr("n", 3), cache().get("n")]
    found = [cache().get("a"), cache().get_many(["b1", "b2", "c", "none"]), cache().get_or_set("d", lambda: 9)]
    expiry = [0 < cache().ttl("a") <= 600, cache().touch("a", 9000), cache().ttl("a") > 600, cache().ttl("n") > 0]
    persisted = [cache().persist("a"), cache().ttl("a"), cache().touch("none")]
    deleted = [cache().delete_pattern("b*"), cache().delete_many(["c", "d"]), sorted(cache().keys("[a-dn]*"))]
    with cache().lock("locked", timeout=600):
        locked = [cache().lock("locked").acquire(blocking=False), cache().lock("locked").locked()]
    return [added, found, expiry, persisted, deleted, locked, cache().lock("locked").locked()]


def cache_incr():
    """Whether simultaneous increments return 1, 2, 3 and so on, and the final value."""
    cache().set("views", 0, 600)
    next_node()
    sums = simultaneously(lambda node: [caches[str(node)].incr("views") for _ in range(ROUNDS)])
    return [sorted(sums) == list(range(1, THREADS * ROUNDS + 1)), cache().get("views")]


def cache_add():
    """How many threads have added each key."""
    barrier = threading.Barrier(THREADS, timeout=60)

    def add(node, key):
        barrier.wait()
        return caches[str(node)].add(f"once:{key}", node)

    added = simultaneously(lambda node: [key for key in range(ROUNDS) if add(node, key)])
    return sorted({added.count(key) for key in range(ROUNDS)})


def lock_handover():
    """Each node in turn holds the lock, while a client of the next one blocks on it."""
    locks = [client.lock("report", timeout=600, sleep=0.01, thread_local=False) for client in CLIENTS]
    results = [locks[0].acquire(blocking=False)]
    with ThreadPoolExecutor(1) as pool:
        for node in range(3):
            holder, waiter = locks[node], locks[(node + 1) % 3]
            results.append(holder.extend(600))
            next_node()
            results += [CLIENTS[node - 1].ttl("report") > 600, waiter.acquire(blocking_timeout=0.05), holder.owned()]
            acquired = pool.submit(waiter.acquire)
            results += [holder.reacquire(), acquired.done(), holder.release(), acquired.result()]
    locks[0].release()
    return [results, CLIENTS[next_node()].exists("report")]


def lock_contention():
    """How often the lock was acquired, how often while another thread held it, and how many releases failed."""
    holders = set()

    def hold(node):
        lock = CLIENTS[node].lock("contended", timeout=5 * 60, sleep=0.002)
        lock.acquire()
        holders.add(lock)
        CLIENTS[node].ping()
        overlaps = len(holders) > 1
        holders.remove(lock)
        try:
            lock.release()
        except redis.exceptions.LockNotOwnedError:
            return overlaps, True
        return overlaps, False

    overlaps, lost = zip(*simultaneously(lambda node: [hold(node) for _ in range(ROUNDS)]))
    return {"acquired": len(overlaps), "overlaps": sum(overlaps), "lost": sum(lost)}


PROGRAMS = [cache_api, cache_incr, cache_add, lock_handover, lock_contention]
print(json.dumps({each.__name__: each() for each in PROGRAMS if each.__name__ in NAMES}))
