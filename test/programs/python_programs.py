"""Uses packages that people run on Redis in Python as their users do.

    python python_programs.py redis://127.0.0.1:6379/0

Prints for each program a line of JSON: its name, and all that it has answered.
"""

import json
import sys

import django
import redis
from celery import Celery, states
from django.conf import settings
from flask import Flask
from flask_caching import Cache

URL = sys.argv[1]


def use_lock():
    client = redis.Redis.from_url(URL)
    first, second = client.lock("lock", timeout=30), client.lock("lock", timeout=30)
    taken = [first.acquire(blocking=False), second.acquire(blocking=False)]
    first.extend(10)
    first.reacquire()
    owned = [first.owned(), second.owned(), first.locked()]
    first.release()
    try:
        first.release()
    except redis.exceptions.LockError as error:
        return [taken, owned, str(error), second.acquire(blocking=False), second.release()]


def use_pipeline():
    client = redis.Redis.from_url(URL)
    pipeline = client.pipeline()
    pipeline.set("piped", 1).incr("piped").get("piped").delete("piped")
    return [str(reply) for reply in pipeline.execute()]


def use_django_cache():
    settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": URL}})
    django.setup()
    from django.core.cache import cache

    cache.set("a", {"nested": [1, "ü"]}, 60)
    cache.set_many({"b": 2, "c": 3})
    added = [cache.add("n", 5), cache.add("n", 6), cache.incr("n"), cache.decr("n", 3)]
    found = [cache.get("a"), cache.get_many(["b", "c", "none"]), cache.get_or_set("d", lambda: 9)]
    expiry = [0 < cache.ttl("a") <= 60, cache.touch("a", 90), cache.ttl("a") > 60, cache.persist("a"), cache.ttl("a")]
    keys = [sorted(cache.keys("*")), sorted(cache.iter_keys("[ab]")), cache.delete_pattern("b*"), cache.has_key("b")]
    with cache.lock("locked", timeout=30):
        pass
    cache.clear()
    return [added, found, expiry, keys, cache.get("a")]


def use_flask_caching():
    app = Flask("programs")
    cache = Cache(app, config={"CACHE_TYPE": "RedisCache", "CACHE_REDIS_URL": URL})
    calls = []

    @cache.memoize(60)
    def double(number):
        calls.append(number)
        return number * 2

    with app.app_context():
        results = [double(2), double(2), double(3)]
        cache.delete_memoized(double, 2)
        results.append(double(2))
        cache.set("a", 1, 60)
        cache.set_many({"b": [2]})
        found = [cache.get_many("a", "b", "none"), cache.cache.has("a"), cache.cache.inc("count", 4), cache.delete("a")]
        cache.clear()
        return [results, calls, found, cache.get("b")]


def store_results():
    app = Celery("programs", broker="memory://", backend=URL)
    backend = app.backend
    backend.store_result("one", {"sum": 5}, states.SUCCESS)
    backend.store_result("two", ValueError("wrong"), states.FAILURE)
    results = [app.AsyncResult("one").get(timeout=10), app.AsyncResult("two").state, app.AsyncResult("none").state]
    backend.forget("one")
    return [results, app.AsyncResult("one").state]


PROGRAMS = {
    "redis-py Lock": use_lock,
    "redis-py pipeline": use_pipeline,
    "django-redis": use_django_cache,
    "Flask-Caching": use_flask_caching,
    "Celery results": store_results,
}

for name, program in PROGRAMS.items():
    try:
        answered = program()
    except Exception as error:  # Any failure of the server shows as one of these.
        answered = f"{type(error).__name__}: {error}"
    print(json.dumps([name, answered]), flush=True)
