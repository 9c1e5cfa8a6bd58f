import { describe, expect, it } from 'vitest';
import type { KeyspacePolicy } from '../../../src/engine-host/policy.ts';
import { Cluster } from '../../../src/node/cluster/cluster.ts';
import { AccessedKey } from '../../../src/records/transactions/accessed-key.ts';
import { EVENTUAL, MIRROR } from '../../dynamo/test-network.ts';
import { executeAlone } from '../../node/execute-alone.ts';
import { SLOW } from '../../support/long.ts';
import { plant } from '../../support/plant.ts';
import { CrdtNodes, pairs } from './crdt-nodes.ts';

const SELECT_3 = 'needs a strong keyspace, which is linearizable: SELECT 3, or start the nodes with --preset redis';

/** The replies to commands on a hash of 9,999 fields. */
function repliesAtLimit(policy: KeyspacePolicy = EVENTUAL): readonly string[] {
  const client = new CrdtNodes(1, { keyspaces: [policy] }).client('n1', `HSET h ${pairs(9_999)}`);
  return ['HSET h a 1 b 2', 'HLEN h', 'HSET h a 1', 'HSET h a 2', 'HLEN h'].map(line => client.call(line));
}

describe('a keyspace with CRDT collections', () => {
  it.each(['noeviction', 'allkeys-lru'] as const)('accepts more than 10,000 fields under %s', SLOW, evictionPolicy => {
    expect(repliesAtLimit({ ...EVENTUAL, evictionPolicy })).toEqual([':2', ':10001', ':0', ':0', ':10001']);
  });

  it('accepts 10,000 fields, and no more, while a member runs 0.8.0', () => {
    plant(Cluster.prototype, 'version', { get: () => 7 });
    const refusal = `-ERR a collection of more than 10000 elements ${SELECT_3}`;
    expect(repliesAtLimit()).toEqual([refusal, ':9999', ':1', ':0', ':10000']);
  });

  it('accepts one more with a planted bug that counts one field too few', SLOW, () => {
    plant(Cluster.prototype, 'version', { get: () => 7 });
    const size = Object.getOwnPropertyDescriptor(AccessedKey.prototype, 'size')!.get!;
    plant(AccessedKey.prototype, 'size', {
      get(this: AccessedKey) {
        return size.call(this) - (this.mayHaveChanged ? 1 : 0);
      },
    });
    expect(repliesAtLimit()).toEqual([':2', ':10001', ':0', ':0', ':10001']);
  });

  it.each([
    [`HSET h ${pairs(30_002)}`, 'a command or transaction that changes more than 30000 elements'],
    [`SADD ${'k'.repeat(1025)} x`, 'a collection with a key of more than 1024 bytes'],
    [`SADD s ${'x'.repeat(16_385)}`, 'a field or member of more than 16384 bytes'],
    ['SRANDMEMBER s -10000000', 'a command on more than 100000 elements'],
    [`SUNION ${pairs(501)}`, 'a command or transaction on more than 1000 keys'],
    ['RENAME text other', 'RENAME of a string'],
    ['RPUSH l x', 'RPUSH'],
    ['XADD x * f v', 'XADD'],
    ['BZPOPMIN z 1', 'BZPOPMIN'],
  ])('refuses case %# and names the database that supports it', (line, what) => {
    const client = new CrdtNodes(1).client('n1', 'SADD s x', 'SET text v');
    expect(client.call(line)).toBe(`-ERR ${what} ${SELECT_3}`);
    expect([client.call('DBSIZE'), client.call('SCARD s')]).toEqual([':2', ':1']);
  });

  it('does not keep copies of all collections while they grow', () => {
    const nodes = new CrdtNodes(1);
    const client = nodes.at('n1', 0);
    const keys = Array.from({ length: 16 }, (_, i) => `h${i}`);
    for (const key of keys) client.call(`HSET ${key} f small`);
    const value = Buffer.alloc(4 << 20);
    for (const key of keys)
      executeAlone(client.session, [Buffer.from('HSET'), Buffer.from(key), Buffer.from('f'), value]);
    const { usedBytes, reservedBytes } = nodes.nodes.get('n1')!.server.keyspaces()[0]!;
    expect(usedBytes).toBeGreaterThan(64 << 20);
    expect(reservedBytes - usedBytes).toBeLessThan(48 << 20);
  });

  it('refuses keys that look like those of fields', () => {
    const client = new CrdtNodes(1).client('n1');
    expect(client.call('SET "\\x00coterie\\x00\\x01kf" v')).toBe(
      '-ERR keys that begin with "\\x00coterie" are reserved',
    );
    expect(client.call('SET "\\x00coterix\\x00\\x01kf" v')).toBe('+OK');
  });

  it.each([EVENTUAL, MIRROR])('writes no field of a command above maxmemory, but deletes ($name)', policy => {
    const nodes = new CrdtNodes(1, { keyspaces: [{ ...policy, db: 0, maxMemoryBytes: 20_000 }] });
    const client = nodes.client('n1', 'HSET h a 1');
    expect(client.call(`HSET h ${pairs(1_000)}`)).toMatch(/^-OOM /);
    expect([client.call('HLEN h'), client.call('HDEL h a')]).toEqual([':1', ':1']);
  });
});
