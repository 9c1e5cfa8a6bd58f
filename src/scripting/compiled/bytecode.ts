import { assert } from '../../lib/assert.ts';

/** Lua 5.1's opcodes, in the order of their numbers (lopcodes.h). */
const OPCODES = [
  ...(['MOVE', 'LOADK', 'LOADBOOL', 'LOADNIL', 'GETUPVAL', 'GETGLOBAL', 'GETTABLE', 'SETGLOBAL', 'SETUPVAL'] as const),
  ...(['SETTABLE', 'NEWTABLE', 'SELF', 'ADD', 'SUB', 'MUL', 'DIV', 'MOD', 'POW', 'UNM', 'NOT', 'LEN'] as const),
  ...(['CONCAT', 'JMP', 'EQ', 'LT', 'LE', 'TEST', 'TESTSET', 'CALL', 'TAILCALL', 'RETURN', 'FORLOOP'] as const),
  ...(['FORPREP', 'TFORLOOP', 'SETLIST', 'CLOSE', 'CLOSURE', 'VARARG'] as const),
];

/** An instruction has the operands `a`, `b` and `c`, or `a` and one of the wide ones. */
export interface Instruction {
  readonly op: (typeof OPCODES)[number];
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly bx: number;
  /** The index of the instruction that it jumps to. */
  readonly target: number;
}

export type Constant = undefined | boolean | number | Buffer;

/** A Lua function as Lua's compiler leaves it. */
export interface Prototype {
  readonly upvalues: number;
  readonly parameters: number;
  /** Whether its extra arguments go into the table `arg`, as in Lua 5.0. */
  readonly needsArgTable: boolean;
  readonly registers: number;
  readonly code: readonly Instruction[];
  readonly constants: readonly Constant[];
  readonly functions: readonly Prototype[];
}

export interface Bytecode {
  readonly main: Prototype;
  /** The number of instructions in all functions. */
  readonly instructions: number;
  /** All strings, including the names of variables. */
  readonly strings: ReadonlySet<string>;
}

/** Lua 5.1, little-endian, with 32-bit integers and sizes, and doubles. */
const HEADER = Buffer.from('1b4c75615100010404040800', 'hex');
const NEEDS_ARG_TABLE = 4;
const JUMP_BIAS = 2 ** 17 - 1;
const TYPE = { boolean: 1, number: 3, string: 4 } as const;

/** Decodes the result of `string.dump`. That comes from our own Lua, never from a client. */
export function readBytecode(dump: Buffer): Bytecode {
  assert(HEADER.equals(dump.subarray(0, HEADER.length)), 'Cannot read Lua bytecode: it has another format');
  const strings = new Set<string>();
  let at = HEADER.length;
  let instructions = 0;

  const take = (bytes: number): number => {
    at += bytes;
    return at - bytes;
  };
  const byte = (): number => dump[take(1)]!;
  const word = (): number => dump.readUInt32LE(take(4));
  const list = <T>(read: (index: number) => T): T[] => Array.from({ length: word() }, (_, i) => read(i));

  function string(): Buffer {
    // The length includes a final NUL.
    const bytes = dump.subarray(take(word()), at - 1);
    strings.add(bytes.toString('latin1'));
    return bytes;
  }

  function constant(): Constant {
    const type = byte();
    if (type === TYPE.boolean) return byte() !== 0;
    if (type === TYPE.number) return dump.readDoubleLE(take(8));
    return type === TYPE.string ? string() : undefined;
  }

  function prototype(): Prototype {
    // The name of the source, and the first and last line.
    string();
    take(8);
    const read = {
      upvalues: byte(),
      parameters: byte(),
      needsArgTable: (byte() & NEEDS_ARG_TABLE) !== 0,
      registers: byte(),
      code: list(index => decode(word(), index)),
      constants: list(constant),
      functions: list(prototype),
    };
    // Line numbers, local variables with their ranges, and the names of upvalues.
    take(4 * word());
    list(() => [string(), take(8)]);
    list(string);
    instructions += read.code.length;
    return read;
  }

  return { main: prototype(), instructions, strings };
}

function decode(word: number, index: number): Instruction {
  const bx = word >>> 14;
  return {
    op: OPCODES[word & 63]!,
    a: (word >>> 6) & 255,
    b: bx >>> 9,
    c: bx & 511,
    bx,
    target: index + 1 + bx - JUMP_BIAS,
  };
}
