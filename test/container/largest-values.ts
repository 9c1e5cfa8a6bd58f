import { randomBytes } from 'node:crypto';
import { setTimeout as wait } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { LEADERLESS_BYTE_COPIES, REPLICATED_BYTE_COPIES } from '../../src/lib/copy-factors.ts';
import { Container } from './container.ts';

const MIB = 1 << 20;
/** Of a container with 100 MiB for data. */
const WORKING_MIB = 137;
const DATA_MIB = 80;
const CLIENTS_PER_NODE = 4;
const WRITTEN_MIB_PER_CLIENT = 15;
const [RETRY_MS, MAX_TRIES] = [250, 480];

/** Overwrites the keys of each database through all nodes at once. @returns the failures. */
export async function writeLargestValues(folder: string, firstPort: number): Promise<readonly string[]> {
  const flags = [
    ...'--bind 127.0.0.1 --data-dir /data/node --maxmemory-total 100mb --request-timeout 60s'.split(' '),
    ...['--expect-nodes', '3', '--join', `127.0.0.1:${firstPort + 10_000}`],
  ];
  const nodes = [0, 1, 2].map(i => new Container(folder, firstPort + i, ['start', '--name', `n${i}`, ...flags]));
  console.log('cluster');
  try {
    await Promise.all(nodes.map(node => node.start(/listening/)));
    for (const db of [3, 2, 1, 0]) {
      const mib = (WORKING_MIB - 1) / (db === 3 ? REPLICATED_BYTE_COPIES : LEADERLESS_BYTE_COPIES);
      await overwrite(nodes, db, mib);
      console.log(`  ${nodes.map(node => node.takePeakMib()).join(', ')} MiB  ${mib.toFixed(1)} MiB in database ${db}`);
    }
    return [];
  } catch (error) {
    return [`cluster: ${(error as Error).message}`];
  } finally {
    for (const node of nodes) node.remove();
  }
}

async function overwrite(nodes: readonly Container[], db: number, mib: number): Promise<void> {
  const value = randomBytes(Math.floor(mib * MIB));
  const clients = nodes.flatMap(({ port }) =>
    Array.from({ length: CLIENTS_PER_NODE }, () => new Redis({ host: '127.0.0.1', port, db, retryStrategy: null })),
  );
  let writes = 0;
  await Promise.all(
    clients.map(async client => {
      for (let writtenMib = 0; writtenMib < WRITTEN_MIB_PER_CLIENT; writtenMib += mib)
        await untilAccepted(() => client.set(`key:${writes++ % Math.floor(DATA_MIB / mib)}`, value));
    }),
  );
  await untilAccepted(() => clients[0]!.flushdb());
  for (const client of clients) client.disconnect();
}

/** Retries while the cluster starts, a disk is behind, or a flush has yet to free its memory. */
async function untilAccepted(send: () => Promise<unknown>): Promise<unknown> {
  for (let tries = 1; ; tries++) {
    try {
      return await send();
    } catch (error) {
      const isTransient = /^(CLUSTERDOWN|LOADING|UNAVAILABLE|OOM command)/.test((error as Error).message);
      if (!isTransient || tries === MAX_TRIES) throw error;
      await wait(RETRY_MS);
    }
  }
}
