import { describe, expect, it } from 'vitest';
import { StrongClient, threeStrong } from '../../strong/strong-nodes.ts';

/** A client of n1 and one of n2, ten seconds after the keys were written. */
function afterIdling(db: number, keys: readonly string[]) {
  const nodes = threeStrong();
  const [client, other] = [new StrongClient(nodes, 'n1'), new StrongClient(nodes, 'n2')];
  for (const each of [client, other]) each.call(`SELECT ${db}`);
  client.call(['MSET', ...keys.flatMap(key => [key, 'v'])]);
  nodes.advance(10_000);
  const idleSeconds = (key: string): number => Number(client.call(`OBJECT IDLETIME ${key}`).slice(1));
  return { client, other, idleSeconds };
}

describe('OBJECT IDLETIME', () => {
  it.each([1, 3])('counts from the last use through any node, in database %i', db => {
    const { client, other, idleSeconds } = afterIdling(db, ['read', 'inspected']);
    for (const command of ['GET read', 'TTL inspected', 'CLIENT NO-TOUCH on', 'GET inspected']) other.call(command);
    expect(idleSeconds('read')).toBeLessThan(2);
    expect([11, 12]).toContain(idleSeconds('inspected'));
    expect(client.call('OBJECT IDLETIME missing')).toBe('$-1\r\n');
  });

  it('sees the keys of transactions and the undeclared keys of scripts', () => {
    const { other, idleSeconds } = afterIdling(3, ['a', 'b']);
    for (const command of ['MULTI', 'GET a', ['EVAL', "redis.call('GET', 'b')", '0'], 'EXEC']) other.call(command);
    expect(Math.max(idleSeconds('a'), idleSeconds('b'))).toBeLessThan(2);
  });
});
