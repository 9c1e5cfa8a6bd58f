import { expect, it } from 'vitest';
import type { DumpFiles } from '../../src/lib/ports/dump-files.ts';
import { DumpStatus, versionOf } from '../../src/node/export/dump-status.ts';
import { Saves } from '../../src/node/export/saves.ts';
import type { NodeOptions, NodePorts } from '../../src/node/options/node-options.ts';
import { ShardedNodes } from '../strong/shards/sharded-nodes.ts';

it('the save rules pause for nine times the duration of a save, unless the file is the only copy', () => {
  const status = new DumpStatus(undefined, 0);
  status.attempted(versionOf([]), 100_000, 0, false);
  const isDue = (ms: number, isOnlyCopy: boolean) => status.isDue([{ seconds: 60, changes: 1 }], 1, ms, isOnlyCopy);
  expect([isDue(899_000, false), isDue(900_000, false), isDue(60_000, true)]).toEqual([false, true, true]);
});

it.each([
  ['default', true, true],
  ['save force', true, false],
  ['force', false, false],
])('with shutdown-on-sigterm %s and a data directory (%s), a slow last save is given up: %s', (how, hasDisk, ends) => {
  const nodes = new ShardedNodes({ shards: 1, replicas: 3 }, 3);
  const stalled: DumpFiles = {
    found: { rdb: undefined, aof: undefined },
    create: (_names, _kinds, _mark, { closed }) => ({ isFull: true, write() {}, commit() {}, abort: () => closed('') }),
  };
  const settings = new Map(Object.entries({ save: '60 1', 'shutdown-on-sigterm': how }));
  const options = { name: 'n1', settings, keyspaces: [nodes.keyspaceOf('n1').policy] };
  const clock = { monotonicMs: () => nodes.nowMs, wallMs: () => nodes.nowMs };
  const ports = { clock, log: { error() {} }, later() {}, disk: hasDisk ? {} : undefined };
  const saves = new Saves(nodes.node('n1'), options as unknown as NodeOptions, stalled, ports as unknown as NodePorts);
  let isClosed = false;
  saves.prepareSignal('sigterm', () => saves.close(500, () => (isClosed = true)));
  const isClosedAfter = (ms: number): boolean => {
    nodes.advance(ms);
    saves.tick(nodes.nowMs);
    return isClosed;
  };
  expect([isClosedAfter(400), isClosedAfter(200)]).toEqual([false, ends]);
});
