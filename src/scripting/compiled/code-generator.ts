import type { Constant, Instruction, Prototype } from './bytecode.ts';
import { ControlFlow } from './control-flow.ts';
import { LuaString } from './lua-string.ts';
import { STEPS } from './meter.ts';
import { OPERATORS } from './operators.ts';
import type { LibraryTable, LuaFunction, Value } from './table.ts';

/*
 * Translates Lua's bytecode to JavaScript, instruction by instruction. The source consists only of the templates in this
 * file and of integers: a script's strings and numbers are passed in an array, and its variables have no names.
 *
 *     r3      register 3; if a closure captures it, a cell with the field `v`
 *     m3      the cell of a register of the main function, if all runs share it
 *     u0      the cell of upvalue 0
 *     k5      constant 5. Globals and the fields of libraries never change, so they are constants too
 *     f2      creates a closure of function 2 from its upvalues
 *     c2      a closure of function 2 that all runs share
 *     more    the results of the last call, or the extra arguments
 *     steps   what the meter has yet to be charged. It is settled at each call, repetition and return
 */

export interface Generated {
  readonly source: string;
  readonly constants: readonly Value[];
}

/** From this number on, an operand is a constant and not a register. */
const FIRST_CONSTANT = 256;
/** A table constructor stores its list items in groups of this size. */
const ITEMS_PER_SETLIST = 50;
const ARITHMETIC = { ADD: '+', SUB: '-', MUL: '*', DIV: '/' } as const;
/** These decide whether the jump that follows them is taken, and form one statement with it. */
const WITH_JUMP: ReadonlySet<Instruction['op']> = new Set(['EQ', 'LT', 'LE', 'TEST', 'TESTSET', 'TFORLOOP']);

export function generate(main: Prototype, globals: LibraryTable): Generated {
  const unit: Unit = { globals, functions: [], closures: [], constants: [] };
  const writer = new FunctionWriter(main, unit, true);
  const name = writer.write();
  const constants = unit.constants.map((_, i) => `k${i}`);
  const cells = writer.sharedCells;
  // The values would keep the run's log entry in memory.
  const clear = cells.map(cell => `${cell}.v=undefined;`).join('');
  return {
    source: [
      `"use strict";const {${Object.keys(OPERATORS)}}=operators,[${constants}]=k;`,
      ...cells.map(cell => `const ${cell}={v:undefined};`),
      ...unit.functions,
      ...unit.closures,
      `const main=${name}();return args=>{try{return main(args);}finally{${clear}}};`,
    ].join('\n'),
    constants: unit.constants,
  };
}

/** @returns undefined if Node.js runs with `--disallow-code-generation-from-strings`. */
export function instantiate({ source, constants }: Generated): LuaFunction | undefined {
  try {
    return new Function('operators', 'k', source)(OPERATORS, constants);
  } catch (error) {
    if (error instanceof EvalError) return undefined;
    throw error;
  }
}

/** The output for all functions of a script. */
interface Unit {
  readonly globals: LibraryTable;
  readonly functions: string[];
  readonly closures: string[];
  readonly constants: Value[];
}

class FunctionWriter {
  readonly #prototype: Prototype;
  readonly #unit: Unit;
  readonly #constants: readonly Value[];
  /** The names of the constants that are in use. */
  readonly #names: string[] = [];
  readonly #flow = new ControlFlow();
  readonly #captured = new Set<number>();
  readonly #isMain: boolean;
  /**
   * The main function is never active twice, so its variables that live until the end need no new cells in each run. Nor
   * do most scripts' functions need new closures then. The cells of the registers below this one are shared.
   */
  #sharedBelow: number;
  /** The instructions that start a basic block. */
  readonly #labels = new Set([0]);
  readonly #loops: (readonly [first: number, last: number])[] = [];
  /** The register at which Lua would have put the values in `more`. */
  #moreAt = 0;
  /** The first instruction of the current block, and the cost of its instructions. */
  #blockStart = 0;
  #blockSteps = 0;

  constructor(prototype: Prototype, unit: Unit, isMain = false) {
    this.#isMain = isMain;
    this.#sharedBelow = isMain ? prototype.registers : 0;
    this.#prototype = prototype;
    this.#unit = unit;
    this.#constants = prototype.constants.map(luaValueOf);
    for (const [pc, { op, a, c, target }] of prototype.code.entries()) {
      if (op === 'CLOSE') this.#sharedBelow = Math.min(this.#sharedBelow, a);
      if (op === 'JMP' || op === 'FORLOOP' || op === 'FORPREP') this.#labels.add(target).add(pc + 1);
      if ((op === 'JMP' || op === 'FORLOOP') && target <= pc) this.#loops.push([target, pc]);
      if (op === 'LOADBOOL' && c !== 0) this.#labels.add(pc + 2);
      for (const capture of this.#capturesOf(pc)) if (capture.op === 'MOVE') this.#captured.add(capture.b);
    }
  }

  get sharedCells(): string[] {
    return [...this.#captured].filter(i => this.#isShared(i)).map(i => this.#cell(i));
  }

  /** Adds the function to the unit. @returns its name. */
  write(): string {
    const { upvalues, parameters, registers, needsArgTable } = this.#prototype;
    const declarations = range(0, registers)
      .filter(i => !this.#isShared(i))
      .map(i => {
        const value = i < parameters ? `args[${i}]` : 'undefined';
        return `r${i}=${this.#captured.has(i) ? `{v:${value}}` : value}`;
      });
    const blocks = needsArgTable ? undefined : this.#blocks();
    const body =
      blocks === undefined
        ? 'fallBack();'
        : `let ${[`steps=${STEPS.value * registers}`, 'more', ...declarations]};\n${blocks}`;
    const name = `f${this.#unit.functions.length}`;
    this.#unit.functions.push(`const ${name}=(${range(0, upvalues).map(i => `u${i}`)})=>args=>{${body}};`);
    return name;
  }

  #blocks(): string | undefined {
    const { code } = this.#prototype;
    for (let pc = 0; pc < code.length;) {
      this.#blockStart = pc;
      this.#blockSteps = 0;
      let statements = '';
      do {
        statements += `${this.#statement(pc)}\n`;
        pc += this.#widthOf(pc);
      } while (pc < code.length && !this.#labels.has(pc));
      this.#flow.add(this.#blockStart, `steps+=${this.#blockSteps};${statements}`);
    }
    return this.#flow.nest();
  }

  /** The number of instructions that form the statement. */
  #widthOf(pc: number): number {
    return WITH_JUMP.has(this.#prototype.code[pc]!.op) ? 2 : 1 + this.#capturesOf(pc).length;
  }

  #statement(pc: number): string {
    const { op, a, b, c, bx, target } = this.#prototype.code[pc]!;
    this.#blockSteps += STEPS.instruction * this.#widthOf(pc);
    const r = (operand: number): string => this.#operand(operand);
    const number = (operand: number): string =>
      typeof this.#constantAt(operand) === 'number' ? r(operand) : `toNumber(${r(operand)})`;
    const jump = (): string => this.#goTo(this.#prototype.code[pc + 1]!.target);
    const jumpIf = (condition: string, wanted: number, action = ''): string =>
      `if(${wanted === 0 ? '!' : ''}(${condition})){${action}${jump()}}`;
    switch (op) {
      case 'MOVE':
        return `${r(a)}=${r(b)};`;
      case 'LOADK':
        return `${r(a)}=${r(FIRST_CONSTANT + bx)};`;
      case 'LOADBOOL':
        return `${r(a)}=${b !== 0};${c === 0 ? '' : this.#goTo(pc + 2)}`;
      case 'LOADNIL':
        return this.#assign(a, b + 1 - a, () => 'undefined');
      case 'GETUPVAL':
        return `${r(a)}=u${b}.v;`;
      case 'SETUPVAL':
        return `u${b}.v=${r(a)};`;
      case 'GETGLOBAL':
        return `${r(a)}=${this.#field(this.#unit.globals, this.#constants[bx])};`;
      case 'SETGLOBAL':
        return 'fallBack();';
      case 'GETTABLE':
        return `${r(a)}=${this.#lookup(pc)};`;
      case 'SETTABLE':
        return `set(${r(a)},${r(b)},${r(c)});`;
      case 'NEWTABLE':
        return `${r(a)}=newTable(${sizeOf(b)},${sizeOf(c)});`;
      case 'SETLIST':
        return `setList(${r(a)},${(c - 1) * ITEMS_PER_SETLIST},${this.#list(a + 1, b === 0 ? -1 : b)});`;
      case 'SELF':
        return `${r(a + 1)}=${r(b)};${r(a)}=method(${r(b)},${r(c)},${this.#constant(this.#unit.globals.get('string'))});`;
      case 'ADD':
      case 'SUB':
      case 'MUL':
      case 'DIV':
        return `${r(a)}=${number(b)}${ARITHMETIC[op]}${number(c)};`;
      case 'MOD':
        return `${r(a)}=modulo(${number(b)},${number(c)});`;
      case 'POW': {
        const pow = (this.#unit.globals.get('math') as LibraryTable).get('pow');
        return this.#call(this.#constant(pow), `[${r(b)},${r(c)}]`, a, 1);
      }
      case 'UNM':
        return `${r(a)}=-toNumber(${r(b)});`;
      case 'NOT':
        return `${r(a)}=!(${isTrue(r(b))});`;
      case 'LEN':
        return `${r(a)}=length(${r(b)});`;
      case 'CONCAT':
        return `${r(a)}=concat(${this.#list(b, c + 1 - b)});`;
      case 'JMP':
        return this.#goTo(target);
      case 'EQ': {
        const mayBeString = (operand: number): boolean =>
          operand < FIRST_CONSTANT || this.#constantAt(operand) instanceof LuaString;
        return jumpIf(mayBeString(b) && mayBeString(c) ? `equal(${r(b)},${r(c)})` : `${r(b)}===${r(c)}`, a);
      }
      case 'LT':
        return jumpIf(`less(${r(b)},${r(c)})`, a);
      case 'LE':
        return jumpIf(`lessOrEqual(${r(b)},${r(c)})`, a);
      case 'TEST':
        return jumpIf(isTrue(r(a)), c);
      case 'TESTSET':
        return jumpIf(isTrue(r(b)), c, `${r(a)}=${r(b)};`);
      case 'CALL':
      case 'TAILCALL':
        return this.#call(r(a), this.#list(a + 1, b - 1), a, c - 1);
      case 'VARARG':
        return `more=args.slice(${this.#prototype.parameters});${this.#takeMore(a, b - 1)}`;
      case 'RETURN':
        return `meter.left-=steps;return ${b === 2 ? r(a) : this.#list(a, b - 1)};`;
      case 'FORPREP':
        return `${this.#assign(a, 3, i => `toNumber(${r(a + i)})`)}${r(a)}-=${r(a + 2)};${this.#goTo(target)}`;
      case 'FORLOOP': {
        const continues = `${r(a + 2)}>0?${r(a)}<=${r(a + 1)}:${r(a + 1)}<=${r(a)}`;
        return `${r(a)}+=${r(a + 2)};if(${continues}){${r(a + 3)}=${r(a)};${this.#jump(target)}}`;
      }
      case 'TFORLOOP': {
        const step = this.#call(r(a), this.#list(a + 1, 2), a + 3, c);
        return `${step}if(${r(a + 3)}!==undefined){${r(a + 2)}=${r(a + 3)};${this.#jump(this.#bodyOf(pc)!)}}`;
      }
      case 'CLOSE':
        // Existing closures keep the old cells.
        return [...this.#captured].map(i => (i < a ? '' : `r${i}={v:r${i}.v};`)).join('');
      case 'CLOSURE':
        return this.#closure(a, bx, pc);
    }
  }

  #closure(register: number, index: number, pc: number): string {
    const name = new FunctionWriter(this.#prototype.functions[index]!, this.#unit).write();
    const captures = this.#capturesOf(pc);
    const created = `${name}(${captures.map(({ op, b }) => (op === 'MOVE' ? this.#cell(b) : `u${b}`))})`;
    this.#blockSteps += STEPS.allocation + captures.length * (STEPS.allocation + this.#captured.size);
    // Each round of a loop creates a closure that is not equal to the others.
    if (!this.#isMain || this.#isInLoop(pc) || !captures.every(({ b }) => this.#isShared(b)))
      return `${this.#operand(register)}=${created};`;
    const shared = `c${name.slice(1)}`;
    this.#unit.closures.push(`const ${shared}=${created};`);
    return `${this.#operand(register)}=${shared};`;
  }

  #isInLoop(pc: number): boolean {
    return this.#loops.some(([start, end]) => start <= pc && pc <= end);
  }

  #isShared(register: number): boolean {
    return register < this.#sharedBelow && this.#captured.has(register);
  }

  #cell(register: number): string {
    return `${this.#isShared(register) ? 'm' : 'r'}${register}`;
  }

  /** The pseudo-instructions after a `CLOSURE`, which name its upvalues. */
  #capturesOf(pc: number): readonly Instruction[] {
    const { code, functions } = this.#prototype;
    const { op, bx } = code[pc]!;
    return op === 'CLOSURE' ? code.slice(pc + 1, pc + 1 + functions[bx]!.upvalues) : [];
  }

  /** A `for` loop starts with a jump to its test, at its end. That gets a copy of the test, to enter the loop at its top. */
  #goTo(target: number): string {
    const body = this.#bodyOf(target);
    if (body === undefined || body <= this.#blockStart) return this.#jump(target);
    return this.#statement(target) + this.#jump(target + this.#widthOf(target));
  }

  /** If the instruction is the test of a `for` loop, the start of the loop's body. */
  #bodyOf(pc: number): number | undefined {
    const { code } = this.#prototype;
    const { op, target } = code[pc]!;
    return op === 'FORLOOP' ? target : op === 'TFORLOOP' ? code[pc + 1]!.target : undefined;
  }

  #jump(target: number): string {
    return (
      (target <= this.#blockStart ? 'meter.spend(steps);steps=0;' : '') + this.#flow.jump(this.#blockStart, target)
    );
  }

  /** @param first and `count` as for `#takeMore`. */
  #call(callee: string, args: string, first: number, count: number): string {
    const results = `call(${callee},${args},steps)`;
    if (count === 0) return `first(${results});steps=0;`;
    if (count === 1) return `${this.#operand(first)}=first(${results});steps=0;`;
    return `more=all(${results});steps=0;${this.#takeMore(first, count)}`;
  }

  /** The expression of a `GETTABLE`. */
  #lookup(pc: number): string {
    const { b, c } = this.#prototype.code[pc]!;
    const key = this.#constantAt(c);
    if (!(key instanceof LuaString)) return `get(${this.#operand(b)},${this.#operand(c)})`;
    const previous = pc > this.#blockStart ? this.#prototype.code[pc - 1]! : undefined;
    const name = previous?.op === 'GETGLOBAL' && previous.a === b ? this.#constants[previous.bx] : undefined;
    const global = name instanceof LuaString ? this.#unit.globals.get(name.text) : undefined;
    return global instanceof Map ? this.#field(global, key) : `getField(${this.#operand(b)},${this.#operand(c)})`;
  }

  #field(library: LibraryTable, name: Value): string {
    const value = library.get((name as LuaString).text);
    return value === undefined ? 'fallBack()' : this.#constant(value);
  }

  #operand(operand: number): string {
    if (operand < FIRST_CONSTANT) return this.#captured.has(operand) ? `${this.#cell(operand)}.v` : `r${operand}`;
    this.#names[operand - FIRST_CONSTANT] ??= this.#constant(this.#constantAt(operand));
    return this.#names[operand - FIRST_CONSTANT]!;
  }

  /** Undefined also for a register. */
  #constantAt(operand: number): Value {
    return operand < FIRST_CONSTANT ? undefined : this.#constants[operand - FIRST_CONSTANT];
  }

  #constant(value: Value): string {
    return `k${this.#unit.constants.push(value) - 1}`;
  }

  /** An array of consecutive registers. @param count −1 for all up to `more`, and those. */
  #list(first: number, count: number): string {
    if (count >= 0) return `[${range(first, count).map(i => this.#operand(i))}]`;
    return first === this.#moreAt ? 'more' : `append(${this.#list(first, this.#moreAt - first)},more)`;
  }

  /** Moves `more` into registers. @param count −1 leaves it for the next `#list`. */
  #takeMore(first: number, count: number): string {
    this.#moreAt = first;
    return count < 0 ? '' : this.#assign(first, count, i => `more[${i}]`);
  }

  #assign(first: number, count: number, valueAt: (index: number) => string): string {
    const assignments = range(0, count).map(i => `${this.#operand(first + i)}=${valueAt(i)};`);
    if (count > 1) this.#blockSteps += count;
    return assignments.join('');
  }
}

function luaValueOf(constant: Constant): Value {
  return Buffer.isBuffer(constant) ? LuaString.ofBytes(constant, 0, constant.length) : constant;
}

function isTrue(value: string): string {
  return `${value}!==undefined&&${value}!==false`;
}

/** Decodes a size in Lua's 8-bit floating-point format. */
function sizeOf(encoded: number): number {
  return encoded < 8 ? encoded : (8 + (encoded & 7)) << ((encoded >>> 3) - 1);
}

function range(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, i) => first + i);
}
