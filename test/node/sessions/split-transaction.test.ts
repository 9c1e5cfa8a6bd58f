import { describe, expect, it } from 'vitest';
import { STRONG, StrongClient, threeStrong } from '../../strong/strong-nodes.ts';

function clients() {
  const nodes = threeStrong({ ...STRONG, lastDb: 15 });
  return { nodes, client: new StrongClient(nodes, 'n1'), other: new StrongClient(nodes, 'n2') };
}

const words = (replies: string): string => replies.replaceAll('\r\n', ' ').trim();

function queue(client: StrongClient, ...commands: readonly string[]): void {
  for (const command of ['MULTI', ...commands]) client.send(command);
  client.replies();
}

function transact(client: StrongClient, ...commands: readonly string[]): string {
  queue(client, ...commands);
  return words(client.call('EXEC'));
}

describe("An atomic transaction with commands for the client's node", () => {
  it('replies to all commands in order, and follows SELECT', () => {
    const { client } = clients();
    const commands = ['CLIENT SETNAME a', 'RPUSH l x', 'CLIENT INFO', 'SELECT 5', 'CLIENT INFO', 'INCR n', 'WAIT 1 0'];
    expect(transact(client, ...commands, 'SELECT 3', 'LRANGE l 0 -1', 'GET l')).toMatch(
      /^\*10 \+OK :1 .* name=a .* db=3 .* \+OK .* db=5 .* :1 :1 \+OK \*1 \$1 x -WRONGTYPE/s,
    );
  });

  it('holds back later commands until it has replied', () => {
    const { nodes, client } = clients();
    queue(client, 'SET k v', 'CLIENT SETNAME a');
    expect([client.send('EXEC'), client.send('CLIENT GETNAME')]).toEqual([true, false]);
    nodes.advance(200);
    expect(words(client.call('CLIENT GETNAME'))).toBe('*2 +OK +OK $1 a');
  });

  it.each([[[]], [['GET k']]])('runs none of them if a watched key has changed (with %j)', commands => {
    const { client, other } = clients();
    client.call('WATCH k');
    other.call('SET k v');
    expect(transact(client, 'CLIENT SETNAME a', ...commands)).toBe('*-1');
    expect(words(client.call('CLIENT GETNAME'))).toBe('$-1');
  });

  it('runs none of them without a majority, but needs none if it has no other commands', () => {
    const { nodes, client } = clients();
    nodes.lost = () => true;
    queue(client, 'SET k v', 'CLIENT SETNAME a');
    client.send('EXEC');
    nodes.advance(3_000);
    expect(client.replies()).toMatch(/^-(UNAVAILABLE|INDETERMINATE)[^\n]*\n$/);
    expect(transact(client, 'CLIENT GETNAME')).toBe('*1 $-1');
  });

  it('publishes once, and counts the receivers on other nodes', () => {
    const { client, other } = clients();
    other.call('SUBSCRIBE news');
    expect(transact(client, 'PUBLISH news a', 'INCR n', 'PUBLISH news b')).toBe('*3 :1 :1 :1');
    other.session.sendMessages(Number.POSITIVE_INFINITY);
    expect(other.replies().match(/(?<=\$1\r\n)\w/g)).toEqual(['a', 'b']);
  });

  it('still publishes if its client disconnects after EXEC', () => {
    const { nodes, client, other } = clients();
    other.call('SUBSCRIBE news');
    queue(client, 'SET k v', 'PUBLISH news hello');
    client.send('EXEC');
    nodes.nodes.get('n1')!.clients.close(client.session.connection.id);
    nodes.advance(200);
    other.session.sendMessages(Number.POSITIVE_INFINITY);
    expect(other.replies()).toContain('hello');
  });

  it.each([
    ['SAVE', 'Command not allowed inside a transaction'],
    ['HELLO 3', 'HELLO cannot run in a transaction: send it before MULTI'],
  ])('rejects %s', (command, error) => {
    const { client } = clients();
    queue(client);
    expect(words(client.call(command) + client.call('EXEC'))).toMatch(`-ERR ${error} -EXECABORT`);
  });
});

it('a script gets the parts of INFO and WAIT that are the same on all replicas', () => {
  const { client } = clients();
  const call = (args: string): string => words(client.call(['EVAL', `return redis.call(${args})`, '0']));
  expect(call("'INFO', 'Replication'")).toBe('$28 # Replication role:master');
  expect(call("'INFO'")).toContain('redis_version:8.8.');
  expect(call("'INFO', 'memory'")).toMatch(/^-ERR INFO in a script has only the sections /);
  expect(call("'WAIT', 1, 0")).toBe(':0');
});
