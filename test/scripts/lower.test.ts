import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { lower } from '../../scripts/bundle/lower.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** The chunks are the files `0.mjs`, `1.mjs` and so on. The last one defines `result`. */
type Case = readonly [name: string, chunks: readonly string[], result: unknown];

async function resultOf(chunks: readonly string[]): Promise<unknown> {
  const folder = temporaryDirectory();
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const [i, code] of chunks.entries()) writeFileSync(join(folder, `${i}.mjs`), code);
  return (await import(join(folder, `${chunks.length - 1}.mjs`))).result;
}

/** Runs the case as it is written and lowered. @returns the lowered code. */
async function expectSameResult([, bodies, result]: Case): Promise<string> {
  const chunks = bodies.with(-1, `${bodies.at(-1)}\nexport { result };`);
  const lowered = lower(chunks);
  expect(await resultOf(chunks)).toEqual(result);
  expect(await resultOf(lowered)).toEqual(result);
  return lowered.join('\n');
}

describe('Private members become properties', () => {
  it.for<Case>([
    [
      'as fields, methods and accessors, and in optional chains',
      [
        `class A {
          #n = 1;
          get #twice() { return 2 * this.#n; }
          set #twice(value) { this.#n = value / 2; }
          *#values(other) { yield this.#twice; yield other?.#n; }
          run() { this.#twice += 4; [this.#n] = [this.#n + 1]; return [...this.#values(), ...this.#values(this)]; }
        }
        const result = new A().run();`,
      ],
      [8, undefined, 8, 4],
    ],
    [
      'beside a public member of the same name',
      ['class A { #size = 1; get size() { return this.#size + 1; } } const result = new A().size;'],
      2,
    ],
    [
      'where a subclass in another chunk has the same names',
      [
        'class A { #x = 1; #f() { return 2; } a() { return [this.#x, this.#f()]; } } export { A };',
        `import { A } from './0.mjs';
        class B extends A { #x = 3; #f() { return 4; } b() { return [this.#x, this.#f()]; } }
        const result = [...new B().a(), ...new B().b()];`,
      ],
      [1, 2, 3, 4],
    ],
    [
      'where a nested class shadows one name of the outer class and uses another',
      [
        `class Outer {
          run() {
            const inner = new (class { #x = 3; read(outer) { return [this.#x, outer.#y, #x in outer]; } })();
            return [...inner.read(this), this.#x];
          }
          #x = 1;
          #y = 2;
        }
        const result = new Outer().run();`,
      ],
      [3, 2, false, 1],
    ],
    [
      'in the extends clause of a nested class, which sees the names of the outer class',
      [
        `class Outer {
          static #base = class { kind = 'base'; };
          static Inner = class extends Outer.#base { static #base; };
        }
        const result = new Outer.Inner().kind;`,
      ],
      'base',
    ],
    [
      'in brand checks',
      [
        `class A { #x; static has(o) { return #x in o; } }
        class B { #x; }
        const result = [new A(), new B(), { x: 1 }].map(A.has);`,
      ],
      [true, false, false],
    ],
    [
      'as static members',
      [
        `class A { static #n = 1; static #next() { return ++A.#n; } static { A.#next(); } static a() { return A.#next(); } }
        class B extends A { static #n = 10; static b() { return B.#n; } }
        const result = [B.a(), B.b(), A.a()];`,
      ],
      [3, 10, 4],
    ],
    [
      'and keep their order of initialization',
      [
        `const result = [];
        class A { #a = result.push('a'); b = result.push('b'); #c = result.push('c' + this.#a); constructor() { result.push('A'); } }
        class B extends A { #a = result.push('d'); constructor() { result.push('before'); super(); result.push('B'); } }
        new B();`,
      ],
      ['before', 'a', 'b', 'c2', 'A', 'd', 'B'],
    ],
    [
      'after text that is not ASCII',
      ["class A { text = 'é😀'; #n = this.text.length; n = this.#n; } const result = new A().n;"],
      3,
    ],
  ])('%s', async each => {
    expect(await expectSameResult(each)).not.toContain('#');
  });

  it('but not in strings, templates or regular expressions', async () => {
    const code = "class A { #x; all = ['this.#x', `this.#x`, /a.#x/.source]; } const result = new A().all;";
    await expectSameResult(['', [code], ['this.#x', 'this.#x', 'a.#x']]);
  });
});

describe('The declaration of a field', () => {
  it('is removed if the constructor assigns the field, even after it was read', async () => {
    const code = `class A { a; #b; early = this.#b; constructor() { this.#b = 2; this.a = this.#b + 1; } }
      const result = { ...new A() }.a + String(new A().early ?? 'none');`;
    const lowered = lower([`${code} export { result };`]);
    expect(await resultOf(lowered)).toBe('3none');
    expect(lowered[0]).not.toMatch(/ (a|b\$0);/);
  });

  it.for<Case>([
    ['has a value', ['class A { a = 1; constructor() { this.a = this.a + 1; } } const result = new A().a;'], 2],
    ['is static', ["class A { static a; constructor() { this.a = 1; } } const result = 'a' in A;"], true],
    [
      'is assigned only under a condition',
      ["class A { a; constructor(n) { if (n) this.a = n; } } const result = 'a' in new A();"],
      true,
    ],
    [
      'shares its name with a private field',
      ["class A { a; #a; constructor() { this.#a = 1; } } const result = 'a' in new A();"],
      true,
    ],
  ])('is kept if it %s', async each => {
    await expectSameResult(each);
  });
});

describe('A declaration that destructures an array literal', () => {
  it.for<Case>([
    ['in order', ['let n = 0; const [a, b] = [++n, ++n], c = ++n; const result = { a, b, c };'], { a: 1, b: 2, c: 3 }],
    ['with a comma operator', ['const [result, b] = [(1, 2), 3,];'], 2],
    [
      'in the head of a loop',
      ['const result = []; for (let [i, has] = [0, 0 in Array.of(1)]; i < 2; i++) result.push(has);'],
      [true, true],
    ],
    [
      'with private members and other such declarations in its values',
      [
        `class A { #x = 1; run() { const [a, b] = [this.#x, () => { const [c] = [this.#x]; return c; }]; return a + b(); } }
        const result = new A().run();`,
      ],
      2,
    ],
  ])('is split %s', async each => {
    expect(await expectSameResult(each)).not.toContain('] = [');
  });

  it.for<Case>([
    ['a default', ['const [result = 1] = [undefined];'], 1],
    ['a rest element', ['const [a, ...result] = [1, 2];'], [2]],
    ['a spread', ['const [a, result] = [...[1, 2], 3];'], 2],
    ['a hole', ['const [, result] = [1, 2];'], 2],
    ['more values than names', ['const result = []; const [a] = [1, result.push(2)];'], [2]],
    ['var, which can swap', ['var a = 1, b = 2; var [a, b] = [b, a]; const result = a * 10 + b;'], 21],
  ])('is kept with %s', async each => {
    expect(await expectSameResult(each)).toContain('] = [');
  });
});

describe('The body of a chunk moves into a function', () => {
  it.for<Case>([
    [
      'with renamed, default and namespace imports, and exports of imports',
      [
        'const a = 1, b = 2; export { a as b, b as default, a as c };',
        "import two, { b as a } from './0.mjs'; const sum = a + two; import * as all from './0.mjs'; export { all, sum as a };",
        "import { a, all } from './1.mjs'; const result = [a, all.c];",
      ],
      [3, 1],
    ],
    [
      'with hoisted functions, and variables that it does not export',
      [
        'let n = 0; next(); function next() { return ++n; } export { next };',
        "import { next } from './0.mjs'; const result = next(); // A last comment",
      ],
      2,
    ],
  ])('%s', async each => {
    expect(await expectSameResult(each)).toContain(') => {');
  });

  it.for(['n = 1', 'n++', '[n] = [1]', '({ a: n } = {})', 'for (n of []);'])('unless it exports n and has %s', code => {
    expect(() => lower([`let n = 0; function f() { ${code} } export { f, n };`])).toThrow(
      'Cannot export n from a chunk: it is reassigned',
    );
  });
});
