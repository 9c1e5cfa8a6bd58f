import { describe, expect, it } from 'vitest';
import { CATEGORIES, isModuleCategory } from '../../src/commands/syntax/command-details.ts';
import { SeededRandom } from '../../src/lib/seeded-random.ts';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { hasRedis72 } from '../commands/redis-process.ts';
import { SLOW, seedCount } from '../support/long.ts';
import type { Exchange } from './comparison.ts';
import { RandomCommands } from './random-commands.ts';
import { PROTOCOLS, SUBJECTS } from './search.ts';
import { sharedComparison } from './shared-comparison.ts';

const HASH = 'a'.repeat(64);

const WRONG_RULES = `foo +foo +@foo +get| -get|x +client|foo +client|id|x +foo|x <nope #abc !abc !${HASH} %X~a %~a "~a b" "&a b" (+get (foo) (on) - +`;

/** Each group begins with the user `u` as a new one. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'a user is described': [
    'ACL SETUSER u',
    'ACL LIST',
    'ACL GETUSER u',
    `ACL SETUSER u ON >x >y <x #${HASH} ~a* %R~b* %W~c %w~b* &ch* +GET "(~z* +set)" (&c +publish)`,
    'ACL LIST',
    'ACL GETUSER u',
    'ACL SETUSER u clearselectors allcommands allkeys allchannels nopass skip-sanitize-payload ""',
    'ACL GETUSER u',
    'ACL SETUSER u ~x',
    'ACL SETUSER u &x',
    'ACL SETUSER u reset',
    'ACL LIST',
    'ACL USERS',
    'ACL GETUSER nobody',
  ],
  'wrong rules change nothing': [
    ...splitWords(WRONG_RULES).map(rule => `ACL SETUSER u on "${rule}"`),
    'ACL USERS',
    'ACL SETUSER "a b"',
  ],
  'other subcommands check their arguments': [
    ...['DELUSER default', 'DELUSER u v', 'CAT foo', 'CAT a b', 'GENPASS 0', 'GENPASS x', 'GENPASS 1 2'],
    ...['LOG x', 'LOG -1', 'LOG 1 2', 'LOG RESET', 'LOG', 'WHOAMI', 'DRYRUN u get a', 'DRYRUN default foo'],
    ...['DRYRUN default get', 'DRYRUN default client foo'],
  ].map(line => `ACL ${line}`),
  'ACL is described': ['setuser', 'deluser', 'dryrun', 'whoami', 'cat', 'log', 'load', 'genpass', 'getuser'].map(
    name => `COMMAND INFO acl|${name}`,
  ),
  'a user logs in': [
    'ACL SETUSER u >x +acl',
    'AUTH u x',
    'ACL SETUSER u on',
    'AUTH u y',
    'AUTH u x',
    'ACL WHOAMI',
    'ACL SETUSER u off',
    'ACL WHOAMI',
    'PING',
    'RESET',
    'ACL WHOAMI',
  ],
  'a user is refused': [
    'ACL SETUSER u on nopass ~a* %R~r* &c* +@all -del -client|id',
    'AUTH u x',
    ...['GET a', 'GET b', 'GET r', 'SET r 1', 'MGET a b', 'DEL a', 'CLIENT ID', 'PUBLISH c x', 'PUBLISH d x'],
    ...['PSUBSCRIBE c?', 'SUBSCRIBE c d', 'SORT a BY w*', 'SORT a BY w', 'SORT a GET #', 'SORT a STORE r'],
    ...['MULTI', 'GET b', 'GET a', 'EXEC'],
  ],
  'scripts have the permissions of their user': [
    'ACL SETUSER u on nopass ~a* &c* +@all -del',
    'AUTH u x',
    `EVAL "return 1" 1 b`,
    ...[`'get','a'`, `'get','b'`, `'del','a'`, `'publish','d','x'`, `'sort','a','get','b*'`].flatMap(call =>
      ['call', 'pcall'].map(how => `EVAL "return redis.${how}(${call})" 0`),
    ),
    ...[`'get','a'`, `'get','b'`, `'del','a'`, `'foo'`].map(call => `EVAL "return redis.acl_check_cmd(${call})" 0`),
    `FUNCTION LOAD "#!lua name=l\\nredis.register_function('f', function(k, a) return redis.pcall('get', a[1]) end)"`,
    'FCALL f 0 a',
    'FCALL f 0 b',
  ],
};

function splitWords(line: string): string[] {
  return (splitInlineArguments(Buffer.from(line)) as Buffer[]).map(word => word.toString('latin1'));
}

const CORE_CATEGORIES = CATEGORIES.filter(category => !isModuleCategory(`@${category}`));

function randomRules(random: SeededRandom, keys: readonly string[]): readonly string[] {
  const pick = (items: readonly string[]): string => items[random.uint32() % items.length]!;
  const some = (most: number, make: () => string) => Array.from({ length: random.uint32() % (most + 1) }, make);
  const selector = (): string[] => [
    pick(['+@all', '+@all', '-@all']),
    ...some(4, () => `${pick(['+', '-'])}@${pick(CORE_CATEGORIES)}`),
    ...some(2, () => `${pick(['+', '-'])}${pick(['get', 'set', 'xinfo', 'xgroup|create', 'object|encoding'])}`),
    ...some(4, () => `${pick(['~', '%R~', '%W~'])}${pick(['?*', '?', pick(keys), pick(keys)])}`),
    ...some(1, () => `&${pick(['?', 'c*'])}`),
  ];
  return [...selector(), ...some(1, () => `(${selector().join(' ')})`)];
}

describe.runIf(hasRedis72())('Users', () => {
  const shared = sharedComparison();

  async function differences(commands: readonly (readonly string[])[], protocol = '2'): Promise<readonly Exchange[]> {
    await shared.redis.run(['ACL', 'DELUSER', 'u'].map(word => Buffer.from(word)));
    return (await shared.comparison.run(commands, 3, protocol)).filter(({ redis, coterie }) => redis !== coterie);
  }

  for (const protocol of PROTOCOLS) {
    it.each(Object.entries(GROUPS))(`get the replies of Redis 7.2 in RESP${protocol}: %s`, async (_, lines) => {
      expect(await differences(lines.map(splitWords), protocol)).toEqual([]);
    });
  }

  it('have the categories of Redis 7.2, followed by those of the modules', async () => {
    const [{ redis, coterie }] = (await differences([['ACL', 'CAT']])) as [Exchange];
    expect(coterie).toBe(`${redis.replace('*21', '*24')}$4\r\njson\r\n$5\r\nbloom\r\n$6\r\nsearch\r\n`);
  });

  it('with random rules may run the same random commands as in Redis', SLOW, async () => {
    const found: Exchange[] = [];
    const seeds = seedCount(1_000, 100);
    for (let seed = 1; seed <= seeds; seed++) {
      const { group } = SUBJECTS[seed % SUBJECTS.length]!;
      const commands = new RandomCommands(seed, 3, true, group).sequence();
      const keys = commands.flatMap(args => args.slice(1, 3)).filter(word => /^\w+$/.test(word));
      const rules = randomRules(new SeededRandom(seed), keys);
      const tries = commands.map(args => ['ACL', 'DRYRUN', 'u', ...args]);
      found.push(...(await differences([['ACL', 'SETUSER', 'u', ...rules], ...tries])));
    }
    // Redis checks the patterns of SORT later, and misses the only key of PFMERGE.
    const unexplained = found.filter(({ args }) => !/^(sort|sort_ro|pfmerge)$/i.test(args[3]!));
    // Where the keys or options cannot be read it does not matter which server refuses the command.
    for (const { args } of unexplained)
      expect((await shared.comparison.run([args.slice(3)], 3, '2'))[0]!.coterie).toMatch(/^-(?:ERR|NOSCRIPT)/);
    expect(unexplained.length).toBeLessThan(seeds / 10);
  });
});
