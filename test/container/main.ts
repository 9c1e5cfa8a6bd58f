/**
 * Runs the most expensive form of each command on a full node in a container of 512 MiB. The scenario `cluster` writes
 * the largest values through three such nodes at once.
 *
 *     npm run test:container -- [SCENARIO...] [--only REGEX] [--port PORT]
 */

import { parseArgs } from 'node:util';
import { bundleProgram } from '../../scripts/bundle.ts';
import { pathOf } from '../support/read-file.ts';
import { Container } from './container.ts';
import { uncoveredCommands } from './coverage.ts';
import { writeLargestValues } from './largest-values.ts';
import { runScenario, SERVER_FLAGS } from './run-scenario.ts';
import { SCENARIOS } from './scenarios.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string', default: '' }, port: { type: 'string', default: '7731' } },
});
const FOLDER = `.cache/container-${values.port}`;

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(2));

const failures = uncoveredCommands().map(name => `${name} has neither a case nor a reason in coverage.ts`);
await bundleProgram(pathOf(FOLDER));
for (const name of positionals.length > 0 ? positionals : [...SCENARIOS.map(each => each.name), 'cluster']) {
  if (name === 'cluster') {
    if (values.only === '') failures.push(...(await writeLargestValues(FOLDER, Number(values.port))));
    continue;
  }
  const scenario = SCENARIOS.find(each => each.name === name);
  if (scenario === undefined) throw new Error(`There is no scenario ${name}`);
  const cases = scenario.cases.filter(each => new RegExp(values.only).test(each.name));
  if (cases.length === 0) continue;
  const container = new Container(FOLDER, Number(values.port), ['server', '--dir', '/data', ...SERVER_FLAGS]);
  const report = (line: string): void =>
    console.log(`${Math.round(process.uptime())} s  ${container.takePeakMib()} MiB  ${line}`);
  console.log(name);
  try {
    failures.push(...(await runScenario(container, { ...scenario, cases }, report)));
    report('restarted');
  } catch (error) {
    failures.push(`${name}: ${(error as Error).message}`);
    console.log(`  FAILED ${(error as Error).message}\n${container.process?.tail}`);
  }
  container.remove();
}
console.log(failures.length === 0 ? 'All cases passed.' : `Failed:\n${failures.join('\n')}`);
process.exitCode = failures.length === 0 ? 0 : 1;
