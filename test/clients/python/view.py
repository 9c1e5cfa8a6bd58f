"""A program for cluster-view.test.ts, with valkey-glide."""

import asyncio
import os
import sys

import glide


async def main() -> None:
    glide.Logger.set_logger_config(glide.LogLevel.OFF)
    seed = glide.NodeAddress("127.0.0.1", int(os.environ["PORT"]))
    patient = glide.AdvancedGlideClusterClientConfiguration(connection_timeout=10_000)
    config = glide.GlideClusterClientConfiguration([seed], request_timeout=10_000, advanced_config=patient)
    client = await glide.GlideClusterClient.create(config)
    for prefix in map(str.strip, sys.stdin):
        try:
            for i in range(int(os.environ["KEYS"])):
                await client.set(f"{prefix}{i}", "v")
            cursor, found = glide.ClusterScanCursor(), []
            while not cursor.is_finished():
                cursor, keys = await client.scan(cursor, match=f"{prefix}*", count=1000)
                found += keys
            print(b" ".join(found).decode(), flush=True)
        except glide.GlideError as error:
            print("error", repr(error), flush=True)


asyncio.run(main())
