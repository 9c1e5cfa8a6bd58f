import { describe, expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { decodeToken, encodeToken } from '../../../src/dynamo/wire/former-sessions.ts';
import { RecordCodec } from '../../../src/engine-host/wire/record-codec.ts';
import { MalformedMessageError, readerOf } from '../../../src/lib/byte-reader.ts';
import { EVERY_SLOT } from '../../../src/storage/records/slot-vector.ts';

const actors = new Actors();
const [n1, n2] = [actors.intern('n1.01'), actors.intern('n2.02')];
const records = new RecordCodec(actors);

/**
 * Written by release 0.8.0: a holder, a value, a tombstone, an expiring value, and collections with and without a
 * digest.
 */
const TOKEN = Buffer.from(
  '010002056e312e3031056e322e3032000100000007000140b0000000000000400200000007000140b0010000000000800300000007000040b002000000000040b3880000000000426d1a94a2000000c00400000007000140b003000000000001010000000100000002c00000000007000140b0040000000000000040c1940000000000',
  'hex',
);

const holdings = (actor: number, stamp: number) => [{ kind: 'holdings', actor, stamp }] as const;

describe('a token of release 0.8.0', () => {
  it('becomes the holdings of the processes that it names', () => {
    expect(decodeToken(readerOf(TOKEN), records, 1)).toEqual([
      { slot: 1, vector: holdings(n2, 4096) },
      { slot: 2, vector: holdings(n2, 4097) },
      { slot: 3, vector: holdings(n1, 5000) },
      { slot: 4, vector: holdings(n2, 4099) },
      { slot: 0, vector: holdings(n2, 4100) },
      { slot: EVERY_SLOT, vector: holdings(n1, 9000) },
    ]);
  });

  it('is malformed if a version names no actor', () => {
    const forged = Buffer.from('0000000001000000070000400000000000000000', 'hex');
    expect(() => decodeToken(readerOf(forged), records, 1)).toThrow(MalformedMessageError);
  });

  it('is issued with each process of a vector as a holder', () => {
    const vector = [...holdings(n1, 1), { kind: 'writes', actor: n1, stamp: 2 }, ...holdings(n2, 3)] as const;
    const token = Buffer.from(encodeToken(records, 9, vector));
    expect(decodeToken(readerOf(token), records, 1)).toEqual([
      { slot: EVERY_SLOT, vector: [...holdings(n1, 9), ...holdings(n2, 9)] },
    ]);
  });
});
