import { OP, s32, skipImmediates, u32, WasmReader } from './wasm-module.ts';
import { appended, moduleOf, SECTION, sectionsOf } from './wasm-sections.ts';

const I32 = 0x7f;
const PAGE_BYTES = 65_536;

/** The call depth above which a function traps: far below the stack limit of any JavaScript engine. */
const MAX_DEPTH = 2_000;

/**
 * Instruments a WebAssembly module so that it terminates, at the same step on every machine:
 *
 * - The global `fuel` is decremented on each function entry and loop iteration. Below 0 the module traps.
 * - The global `depth` tracks the call depth, and the module traps above `MAX_DEPTH`. The engine's own stack limit
 *   depends on the JIT tier.
 * - The initial memory is minimal, so that the module must request everything it uses.
 */
export function meter(module: Uint8Array): Buffer {
  const sections = sectionsOf(module);
  const bodyOf = (id: number): Uint8Array => sections.find(section => section.id === id)!.bytes;
  const fuel = globalCount(bodyOf(SECTION.global));
  const depth = fuel + 1;
  const results = resultsOfFunctions(bodyOf(SECTION.type), bodyOf(SECTION.function));
  const changed = sections.map(({ id, bytes }) => {
    switch (id) {
      case SECTION.memory:
        return { id, bytes: smallestMemory(bytes, stackTop(bodyOf(SECTION.global))) };
      case SECTION.global:
        return { id, bytes: appended(bytes, [I32, 1, OP.i32Const, 0, OP.end], [I32, 1, OP.i32Const, 0, OP.end]) };
      case SECTION.export:
        return { id, bytes: appended(bytes, exportOf('fuel', fuel), exportOf('depth', depth)) };
      case SECTION.code:
        return { id, bytes: meteredCode(bytes, results, fuel, depth) };
      default:
        return { id, bytes };
    }
  });
  return moduleOf(changed);
}

function exportOf(name: string, global: number): number[] {
  return [name.length, ...Buffer.from(name), 3, ...u32(global)];
}

function globalCount(globals: Uint8Array): number {
  return new WasmReader(globals).u32();
}

/** The first global is the stack pointer. The heap begins where the stack does, which grows down. */
function stackTop(globals: Uint8Array): number {
  const input = new WasmReader(globals);
  input.u32();
  if (input.u8() !== I32 || input.u8() !== 1 || input.u8() !== OP.i32Const) throw new Error('Cannot find the stack');
  return input.u32();
}

function smallestMemory(memory: Uint8Array, usedBytes: number): Uint8Array {
  const input = new WasmReader(memory);
  if (input.u32() !== 1 || input.u8() !== 1) throw new Error('Cannot shrink the memory: it has no maximum');
  input.u32();
  return Buffer.from([1, 1, ...u32(Math.ceil(usedBytes / PAGE_BYTES)), ...u32(input.u32())]);
}

/** The block type of each defined function's result. */
function resultsOfFunctions(types: Uint8Array, functions: Uint8Array): number[] {
  const input = new WasmReader(types);
  const resultOfType: number[] = [];
  for (let left = input.u32(); left > 0; left--) {
    input.u8();
    input.take(input.u32());
    const results = input.take(input.u32());
    if (results.length > 1) throw new Error('Cannot meter a function with several results');
    resultOfType.push(results[0] ?? 0x40);
  }
  const indexes = new WasmReader(functions);
  return Array.from({ length: indexes.u32() }, () => resultOfType[indexes.u32()]!);
}

function meteredCode(code: Uint8Array, results: readonly number[], fuel: number, depth: number): Uint8Array {
  const input = new WasmReader(code);
  const count = input.u32();
  const consumeFuel = [...changeBy(fuel, OP.i32Sub), ...trapIf(fuel, OP.i32LtS, 0)];
  const enter = [...consumeFuel, ...changeBy(depth, OP.i32Add), ...trapIf(depth, OP.i32GtS, MAX_DEPTH)];
  const leave = changeBy(depth, OP.i32Sub);
  const bodies = results.map(result => {
    const body = meteredBody(input.take(input.u32()), result, { consumeFuel, enter, leave });
    return Buffer.concat([Buffer.from(u32(body.length)), body]);
  });
  return Buffer.concat([Buffer.from(u32(count)), ...bodies]);
}

function changeBy(global: number, operation: number): number[] {
  return [OP.globalGet, ...u32(global), OP.i32Const, 1, operation, OP.globalSet, ...u32(global)];
}

function trapIf(global: number, comparison: number, bound: number): number[] {
  return [OP.globalGet, ...u32(global), OP.i32Const, ...s32(bound), comparison, OP.if, 0x40, OP.unreachable, OP.end];
}

interface Inserts {
  readonly consumeFuel: readonly number[];
  readonly enter: readonly number[];
  readonly leave: readonly number[];
}

/** Wraps the body in a block and turns each `return` into a branch to its end, where `depth` is decremented. */
function meteredBody(body: Uint8Array, result: number, { consumeFuel, enter, leave }: Inserts): Uint8Array {
  const code = new WasmReader(body);
  code.skipVector(() => {
    code.skipLeb();
    code.skipLeb();
  });
  const chunks: Uint8Array[] = [body.subarray(0, code.at), Buffer.from([...enter, OP.block, result])];
  let copiedTo = code.at;
  let nesting = 0;
  while (code.at < body.length) {
    const start = code.at;
    const opcode = code.u8();
    skipImmediates(code, opcode);
    if (opcode >= OP.block && opcode <= OP.if) nesting++;
    else if (opcode === OP.end) nesting--;
    if (opcode !== OP.loop && opcode !== OP.return) continue;
    const isLoop = opcode === OP.loop;
    chunks.push(
      body.subarray(copiedTo, isLoop ? code.at : start),
      Buffer.from(isLoop ? consumeFuel : [OP.br, ...u32(nesting)]),
    );
    copiedTo = code.at;
  }
  return Buffer.concat([...chunks, body.subarray(copiedTo), Buffer.from([...leave, OP.end])]);
}
