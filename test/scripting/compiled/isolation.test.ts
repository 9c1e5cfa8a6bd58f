import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import { readBytecode } from '../../../src/scripting/compiled/bytecode.ts';
import { generate } from '../../../src/scripting/compiled/code-generator.ts';
import { LuaString } from '../../../src/scripting/compiled/lua-string.ts';
import { NativeCalls } from '../../../src/scripting/compiled/native-calls.ts';
import { OPERATORS } from '../../../src/scripting/compiled/operators.ts';
import { Runtime } from '../../../src/scripting/compiled/runtime.ts';
import { LuaTable } from '../../../src/scripting/compiled/table.ts';
import { plant } from '../../support/plant.ts';
import { BothTiers } from './both-tiers.ts';
import { RandomPrograms } from './random-programs.ts';

const natives = new NativeCalls(NEWEST_VERSION, LUA_MODULE);
const { globals } = new Runtime(NEWEST_VERSION, natives);

function javaScriptOf(script: string): string {
  const { bytecode } = natives.dump({ sha: 'sha', source: Buffer.from(script) }, 1e7)!;
  return generate(readBytecode(bytecode).main, globals).source;
}

it("the generated code does not depend on a script's strings, numbers, names or comments", async () => {
  const scriptOf = (name: string, bytes: Uint8Array, number: number): string => {
    const text = `' ${[...bytes].map(byte => `\\${byte}`).join('')}'`;
    return `--${text}\nlocal function l${name}(p${name}) return g${name}.f${name}:m${name}(p${name}[${text}], ${number}) end`;
  };
  const expected = javaScriptOf(scriptOf('', Buffer.alloc(0), 1));
  const property = fc.property(fc.stringMatching(/^_\w*$/), fc.uint8Array(), fc.nat(), (name, bytes, number) => {
    expect(javaScriptOf(scriptOf(name, bytes, number))).toBe(expected);
  });
  await fc.assert(property, { seed: 1 });
});

it('the generated code has only a fixed set of words, and no string or computed property', () => {
  const keywords = 'const let for try finally if break continue return undefined true false';
  const words = new Set([
    ...`${keywords} operators main args more steps k v left spend slice`.split(' '),
    ...Object.keys(OPERATORS),
  ]);
  const programs = new RandomPrograms(1);
  for (let i = 0; i < 100; i++) {
    const source = javaScriptOf(programs.next()).replace('"use strict";', '');
    expect(source.match(/\w+/g)!.filter(word => !words.has(word) && !/^[rumkfcbl]?\d+$/.test(word))).toEqual([]);
    expect(source).not.toMatch(/['"`\\$]|[\w)\]]\[(?!\d+\])/);
  }
});

/** Looks up the names of JavaScript's properties in every kind of Lua value. Lua in WebAssembly has none of them. */
async function probeProperties(): Promise<void> {
  const holders = [Object, Function, Map, Array, LuaTable, LuaString].map(({ prototype }) => prototype);
  const name = fc.constantFrom('globalThis', 'process', 'k', 'meter', ...holders.flatMap(Object.getOwnPropertyNames));
  const value = fc.constantFrom(
    '{}',
    'KEYS',
    "'s'",
    '1',
    'true',
    'type',
    'function() end',
    'redis',
    'string',
    'cjson.null',
  );
  const use = fc.constantFrom(
    'x.NAME',
    'x:NAME()',
    'x.NAME.NAME',
    'NAME',
    '(function() x.NAME = 1 return x.NAME end)()',
  );
  const tiers = new BothTiers();
  const property = fc.property(name, value, use, (property, holder, expression) => {
    tiers.run('eval', `local x = ${holder} return type(${expression.replaceAll('NAME', property)})`, '0');
  });
  await fc.assert(property, { seed: 1, numRuns: 600, endOnFailure: true });
  expect(tiers.compiler.stats.runs).toBeGreaterThan(20);
}

it('a script reaches no JavaScript object', probeProperties);

it('that check notices tables that are plain objects', async () => {
  plant(LuaTable.prototype, 'get', { value: (key: LuaString) => Reflect.get({}, key.text) });
  await expect(probeProperties()).rejects.toThrow('Property failed');
});
