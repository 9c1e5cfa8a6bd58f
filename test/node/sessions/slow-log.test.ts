import { describe, expect, it } from 'vitest';
import { SlowLog } from '../../../src/node/sessions/slow-log.ts';
import { elements, textOf } from '../../compatibility/replies.ts';
import { EVENTUAL } from '../../dynamo/test-network.ts';
import { STRONG } from '../../strong/strong-nodes.ts';
import { newClient } from '../linked-nodes.ts';
import { client, three } from '../test-nodes.ts';

/** The commands in a reply to `SLOWLOG GET`. */
function argumentsIn(reply: string): string[] {
  const entries = elements(reply).map(entry => elements(elements(entry)[3]!));
  return entries.map(args => args.map(textOf).join(' '));
}

describe('SLOWLOG', () => {
  it('shows a command that has waited for other nodes, with its time, and no quick one', () => {
    const nodes = three();
    nodes.areSlow = true;
    const { execute, output } = client(nodes.nodes.get('n1')!);
    for (const line of ['SELECT 1', 'SET slow v']) execute(line);
    nodes.advance(200);
    execute('PING');
    output();
    execute('SLOWLOG GET');
    const [, micros, rest] = /^\*1\r\n\*6\r\n:0\r\n:\d+\r\n:(\d+)\r\n([\s\S]*)/.exec(output())!;
    expect(Number(micros)).toBeGreaterThanOrEqual(10_000);
    expect(rest).toBe('*3\r\n$3\r\nSET\r\n$4\r\nslow\r\n$1\r\nv\r\n$3\r\nc:1\r\n$0\r\n\r\n');
  });

  it('shows every command if the threshold is 0, starting with the one that sets it, and none if it is -1', () => {
    const nodes = three();
    const { execute, output } = client(nodes.nodes.get('n1')!);
    const shown = (): string[] => {
      output();
      execute('SLOWLOG GET -1');
      return argumentsIn(output());
    };
    execute('CONFIG SET slowlog-log-slower-than 0');
    for (const line of ['PING', 'SET k v']) execute(line);
    nodes.advance(100);
    expect(shown()).toEqual(['SET k v', 'PING', 'CONFIG SET slowlog-log-slower-than 0']);
    execute('CONFIG SET slowlog-log-slower-than -1');
    execute('SLOWLOG RESET');
    execute('PING');
    expect(shown()).toEqual([]);
  });

  it('shows no passwords', () => {
    const { execute, output } = client(three().nodes.get('n1')!);
    execute('CONFIG SET slowlog-log-slower-than 0');
    const lines = [
      'AUTH secret',
      'HELLO 2 SETNAME me auth default secret',
      'CONFIG SET maxmemory 0 requirepass secret',
    ];
    for (const line of lines) execute(line);
    output();
    execute('SLOWLOG GET 3');
    expect(argumentsIn(output()).toReversed()).toEqual([
      'AUTH (redacted)',
      'HELLO 2 SETNAME me auth (redacted) (redacted)',
      'CONFIG SET maxmemory 0 requirepass (redacted)',
    ]);
  });

  it('shows a transaction of a strong keyspace, which runs as one command', () => {
    const nodes = three({ keyspaces: [EVENTUAL, STRONG] });
    const { execute, output } = client(nodes.nodes.get('n1')!);
    for (const line of ['CONFIG SET slowlog-log-slower-than 0', 'SELECT 3', 'MULTI', 'SET k v', 'EXEC']) execute(line);
    nodes.advance(1000);
    output();
    execute('SLOWLOG GET 2');
    expect(argumentsIn(output())).toEqual(['EXEC', 'MULTI']);
  });

  it('keeps the latest commands, and truncates long ones', () => {
    const log = new SlowLog();
    const { connection } = newClient().session;
    log.maxLength = 2;
    for (const name of ['a', 'b', 'c']) log.add([Buffer.from(name)], 20, 0, connection);
    expect(log.latest(10).map(({ id, args }) => `${id} ${args}`)).toEqual(['2 c', '1 b']);
    log.add([Buffer.alloc(130, 'x'), ...Array.from({ length: 40 }, () => Buffer.from('y'))], 20, 0, connection);
    const { args } = log.latest(1)[0]!;
    expect([args.length, String(args[0]), String(args.at(-1))]).toEqual([
      32,
      `${'x'.repeat(128)}... (2 more bytes)`,
      '... (10 more arguments)',
    ]);
  });
});
