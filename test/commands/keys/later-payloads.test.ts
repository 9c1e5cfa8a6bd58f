import { expect, it } from 'vitest';
import { compress } from '../../../src/protocol/rdb/lzf.ts';
import { Payload } from '../../../src/protocol/rdb/payload.ts';
import { LZF } from '../../../src/protocol/rdb/rdb-input.ts';
import { RdbOutput } from '../../../src/protocol/rdb/rdb-output.ts';
import { SLOW } from '../../support/long.ts';
import { ModuleReplica, payloadOf, sealed } from '../modules/module-replica.ts';

function ofVersion15(latin1: string): Buffer {
  const payload = Payload.containing([Buffer.from(latin1, 'latin1')], 15);
  payload.addBlocks(0, payload.blocks);
  return payload.seal();
}

const PACKED_NAMES = '\0\x0d\x0d\0\0\0\x02\0\x81a\x02\x81b\x02\xff';
const PLAIN_NAMES = '\x01\x02\x01a\x01b';
const PACKED_VALUES = '\x0e\x0e\0\0\0\x03\0\x09\x01\x81x\x02\x07\x01\xff';

it('RESTORE reads a hash with its template, from log version 6 on', () => {
  const replica = new ModuleReplica();
  const restore = (value: string): string => replica.call('RESTORE k 0', ofVersion15(value), 'REPLACE');
  for (const names of [PACKED_NAMES, PLAIN_NAMES])
    for (const value of [`\x1d${names}${PACKED_VALUES}`, `\x1f${names}\x01x\xc0\x07`])
      expect([restore(value), replica.call('HGETALL k')]).toEqual(['+OK', '*4 a x b 7']);
  for (const start of ['\x1e', '\x1d\x01\x01\x01a', '\x1d\x01\x03\x01a\x01b\x01c'])
    expect(restore(start + PACKED_VALUES)).toBe('-ERR Bad data format');
  const unsealed = Payload.containing([Buffer.from('\0\x01x')], 15).bytes;
  expect(replica.call('RESTORE s 0', unsealed)).toBe('+OK');
  const former = new ModuleReplica();
  former.version = 5;
  expect(former.call('RESTORE s 0', unsealed)).toBe('-ERR DUMP payload version or checksum are wrong');
  expect(former.call('RESTORE s 0', ofVersion15('\0\x01x'))).toBe(
    '-ERR DUMP payload version or checksum are wrong: RDB version 15 is unknown; this release reads Redis up to 8.8 (version 14) and Valkey 9 (80)',
  );
});

function compressedDocument(text: string): Buffer {
  const compressed = compress(Buffer.from(text))!;
  const out = new RdbOutput();
  out.raw(payloadOf('ReJSON-RL', 3, { stringBytes: 0 }).subarray(1, 11));
  out.u8(LZF);
  out.count(compressed.length);
  out.count(text.length);
  return sealed(out.view(), compressed, Buffer.of(0));
}

it('RESTORE decompresses a document above 16 MiB in time slices, from log version 6 on', SLOW, () => {
  const replica = new ModuleReplica();
  const text = 'x'.repeat(17 << 20);
  const payload = compressedDocument(`"${text}"`);
  replica.version = 5;
  expect(replica.call('RESTORE k 0', payload)).toMatch(/^-ERR a string has at most 16 MiB/);
  replica.version = 6;
  expect([replica.call('RESTORE k 0', payload), replica.call('JSON.STRLEN k')]).toEqual(['+OK', `:${text.length}`]);
  // The parser stops at the first byte, so these slices are those of the decompression.
  expect(replica.call('RESTORE other 0', compressedDocument(text))).toMatch(/^-/);
  expect(replica.slices).toBeGreaterThan(10);
});
