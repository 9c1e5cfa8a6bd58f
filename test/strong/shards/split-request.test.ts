import { expect, it } from 'vitest';
import { COPIED_PER_SLICE } from '../../../src/lib/time-slices.ts';
import { hashTagOf } from '../../../src/protocol/redis/slots.ts';
import { splitByKeys, splitBySlots } from '../../../src/strong/keyspace/shards/split-request.ts';
import { internalRequest } from '../../../src/strong/machine/requests/internal-request.ts';
import { commandOf } from '../../../src/strong/machine/shards/shard-commands.ts';
import { FIRST_MAP, runsAfter } from '../../../src/strong/machine/shards/shard-map.ts';

it.for(['keys', 'slots'])('large replies of a request that was split by %s are joined in time slices', kind => {
  const map = { ...FIRST_MAP, runs: runsAfter(FIRST_MAP, { first: 0, last: 0, from: 0, to: 1 }) };
  const values = ['a', 'b'].map(letter => `$${COPIED_PER_SLICE}\r\n${letter.repeat(COPIED_PER_SLICE)}\r\n`);
  const replies: Buffer[] = [];
  const slices: (() => void)[] = [];
  const ports = { later: (slice: () => void) => slices.push(slice), client: undefined };
  const request = internalRequest('read', 0, commandOf('mget', hashTagOf(0), hashTagOf(1)), reply =>
    replies.push(reply),
  );
  const parts = kind === 'keys' ? splitByKeys(map, request, ports, 1) : splitBySlots(map, request, ports);
  for (const [i, part] of parts.entries()) part.request.complete(Buffer.from(`*1\r\n${values[i]}`));
  for (const slice of slices) slice();
  expect(slices.length).toBeGreaterThan(1);
  expect(Buffer.concat(replies).equals(Buffer.from(`*2\r\n${values.join('')}`))).toBe(true);
});
