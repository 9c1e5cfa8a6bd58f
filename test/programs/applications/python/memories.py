"""LangGraph's checkpointer and store, and RedisVL's semantic cache. Reports what searches find on each other node."""

import asyncio
import json
import os
import random
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier, Event

from langgraph.checkpoint.base import empty_checkpoint
from langgraph.checkpoint.conformance import checkpointer_test, validate
from langgraph.checkpoint.redis import AsyncRedisSaver, RedisSaver
from langgraph.store.redis import RedisStore
from redis import Redis
from redisvl.extensions.cache.llm import SemanticCache
from redisvl.utils.vectorize import CustomVectorizer

from nodes import client

DIMS = 32
WRITES_PER_HALF = 20
OTHER_URLS = [f"redis://{node}" for node in os.environ["OTHER_NODES"].split(",")]


def embed(text):
    generator = random.Random(text)
    return [generator.gauss(0, 1) for _ in range(DIMS)]


def checkpointer(redis):
    saver = RedisSaver(redis_client=redis)
    saver.setup()

    def config(text):
        return {"configurable": {"thread_id": text, "checkpoint_ns": ""}}

    return (
        lambda text: saver.put(config(text), empty_checkpoint(), {"source": "input", "step": 0}, {}),
        lambda text: any(saver.list(config(text))),
    )


def store(redis):
    memories = RedisStore(redis, index={"dims": DIMS, "embed": lambda all: list(map(embed, all)), "fields": ["text"]})
    memories.setup()
    return (
        lambda text: memories.put(("users", "ada"), text, {"text": text}),
        lambda text: [item.key for item in memories.search(("users", "ada"), query=text, limit=1)] == [text],
    )


def semantic_cache(redis):
    cache = SemanticCache(redis_client=redis, vectorizer=CustomVectorizer(embed), ttl=3600)
    return (
        lambda text: cache.store(text, text.upper()),
        lambda text: [hit["response"] for hit in cache.check(text)] == [text.upper()],
    )


LIBRARIES = [checkpointer, store, semantic_cache]
half_done = Barrier(len(LIBRARIES) + 1)
leader_died = Event()


def write_through_failover(write):
    """Returns the texts that were acknowledged. A failed write is not repeated, so no retry can hide a loss."""
    acknowledged, failures, left = [], 0, WRITES_PER_HALF
    while left > 0:
        text = f"note-{len(acknowledged) + failures}"
        try:
            write(text)
            acknowledged.append(text)
            left -= leader_died.is_set()
            if len(acknowledged) == WRITES_PER_HALF:
                half_done.wait()
        except Exception:  # Each library wraps the errors of redis-py in its own.
            failures += 1
            if failures == 300:
                half_done.abort()
                raise
            time.sleep(0.1)
    return acknowledged


def missing(library, texts):
    """Those of the texts that a search lacks, on each of the other nodes."""
    finders = [library(Redis.from_url(url))[1] for url in OTHER_URLS]
    return [[text for text in [*texts, "unwritten"] if not finds(text)] for finds in finders]


@checkpointer_test(name="AsyncRedisSaver")
async def fresh_saver():
    name = uuid.uuid4().hex
    async with AsyncRedisSaver(OTHER_URLS[0], checkpoint_prefix=f"c{name}", checkpoint_write_prefix=f"w{name}") as saver:
        yield saver


def conformance():
    results = asyncio.run(validate(fresh_saver)).results.values()
    return {
        "passed": sum(each.tests_passed for each in results),
        "failures": sorted(failure.split(":")[0] for each in results for failure in each.failures),
    }


writers = [library(client)[0] for library in LIBRARIES]
input("ready\n")
with ThreadPoolExecutor() as pool:
    written = pool.map(write_through_failover, writers)
    try:
        half_done.wait()
        input("half\n")
    finally:
        leader_died.set()
report = {library.__name__: missing(library, texts) for library, texts in zip(LIBRARIES, written)}
print(json.dumps({**report, "conformance": conformance()}))
