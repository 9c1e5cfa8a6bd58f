import { expect, it } from 'vitest';
import type { Config } from '../../../src/config/config.ts';
import { warnOfMemoryLimit } from '../../../src/io/startup/memory-warning.ts';

const MIB = 2 ** 20;

it.each([
  [{ maxmemory: 1024 * MIB }, 1024, 'set maxmemory-total to 512mb'],
  [{ 'maxmemory-total': 64 * MIB }, 128, 'this node; raise the limit'],
  [{ 'maxmemory-total': 64 * MIB }, 256, 'set maxmemory-total to 51mb'],
  [{ 'maxmemory-total': 48 * MIB }, 256, undefined],
  [{ maxmemory: 1024 * MIB, 'maxmemory-total': 512 * MIB }, 1024, undefined],
  [{ maxmemory: 1024 * MIB }, 0, undefined],
  [{ maxmemory: 100 * MIB, 'archive-dir': '/archive' }, 512, 'set maxmemory-total to 51mb'],
  [{}, 256, undefined],
])('with %j in a container of %d MiB, the warning ends with: %s', (settings, limitMib, end) => {
  const config = { maxmemory: 0, 'maxmemory-total': 0, keyspaces: [{ maxMemoryBytes: 0 }], ...settings };
  const warnings: string[] = [];
  const log = { info() {}, error() {}, warn: (text: string) => void warnings.push(text) };
  warnOfMemoryLimit(config as unknown as Config, limitMib * MIB, log);
  expect(warnings.map(text => text.slice(-(end?.length ?? 0)))).toEqual(end === undefined ? [] : [end]);
});
