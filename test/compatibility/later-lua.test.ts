import { describe, expect, it, onTestFinished } from 'vitest';
import { hasRedis8, REDIS_8 } from '../commands/redis-8.ts';
import { RedisProcess } from '../commands/redis-process.ts';
import { hasValkey, VALKEY } from '../commands/valkey.ts';
import { BothTiers } from '../scripting/compiled/both-tiers.ts';
import { requestOf, runOn, testMachine } from '../strong/test-machine.ts';
import { elements, textOf } from './replies.ts';

/** Each global and each member of a library, with its type. */
const LIST_GLOBALS = `
  local names = {}
  for name, value in pairs(_G) do
    names[#names + 1] = name .. ' ' .. type(value)
    for field, member in pairs(type(value) == 'table' and name ~= '_G' and value or {}) do
      names[#names + 1] = name .. '.' .. field .. ' ' .. type(member)
    end
  end
  return names`;

/** The credits of another implementation, and what tells a script that it can use the commands of Valkey. */
const OMITTED = /^cmsgpack\._(COPYRIGHT|DESCRIPTION) |\.(SERVER_NAME|VALKEY_VERSION|VALKEY_VERSION_NUM) /;

const script = (source: string): readonly string[] => ['EVAL', source, '0'];
const library = (source: string): readonly string[] => ['FUNCTION', 'LOAD', 'REPLACE', `#!lua name=lib\n${source}`];

const CLOCK = script('local start = os.clock() while os.clock() - start < 0.001 do end return type(os.time)');

const ON_REDIS_8 = [
  "return {tostring(cjson.decode_array_with_array_mt()), tostring(cjson.decode_array_with_array_mt('on'))}",
  ...['true', 'false'].map(
    flag => `cjson.decode_array_with_array_mt(${flag}) return cjson.encode(cjson.decode('[{"a":[]},{},[[],1]]'))`,
  ),
  "local json = cjson.new() json.decode_array_with_array_mt(true) return cjson.encode(getmetatable(json.decode('[]')))",
  ...['{}', '{1, 2}', '{a = 1}', '{1, 2, a = 1}', '{[1] = 1, [300] = 3}'].flatMap(table =>
    ['true', 'false'].map(mark => `return cjson.encode(setmetatable(${table}, {__is_cjson_array = ${mark}}))`),
  ),
].map(script);

const ON_VALKEY = [
  script("return {server == redis, server.call('SET', 'k', 'v'), server.pcall('GET', 'k'), server.sha1hex('')}"),
  script("return server.pcall('INCR', 'k')"),
  library("server.register_function('get', function(keys) return server.call('GET', keys[1]) end)"),
  ['FCALL', 'get', '1', 'k'],
];

for (const [name, program, isPresent, commands] of [
  ['Redis 8.8', REDIS_8, hasRedis8(), ON_REDIS_8],
  ['Valkey 9.1', VALKEY, hasValkey(), ON_VALKEY],
] as const)
  describe.runIf(isPresent)(`Compared with ${name}, Lua`, () => {
    async function start() {
      const [server, machine] = [await RedisProcess.startProgram(program), testMachine()];
      onTestFinished(() => server.stop());
      return async (args: readonly string[]) => ({
        theirs: await server.run(args.map(word => Buffer.from(word))),
        ours: runOn(machine, args),
      });
    }

    it('has all globals and members of libraries, and a library sees the same ones while it loads', async () => {
      const run = await start();
      const { theirs, ours } = await run(script(LIST_GLOBALS));
      const names = elements(theirs)
        .map(textOf)
        .filter(each => !OMITTED.test(each));
      expect(names.length).toBeGreaterThan(100);
      expect(elements(ours).map(textOf)).toEqual(expect.arrayContaining(names));
      for (const each of names) {
        const loaded = await run(
          library(`local _ = ${each.split(' ')[0]} redis.register_function('f', function() end)`),
        );
        if (!loaded.theirs.startsWith('-')) expect(loaded.ours, each).toBe(loaded.theirs);
      }
    });

    it('gives the same results with those that Redis 7.2 lacks', async () => {
      const run = await start();
      for (const args of [...commands, CLOCK]) {
        const { theirs, ours } = await run(args);
        expect(ours, args.join(' ')).toBe(theirs);
      }
    });
  });

it('os.clock is the same on all replicas, whatever they have run before', () => {
  const source = "redis.call('PING') for i = 1, 1e6 do end return tostring(os.clock())";
  const tiers = new BothTiers();
  const first = tiers.run(...script(source));
  tiers.run(...script('for i = 1, 12345 do end'));
  expect(tiers.run(...script(source))).toBe(first);
  expect(Number(textOf(first))).toBeGreaterThan(0.001);
});

it('A script that uses `server` is compiled, but not for an entry of 0.8.0', () => {
  const tiers = new BothTiers();
  const args = script("return server.call('PING')");
  expect([tiers.run(...args), tiers.compiler.stats.runs]).toEqual(['+PONG\r\n', 1]);
  expect(new BothTiers().apply([requestOf(args)], { version: 7 }).replies[0]).toContain("global variable 'server'");
});
