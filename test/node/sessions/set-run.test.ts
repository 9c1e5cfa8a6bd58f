import { describe, expect, it } from 'vitest';
import { OUT_OF_MEMORY, WRITTEN } from '../../../src/storage/operations/outcome.ts';
import { TestSession } from '../test-session.ts';

/** Runs commands of one socket read, which continues. */
function pipeline(client: TestSession, ...lines: readonly string[]): void {
  for (const line of lines) expect(client.session.execute(line.split(' ').map(word => Buffer.from(word)))).toBe(true);
}

describe('The plain SETs of one socket read', () => {
  it('get their replies when all have completed, including those that this node has stored at once', () => {
    const client = new TestSession();
    pipeline(client, 'SET a 1', 'SET b 2');
    client.setsHere = true;
    pipeline(client, 'SET c 3');
    client.begun[0]!.complete(WRITTEN);
    expect(client.output()).toBe('');
    client.begun[1]!.complete(WRITTEN);
    expect(client.output()).toBe('+OK\r\n'.repeat(3));
  });

  it('fail one by one', () => {
    const client = new TestSession();
    pipeline(client, 'SET a 1', 'SET b 2', 'SET c 3', 'PING');
    client.begun[1]!.complete(OUT_OF_MEMORY);
    for (const index of [2, 0]) client.begun[index]!.complete(WRITTEN);
    expect(client.output()).toBe(`+OK\r\n-${OUT_OF_MEMORY.error}\r\n+OK\r\n+PONG\r\n`);
    const { table, latencies } = client.environment;
    const set = table.lookupCall(['SET', 'k', 'v'].map(word => Buffer.from(word)))!;
    expect(latencies.of(0, set).failedCalls).toBe(1);
  });

  it('count as slow only if they were slow themselves', () => {
    const client = new TestSession();
    pipeline(client, 'SET slow 1', 'SET forwarded 2');
    client.setsHere = true;
    pipeline(client, 'SET local 3');
    client.begun[1]!.complete(WRITTEN);
    client.nodes.nowMs += 150;
    client.begun[0]!.complete(WRITTEN);
    expect(client.environment.slowLog.length).toBe(1);
  });

  it('keep their order with the replies between them', () => {
    const client = new TestSession();
    pipeline(client, 'SET a 1', 'PING', 'SET b 2');
    for (const begun of client.begun.toReversed()) begun.complete(WRITTEN);
    expect(client.output()).toBe('+OK\r\n+PONG\r\n+OK\r\n');
  });

  it('do not join a run that has completed and waits for an earlier reply', () => {
    const client = new TestSession();
    pipeline(client, 'SET a 1 PX 5', 'SET b 2');
    client.begun[1]!.complete(WRITTEN);
    pipeline(client, 'SET c 3');
    for (const index of [0, 2]) client.begun[index]!.complete(WRITTEN);
    expect(client.output()).toBe('+OK\r\n'.repeat(3));
  });

  it('do not wait for those of the next read', () => {
    const client = new TestSession();
    client.execute('SET a 1');
    client.execute('SET b 2');
    client.begun[0]!.complete(WRITTEN);
    expect(client.output()).toBe('+OK\r\n');
  });
});
