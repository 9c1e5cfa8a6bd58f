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

it.each(['KEEPREF', 'DELREF', 'ACKED'])('%s trims large entries up to a LIMIT below 100', policy => {
  const machine = testMachine();
  for (let i = 0; i < 50; i++) runOn(machine, ['XADD', 's', '*', 'f', 'x'.repeat(5_000)]);
  expect(runOn(machine, ['XTRIM', 's', 'MAXLEN', '~', '20', 'LIMIT', '7', policy])).toBe(':7\r\n');
});

it('ACKED finds the acknowledged entries in a backlog without visiting all of it', () => {
  const machine = testMachine();
  const run = (line: string): string => runOn(machine, line.split(' '));
  for (let id = 1; id <= 3_000; id++) run(`XADD s ${id} f v`);
  for (const line of ['XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >', 'XDEL s 5', 'XACK s g 6 1002 2001'])
    run(line);
  const { work } = machine.databases.shared;
  const { visited } = work;
  expect(run('XTRIM s MAXLEN 10 ACKED')).toBe(':3\r\n');
  expect(work.visited - visited).toBeLessThan(1_000);
});
