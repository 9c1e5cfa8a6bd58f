import type { Constant, Instruction, Prototype } from './bytecode.ts';
import { LuaString } from './lua-string.ts';
import { STEPS } from './meter.ts';
import { OPERATORS } from './operators.ts';
import type { LibraryTable, LuaFunction, Value } from './table.ts';

/*
 * Translates Lua's bytecode to JavaScript, instruction by instruction. The source consists only of the templates in this
 * file and of integers: a script's strings and numbers stay in the array `k`, and its variables have no names.
 *
 *     r3      register 3; if a closure captures it, a cell with the field `v`
 *     u0      the cell of upvalue 0
 *     f2      creates a closure of function 2 from its upvalues
 *     more    the results of the last call, or the extra arguments
 *     pc      the target of a jump, which is a `case` of the function's `switch`
 */

export interface Generated {
  readonly source: string;
  readonly constants: readonly Value[];
}

/** From this number on, an operand is a constant and not a register. */
const FIRST_CONSTANT = 256;
/** A table constructor stores its list items in groups of this size. */
const ITEMS_PER_SETLIST = 50;
const [STRING, MATH, POW] = [Buffer.from('string'), Buffer.from('math'), Buffer.from('pow')];
const ARITHMETIC = { ADD: '+', SUB: '-', MUL: '*', DIV: '/' } as const;
/** These decide whether the jump that follows them is taken, and form one statement with it. */
const WITH_JUMP: ReadonlySet<Instruction['op']> = new Set(['EQ', 'LT', 'LE', 'TEST', 'TESTSET', 'TFORLOOP']);

export function generate(main: Prototype): Generated {
  const unit: Unit = { functions: [], constants: [] };
  const name = new FunctionWriter(main, unit).write();
  const imports = `const {${Object.keys(OPERATORS)}}=operators;`;
  return {
    source: ['"use strict";', imports, ...unit.functions, `return ${name}();`].join('\n'),
    constants: unit.constants,
  };
}

/** @returns undefined if Node.js runs with `--disallow-code-generation-from-strings`. */
export function instantiate({ source, constants }: Generated, globals: LibraryTable): LuaFunction | undefined {
  try {
    return new Function('operators', 'k', 'globals', source)(OPERATORS, constants, globals);
  } catch (error) {
    if (error instanceof EvalError) return undefined;
    throw error;
  }
}

/** The output for all functions of a script. */
interface Unit {
  readonly functions: string[];
  readonly constants: Value[];
}

class FunctionWriter {
  readonly #prototype: Prototype;
  readonly #unit: Unit;
  readonly #constants: readonly string[];
  readonly #captured = new Set<number>();
  /** The instructions that start a basic block. */
  readonly #labels = new Set([0]);
  /** The register at which Lua would have put the values in `more`. */
  #moreAt = 0;

  constructor(prototype: Prototype, unit: Unit) {
    this.#prototype = prototype;
    this.#unit = unit;
    this.#constants = prototype.constants.map(value => this.#addConstant(value));
    for (const [pc, { op, c, target }] of prototype.code.entries()) {
      if (op === 'JMP' || op === 'FORLOOP' || op === 'FORPREP') this.#labels.add(target).add(pc + 1);
      if (op === 'LOADBOOL' && c !== 0) this.#labels.add(pc + 2);
      for (const capture of this.#capturesOf(pc)) if (capture.op === 'MOVE') this.#captured.add(capture.b);
    }
  }

  /** Adds the function to the unit. @returns its name. */
  write(): string {
    const { upvalues, parameters, registers, needsArgTable } = this.#prototype;
    const declarations = range(0, registers).map(i => {
      const value = i < parameters ? `args[${i}]` : 'undefined';
      return `r${i}=${this.#captured.has(i) ? `{v:${value}}` : value}`;
    });
    const body = needsArgTable
      ? 'fallBack();'
      : `let pc=0,more,${declarations};meter.left-=${STEPS.value * registers};for(;;)switch(pc){\n${this.#blocks()}}`;
    const name = `f${this.#unit.functions.length}`;
    this.#unit.functions.push(`const ${name}=(${range(0, upvalues).map(i => `u${i}`)})=>args=>{${body}};`);
    return name;
  }

  #blocks(): string {
    const { code } = this.#prototype;
    let text = '';
    for (let pc = 0; pc < code.length;) {
      const start = pc;
      let statements = '';
      do {
        statements += `${this.#statement(code[pc]!, pc)}\n`;
        pc += WITH_JUMP.has(code[pc]!.op) ? 2 : 1 + this.#capturesOf(pc).length;
      } while (pc < code.length && !this.#labels.has(pc));
      text += `case ${start}:meter.left-=${STEPS.instruction * (pc - start)};${statements}`;
    }
    return text;
  }

  #statement({ op, a, b, c, bx, target }: Instruction, pc: number): string {
    const r = (operand: number): string => this.#operand(operand);
    const jump = (): string => this.#goTo(this.#prototype.code[pc + 1]!.target, pc);
    const jumpIf = (condition: string, wanted: number, action = ''): string =>
      `if(${wanted === 0 ? '!' : ''}(${condition})){${action}${jump()}}`;
    switch (op) {
      case 'MOVE':
        return `${r(a)}=${r(b)};`;
      case 'LOADK':
        return `${r(a)}=${this.#constants[bx]};`;
      case 'LOADBOOL':
        return `${r(a)}=${b !== 0};${c === 0 ? '' : this.#goTo(pc + 2, pc)}`;
      case 'LOADNIL':
        return this.#assign(a, b + 1 - a, () => 'undefined');
      case 'GETUPVAL':
        return `${r(a)}=u${b}.v;`;
      case 'SETUPVAL':
        return `u${b}.v=${r(a)};`;
      case 'GETGLOBAL':
        return `${r(a)}=get(globals,${this.#constants[bx]});`;
      case 'SETGLOBAL':
        return 'fallBack();';
      case 'GETTABLE':
        return `${r(a)}=get(${r(b)},${r(c)});`;
      case 'SETTABLE':
        return `set(${r(a)},${r(b)},${r(c)});`;
      case 'NEWTABLE':
        return `${r(a)}=newTable(${sizeOf(b)},${sizeOf(c)});`;
      case 'SETLIST':
        return `setList(${r(a)},${(c - 1) * ITEMS_PER_SETLIST},${this.#list(a + 1, b === 0 ? -1 : b)});`;
      case 'SELF':
        return `${r(a + 1)}=${r(b)};${r(a)}=method(${r(b)},${r(c)},${this.#global(STRING)});`;
      case 'ADD':
      case 'SUB':
      case 'MUL':
      case 'DIV':
        return `${r(a)}=toNumber(${r(b)})${ARITHMETIC[op]}toNumber(${r(c)});`;
      case 'MOD':
        return `${r(a)}=modulo(toNumber(${r(b)}),toNumber(${r(c)}));`;
      case 'POW':
        return `${r(a)}=call(get(${this.#global(MATH)},${this.#addConstant(POW)}),[${r(b)},${r(c)}])[0];`;
      case 'UNM':
        return `${r(a)}=-toNumber(${r(b)});`;
      case 'NOT':
        return `${r(a)}=!(${isTrue(r(b))});`;
      case 'LEN':
        return `${r(a)}=length(${r(b)});`;
      case 'CONCAT':
        return `${r(a)}=concat(${this.#list(b, c + 1 - b)});`;
      case 'JMP':
        return this.#goTo(target, pc);
      case 'EQ':
        return jumpIf(`equal(${r(b)},${r(c)})`, a);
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
        return `more=call(${r(a)},${this.#list(a + 1, b - 1)});${this.#takeMore(a, c - 1)}`;
      case 'VARARG':
        return `more=args.slice(${this.#prototype.parameters});${this.#takeMore(a, b - 1)}`;
      case 'RETURN':
        return `return ${this.#list(a, b - 1)};`;
      case 'FORPREP':
        return `${this.#assign(a, 3, i => `toNumber(${r(a + i)})`)}${r(a)}-=${r(a + 2)};${this.#goTo(target, pc)}`;
      case 'FORLOOP': {
        const continues = `${r(a + 2)}>0?${r(a)}<=${r(a + 1)}:${r(a + 1)}<=${r(a)}`;
        return `${r(a)}+=${r(a + 2)};if(${continues}){${r(a + 3)}=${r(a)};${this.#goTo(target, pc)}}`;
      }
      case 'TFORLOOP': {
        const step = `more=call(${r(a)},${this.#list(a + 1, 2)});${this.#takeMore(a + 3, c)}`;
        return step + jumpIf(`${r(a + 3)}!==undefined`, 1, `${r(a + 2)}=${r(a + 3)};`);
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
    const cells = this.#capturesOf(pc).map(({ op, b }) => `${op === 'MOVE' ? 'r' : 'u'}${b}`);
    const steps = STEPS.allocation + cells.length * (STEPS.allocation + this.#captured.size);
    return `meter.left-=${steps};${this.#operand(register)}=${name}(${cells});`;
  }

  /** The pseudo-instructions after a `CLOSURE`, which name its upvalues. */
  #capturesOf(pc: number): readonly Instruction[] {
    const { code, functions } = this.#prototype;
    const { op, bx } = code[pc]!;
    return op === 'CLOSURE' ? code.slice(pc + 1, pc + 1 + functions[bx]!.upvalues) : [];
  }

  #goTo(target: number, pc: number): string {
    return `${target <= pc ? 'meter.spend(0);' : ''}pc=${target};continue;`;
  }

  #operand(operand: number): string {
    if (operand >= FIRST_CONSTANT) return this.#constants[operand - FIRST_CONSTANT]!;
    return this.#captured.has(operand) ? `r${operand}.v` : `r${operand}`;
  }

  #addConstant(constant: Constant): string {
    const value = Buffer.isBuffer(constant) ? LuaString.ofBytes(constant, 0, constant.length) : constant;
    return `k[${this.#unit.constants.push(value) - 1}]`;
  }

  #global(name: Buffer): string {
    return `get(globals,${this.#addConstant(name)})`;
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
    return (count > 1 ? `meter.left-=${count};` : '') + assignments.join('');
  }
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
