import { expect, it } from 'vitest';
import { runOn, testMachine } from './test-machine.ts';

it.each([
  { valueBytes: 10, version: 5, longest: 119 },
  { valueBytes: 100, version: 5, longest: 29 },
  { valueBytes: 5_000, version: 5, longest: 20 },
  { valueBytes: 5_000, version: 4, longest: 119 },
] as const)(
  'MAXLEN ~ 20 keeps up to $longest entries of $valueBytes bytes in log version $version',
  ({ valueBytes, version, longest }) => {
    const machine = testMachine();
    const lengths = Array.from({ length: 250 }, () => {
      runOn(machine, ['XADD', 's', 'MAXLEN', '~', '20', '*', 'f', 'x'.repeat(valueBytes)], version);
      return Number(runOn(machine, ['XLEN', 's'], version).slice(1));
    });
    expect([Math.min(...lengths.slice(20)), Math.max(...lengths)]).toEqual([20, longest]);
  },
);
