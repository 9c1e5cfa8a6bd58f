import { CARD_BITS, CARD_TABLE_AT } from '../../src/scripting/lua/memory-image.ts';
import { OP, s32, skipImmediates, u32, WasmReader } from './wasm-module.ts';
import { moduleOf, SECTION, sectionsOf } from './wasm-sections.ts';

const [I32, I64, F32, F64] = [0x7f, 0x7e, 0x7d, 0x7c];

/** The locals that each function gains: one for a store's address, and one for its value of each type. */
const ADDED_LOCALS = [I32, I32, I64, F32, F64];

/** The store instructions have consecutive opcodes. For each, the type of its value. */
const FIRST_STORE = 0x36;
const STORED_TYPES = [I32, I64, F32, F64, I32, I32, I64, I64, I64];

/**
 * Makes each store mark the card of its first byte, as `memory-image.ts` describes. That takes no step and changes no
 * address, so scripts cannot observe it.
 */
export function withWriteBarrier(module: Uint8Array): Buffer {
  const sections = sectionsOf(module);
  const readerOf = (id: number): WasmReader => new WasmReader(sections.find(section => section.id === id)!.bytes);
  const parameters = parameterCounts(readerOf(SECTION.type), readerOf(SECTION.function));
  const code = readerOf(SECTION.code);
  const count = code.u32();
  const bodies = parameters.map(parameterCount => {
    const body = withMarks(code.take(code.u32()), parameterCount);
    return Buffer.from([...u32(body.length), ...body]);
  });
  const bytes = Buffer.concat([Buffer.from(u32(count)), ...bodies]);
  return moduleOf(sections.map(section => (section.id === SECTION.code ? { id: section.id, bytes } : section)));
}

/** The number of parameters of each defined function. */
function parameterCounts(types: WasmReader, functions: WasmReader): number[] {
  const ofType = Array.from({ length: types.u32() }, () => {
    types.u8();
    const { length } = types.take(types.u32());
    types.take(types.u32());
    return length;
  });
  return Array.from({ length: functions.u32() }, () => ofType[functions.u32()]!);
}

function withMarks(body: Uint8Array, parameterCount: number): number[] {
  const code = new WasmReader(body);
  const groups = code.u32();
  const groupsAt = code.at;
  let firstAdded = parameterCount;
  for (let i = 0; i < groups; i++) {
    firstAdded += code.u32();
    code.u8();
  }
  const out = [...u32(groups + ADDED_LOCALS.length), ...body.subarray(groupsAt, code.at)];
  for (const type of ADDED_LOCALS) out.push(1, type);
  while (code.at < body.length) {
    const start = code.at;
    const opcode = code.u8();
    skipImmediates(code, opcode);
    const instruction = body.subarray(start, code.at);
    const type = STORED_TYPES[opcode - FIRST_STORE];
    if (type === undefined) out.push(...instruction);
    else out.push(...markedStore(instruction, u32(firstAdded), u32(firstAdded + ADDED_LOCALS.lastIndexOf(type))));
  }
  return out;
}

/** The store, then `cardTable[(address + offset) >> CARD_BITS] = 1`. @param address, value indexes of locals. */
function markedStore(store: Uint8Array, address: readonly number[], value: readonly number[]): number[] {
  // The immediates are the alignment and the offset.
  const immediates = new WasmReader(store, 1);
  immediates.skipLeb();
  const offset = immediates.u32();
  return [
    ...[OP.localSet, ...value, OP.localTee, ...address, OP.localGet, ...value, ...store],
    ...[OP.localGet, ...address, OP.i32Const, ...s32(offset), OP.i32Add, OP.i32Const, CARD_BITS, OP.i32ShrU],
    ...[OP.i32Const, 1, OP.i32Store8, 0, ...u32(CARD_TABLE_AT)],
  ];
}
