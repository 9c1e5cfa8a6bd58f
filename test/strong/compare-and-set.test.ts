import { describe, expect, it } from 'vitest';
import { Nodes } from '../node/test-nodes.ts';
import { STRONG, StrongClient } from './strong-nodes.ts';

function strongClient(): (command: string) => string {
  const nodes = new Nodes({ keyspaces: [STRONG], defaultKeyspace: 3 }).bootstrap(1, 100);
  const only = new StrongClient(nodes, 'n1');
  return command => only.call(command).replaceAll('\r\n', ' ').trim();
}

/** The replies are those that Valkey's documentation gives. */
describe('Valkey’s compare-and-set', () => {
  it('SET with IFEQ changes a key only if it has the given value', () => {
    const call = strongClient();
    expect(call('SET k new IFEQ old')).toBe('$-1');
    expect(call('EXISTS k')).toBe(':0');
    call('SET k old');
    expect(call('SET k new ifeq olD')).toBe('$-1');
    expect(call('SET k new IFEQ old EXAT 33177117420')).toBe('+OK');
    expect([call('GET k'), call('EXPIRETIME k')]).toEqual(['$3 new', ':33177117420']);
    expect(call('SET k newer IFEQ old GET')).toBe('$3 new');
    expect(call('SET k newer KEEPTTL GET IFEQ new')).toBe('$3 new');
    expect([call('GET k'), call('EXPIRETIME k')]).toEqual(['$5 newer', ':33177117420']);
    for (const options of ['IFEQ', 'IFEQ a NX', 'XX IFEQ a', 'IFEQ a IFNE a'])
      expect(call(`SET k v ${options}`)).toBe('-ERR syntax error');
  });

  it('DELIFEQ deletes a key only if it has the given value', () => {
    const call = strongClient();
    call('SET lock mine');
    expect([call('DELIFEQ lock yours'), call('DELIFEQ none mine')]).toEqual([':0', ':0']);
    expect([call('DELIFEQ lock mine'), call('DELIFEQ lock mine'), call('EXISTS lock')]).toEqual([':1', ':0', ':0']);
  });
});
