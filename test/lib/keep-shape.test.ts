import { execFileSync } from 'node:child_process';
import { expect, it } from 'vitest';

const MODULE = new URL('../../src/lib/keep-shape.ts', import.meta.url);

/** Whether a function that uses a short-lived object is still optimized after full garbage collections. */
function staysOptimized(setup: string): boolean {
  const program = `import { keepShape } from '${MODULE}';
    class Point { constructor(x) { this.x = x; } }
    const read = point => point.x;
    ${setup};
    (() => {
      %PrepareFunctionForOptimization(read);
      read(new Point(1));
      %OptimizeFunctionOnNextCall(read);
      read(new Point(2));
    })();
    for (let i = 0; i < 5; i++) gc();
    console.log(%ActiveTierIsTurbofan(read));`;
  const flags = ['--allow-natives-syntax', '--expose-gc', '--input-type=module'];
  return String(execFileSync(process.execPath, [...flags, '--eval', program])).trim() === 'true';
}

it('optimized code survives garbage collections only if an instance is kept', () => {
  expect([staysOptimized(''), staysOptimized('keepShape(new Point(0))')]).toEqual([false, true]);
});
