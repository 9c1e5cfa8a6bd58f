import { describe, expect, it } from 'vitest';
import { LUA_MODULE } from '../../../src/io/package/lua-module.ts';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { LuaMachine } from '../../../src/scripting/lua/machine.ts';
import { CARD_BITS, CARD_TABLE_AT, type Image, LuaMemory } from '../../../src/scripting/lua/memory-image.ts';
import { plant } from '../../support/plant.ts';

/** They write through every path: stores, long copies, the host, a growing heap, errors and traps. */
const SCRIPTS = [
  'return 1',
  'string.rep = nil kept = {}',
  'local t = {} for i = 1, 3000 do t[i] = i .. "x" end return #table.concat(t)',
  'local s = ("x"):rep(3000) return #(s .. s .. "y")',
  'return #echo(("y"):rep(700)) + #echo(("z"):rep(9000))',
  'return loadstring("return " .. ("1 + "):rep(300) .. 1)()',
  'collectgarbage() error("no")',
  'return ("%5.3f %s"):format(1 / 3, ("a b"):gsub(" ", "-"))',
  'local t = {} while true do t[#t + 1] = {} end',
  `local t = {${Array.from({ length: 2_000 }, (_, i) => `k${i} = ${i}`).join(', ')}}`,
];

function cardOf(bytes: Buffer, card: number): Buffer {
  return bytes.subarray(card << CARD_BITS, (card + 1) << CARD_BITS);
}

function newMachine(): LuaMachine {
  return new LuaMachine(LUA_MODULE, (lua, push) => {
    push(host => {
      host.pushBytes(host.bytes(1));
      return 1;
    });
    lua.setGlobal('echo');
  });
}

function run(machine: LuaMachine, source: string, steps = 1_000_000): void {
  machine.run({ id: source, source: Buffer.from(source) }, steps, lua => void lua.call(0, 1));
}

/** Calls `check` after every restore, with the base image of the machine. */
function afterRestores(check: (memory: LuaMemory, image: Image, base: Image) => void): void {
  const { restore } = LuaMemory.prototype;
  let base: Image | undefined;
  plant(LuaMemory.prototype, 'restore', {
    value(this: LuaMemory, image: Image) {
      base ??= image;
      restore.call(this, image);
      check(this, image, base);
    },
  });
}

/** Runs scripts in a random order. @returns how many cards were left different from a full copy of the image. */
function countStaleCards(): number {
  let stale = 0;
  afterRestores(({ bytes }, image, base) => {
    for (const name of ['data', 'heap'] as const) {
      const { firstCard, marks, bytes: expected } = image[name];
      for (let card = 0; card < marks.length; card++) {
        // Beyond the base image, a card that compilation has not written is uninitialized.
        if (card >= base[name].marks.length && marks[card] === 0) continue;
        if (!cardOf(expected, card).equals(cardOf(bytes, firstCard + card))) stale++;
      }
    }
  });
  const machine = newMachine();
  const random = new SeededRandom(1);
  for (let i = 0; i < 200; i++) run(machine, SCRIPTS[random.uint32() % SCRIPTS.length]!);
  return stale;
}

describe('Restoring the marked cards', () => {
  it('has the same result as copying the whole image', () => {
    expect(countStaleCards()).toBe(0);
  });

  it('has another result if the host does not mark its writes', () => {
    plant(LuaMemory.prototype, 'mark', { value: () => {} });
    expect(countStaleCards()).toBeGreaterThan(0);
  });
});

it('the deepest calls leave the C stack far from the card table', () => {
  let lowest = Number.POSITIVE_INFINITY;
  let stackBase = 0;
  afterRestores(({ bytes }, image) => {
    stackBase = image.heap.firstCard;
    const card = bytes.indexOf(1, CARD_TABLE_AT + image.data.marks.length) - CARD_TABLE_AT;
    if (card >= 0) lowest = Math.min(lowest, card);
  });
  const machine = newMachine();
  for (const source of [
    'return ("a"):rep(1e4):find(("a?"):rep(1e4))',
    'local function f() return (("x"):gsub(".", f)) end f()',
    'local function f() return ("%s"):format(table.concat({pcall(f)})) end f()',
    'local function f() table.sort({1, 2}, f) end f()',
    'return loadstring(("function f() "):rep(300))',
    'return 1',
  ])
    run(machine, source, 20_000_000);
  const depthBytes = (stackBase - lowest) << CARD_BITS;
  expect(depthBytes).toBeGreaterThan(100_000);
  expect(depthBytes).toBeLessThan(1 << 20);
});
