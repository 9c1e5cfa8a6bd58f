"""A writer for resharding.test.ts, with redis-py."""

import itertools
import os
import sys
import time

from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException, RedisError

nodes = [ClusterNode(*node.split(":")) for node in os.environ["NODES"].split(",")]
client = RedisCluster(startup_nodes=nodes)

for n in itertools.count():
    try:
        client.set(f"{os.environ['PREFIX']}{n}", n)
        print(n, flush=True)
    except (RedisError, RedisClusterException) as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.02)
