import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { createCommandTable } from '../../../src/commands/all-commands.ts';
import type { Command } from '../../../src/commands/core/command.ts';
import { CommandTable } from '../../../src/commands/dispatch/command-table.ts';
import { factsOf } from '../../../src/commands/syntax/command-details.ts';
import { Client, newClient } from '../../node/linked-nodes.ts';
import { Nodes } from '../../node/test-nodes.ts';

const table = createCommandTable();

function commandNamed(name: string): Command {
  const texts = { summary: '', group: '' };
  return { name, scope: 'connection', arity: -1, flags: [], ...texts, run: () => {} };
}

describe('the command table', () => {
  it('finds a command by its name, ignoring case', () => {
    for (const name of ['get', 'GET', 'gEt']) expect(table.lookup(Buffer.from(name))?.name).toBe('get');
    expect(table.lookup(Buffer.from('GE'))).toBeUndefined();
    expect(table.lookup(Buffer.from('GET\0'))).toBeUndefined();
    expect(table.lookup(Buffer.alloc(0))).toBeUndefined();
  });

  it('ignores the case of letters only, not that bit of other characters', () => {
    const names = new CommandTable([commandNamed('{a}')]);
    expect(names.lookup(Buffer.from('{A}'))?.name).toBe('{a}');
    expect(names.lookup(Buffer.from('[a]'))).toBeUndefined();
  });

  it('finds the same commands as a Map of lower-case names', async () => {
    const byName = new Map(table.all.map(command => [command.name, command]));
    const letter = fc.constantFrom(...'getsmdlpingGETSMDLPING\0{'.split(''));
    const names = fc.oneof(
      fc.constantFrom(...byName.keys()).chain(name => fc.constantFrom(name, name.toUpperCase(), `${name}x`)),
      fc.string({ unit: letter, maxLength: 40 }),
    );
    await fc.assert(
      fc.property(names, name => table.lookup(Buffer.from(name)) === byName.get(name.toLowerCase())),
      { numRuns: 2000 },
    );
  });

  it('refuses two commands with the same name, and a name that is not in lower case', () => {
    expect(() => new CommandTable([commandNamed('a'), commandNamed('a')])).toThrow('Two commands are named a');
    expect(() => new CommandTable([commandNamed('A')])).toThrow('not in lower case');
  });

  it('finds the keys of a call', () => {
    const indexes = (...call: string[]) => {
      const args = call.map(argument => Buffer.from(argument));
      return table.lookupCall(args)?.keyIndexes(args);
    };
    expect(indexes('GET', 'k')).toEqual([1]);
    expect(indexes('SET', 'k', 'v', 'NX')).toEqual([1]);
    expect(indexes('DEL', 'a', 'b', 'c')).toEqual([1, 2, 3]);
    expect(indexes('MSET', 'a', '1', 'b', '2')).toEqual([1, 3]);
    expect(indexes('LMPOP', '2', 'a', 'b', 'LEFT')).toEqual([2, 3]);
    expect(indexes('LMPOP', '9', 'a', 'b', 'LEFT')).toEqual([]);
    expect(indexes('PING', 'k')).toEqual([]);
    expect(indexes('COTERIE', 'RING', 'k')).toEqual([2]);
    expect(indexes('CLIENT', 'ID')).toEqual([]);
  });

  it('allocates nothing to find the only key of a command', () => {
    const get = table.lookup(Buffer.from('get'))!;
    for (const [name, count] of [
      ['set', 3],
      ['set', 6],
      ['del', 2],
    ] as const) {
      const args = Array.from({ length: count }, () => Buffer.from('k'));
      expect(get.keyIndexes(args.slice(0, 2))).toBe(table.lookup(Buffer.from(name))!.keyIndexes(args));
    }
  });

  it('has key flags for every command with keys, and a summary, a version and, unless it runs others, a complexity', () => {
    for (const command of table.all.flatMap(each => [each, ...(each.subcommands?.all ?? [])])) {
      const { keyCountAt, keysAfter } = command.definition;
      const hasKeys = command.keys.first > 0 || keyCountAt !== undefined || keysAfter !== undefined;
      expect(command.definition.keyFlags !== undefined, command.fullName).toBe(hasKeys);
      expect(command.definition.summary, command.fullName).not.toBe('');
      const { since, complexity } = factsOf(command);
      const runsOthers = /^(?:eval|fcall|exec)/.test(command.fullName) || command.subcommands !== undefined;
      expect(since, command.fullName).toBeDefined();
      if (!runsOthers) expect(complexity, command.fullName).toMatch(/^O\(/);
      expect(Math.abs(command.arity), command.fullName).toBeGreaterThan(0);
    }
  });
});

describe('a key', () => {
  const keyOf = (bytes: number) => Buffer.alloc(bytes, 'k');
  const TOO_LONG = '-ERR key exceeds maximum allowed size (524288 bytes)\r\n';

  it.each([
    'GET <key>',
    'SET <key> v',
    'DEL a <key>',
    'MSET a 1 <key> 2',
    'COTERIE RING <key>',
    'COTERIE EXPLAIN <key>',
    'COTERIE CONFLICTS <key>',
    'COTERIE QUARANTINE DROP <key>',
  ])('has at most 512 KiB: %s', line => {
    const withKey = (key: Buffer) => line.split(' ').map(word => (word === '<key>' ? key : word));
    expect(newClient().run(...withKey(keyOf(524_289)))).toBe(TOO_LONG);
    expect(newClient().run(...withKey(keyOf(524_288)))).not.toMatch(/^-/);
  });

  it('has this limit, but values and other arguments may be longer', () => {
    const client = newClient();
    expect(client.run('SET', 'k', keyOf(524_289))).toBe('+OK\r\n');
    expect(client.run('ECHO', keyOf(524_289))).toMatch(/^\$524289\r\n/);
  });
});

it('a name of half a gigabyte matches no node or backup', () => {
  const long = Buffer.alloc(536_870_900);
  const client = newClient({ faultCommands: true }, 3);
  const unknown = /^-ERR unknown node '': the members are n1, n2, n3\r\n$/;
  expect(client.run('COTERIE', 'BACKUP', long)).toMatch(/^-ERR this node keeps everything in memory/);
  expect(client.run('COTERIE', 'NODE', 'FORGET', long)).toMatch(unknown);
  expect(client.run('COTERIE', 'NODE', 'DOWN', long)).toMatch(unknown);
  expect(client.run('COTERIE', 'LINK', 'DOWN', 'n1', long)).toMatch(unknown);
});

describe('before it has authenticated, a client', () => {
  const stranger = (): Client => newClient({ password: 'secret' });
  const NO_AUTH = '-NOAUTH Authentication required.\r\n';

  it('may only use AUTH, HELLO, RESET and QUIT', () => {
    for (const args of [['GET', 'k'], ['PING'], ['COMMAND'], ['INFO'], ['CLIENT', 'ID'], ['COTERIE', 'NODES']]) {
      expect(stranger().run(...args), args.join(' ')).toBe(NO_AUTH);
    }
    expect(stranger().run('QUIT')).toBe('+OK\r\n');
    expect(stranger().run('RESET')).toBe('+RESET\r\n');
  });

  it('gets errors about unknown commands and wrong numbers of arguments first', () => {
    expect(stranger().run('GET')).toBe("-ERR wrong number of arguments for 'get' command\r\n");
    expect(stranger().run('FOO')).toBe("-ERR unknown command 'FOO', with args beginning with: \r\n");
  });

  it('authenticates with the password, with or without the user', () => {
    const wrong = '-WRONGPASS invalid username-password pair or user is disabled.\r\n';
    const client = stranger();
    for (const args of [['x'], ['default', 'x'], ['other', 'secret'], ['Default', 'secret'], ['']]) {
      expect(client.run('AUTH', ...args)).toBe(wrong);
      expect(client.session.connection.authenticated).toBe(false);
    }
    expect(client.run('AUTH', 'secret')).toBe('+OK\r\n');
    expect(client.run('GET', 'k')).toBe('$-1\r\n');
    expect(stranger().run('AUTH', 'default', 'secret')).toBe('+OK\r\n');
  });

  it('may use HELLO only with the password', () => {
    const client = stranger();
    expect(client.run('HELLO', '3')).toMatch(/^-NOAUTH HELLO must be called with the client already authenticated, /);
    expect(client.run('HELLO', '3', 'AUTH', 'default', 'x')).toMatch(/^-WRONGPASS /);
    expect(client.session.connection.protocol).toBe(2);
    expect(client.run('HELLO', '3', 'AUTH', 'default', 'secret')).toMatch(/^%7\r\n/);
    expect(client.run('GET', 'k')).toBe('_\r\n');
  });

  it('is not authenticated by a user name of half a gigabyte', () => {
    const long = Buffer.alloc(536_870_900);
    const client = stranger();
    expect(client.run('AUTH', long, 'secret')).toMatch(/^-WRONGPASS /);
    expect(client.run('HELLO', '3', 'AUTH', long, 'secret')).toMatch(/^-WRONGPASS /);
    expect(client.run('HELLO', long)).toBe('-ERR Protocol version is not an integer or out of range\r\n');
    expect(client.run(long, long)).toMatch(/^-ERR unknown command '', with args beginning with: '' \r\n$/);
  });
});

describe('until its cluster is bootstrapped, a node', () => {
  function unfounded(): Client {
    const nodes = new Nodes();
    for (const name of ['n1', 'n2']) nodes.add(name);
    nodes.linkAll();
    nodes.advance(500);
    return new Client(nodes, 'n1');
  }

  it('refuses every command with keys, and gives the reason', () => {
    const refusal = '-CLUSTERDOWN The cluster has not been bootstrapped: 2 of 3 members seen\r\n';
    for (const args of [
      ['GET', 'k'],
      ['SET', 'k', 'v'],
      ['DEL', 'a', 'b'],
      ['COTERIE', 'RING', 'k'],
    ]) {
      expect(unfounded().run(...args), args.join(' ')).toBe(refusal);
    }
  });

  it('replies to all other commands', () => {
    expect(unfounded().run('PING')).toBe('+PONG\r\n');
    expect(unfounded().run('SELECT', '1')).toBe('+OK\r\n');
    expect(unfounded().run('CLUSTER', 'INFO')).toContain('cluster_state:fail\r\n');
    expect(unfounded().run('INFO', 'persistence')).toContain('loading:1\r\n');
    expect(unfounded().run('COTERIE', 'NODES')).toContain('n1');
  });
});
