/**
 * Runs the most expensive form of each command on a full node in a container of 512 MiB.
 *
 *     npm run test:container -- [SCENARIO...] [--only REGEX] [--port PORT]
 */

import { execFileSync, spawnSync } from 'node:child_process';
import { parseArgs } from 'node:util';
import { bundleProgram } from '../../scripts/bundle.ts';
import { pathOf } from '../support/read-file.ts';
import { DEADLINE_MS, Subprocess } from '../support/subprocess.ts';
import { uncoveredCommands } from './coverage.ts';
import { runScenario, SERVER_FLAGS, type SmallNode } from './run-scenario.ts';
import { SCENARIOS } from './scenarios.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: 'string', default: '' }, port: { type: 'string', default: '7731' } },
});
const FOLDER = `.cache/container-${values.port}`;

function docker(...args: readonly string[]): string {
  return execFileSync('docker', args, { encoding: 'utf8' }).trim();
}

/** The checkout, mounted into the base of the image. */
class Container implements SmallNode {
  readonly port = Number(values.port);
  readonly #id = docker(
    ...'create --memory 512m --memory-swap 512m --network host --volume /data --volume'.split(' '),
    `${pathOf('.')}:/app:ro`,
    ...`node:24-bookworm-slim node /app/${FOLDER}/main.js server --dir /data --port ${this.port}`.split(' '),
    ...SERVER_FLAGS,
  );
  process: Subprocess | undefined;

  async start(): Promise<void> {
    this.process = new Subprocess(['docker', 'start', '--attach', this.#id]);
    await this.process.printed(/Ready to accept connections/, 10 * DEADLINE_MS);
  }

  async kill(): Promise<void> {
    spawnSync('docker', ['kill', this.#id]);
    await this.process?.ended;
  }

  /** The most resident memory since the last call. */
  takePeakMib(): number {
    const status = docker('exec', this.#id, 'sh', '-c', 'cat /proc/1/status && echo 5 > /proc/1/clear_refs');
    return Math.round(Number(/VmHWM:\s*(\d+)/.exec(status)![1]) / 1_024);
  }

  remove(): void {
    spawnSync('docker', ['rm', '--force', '--volumes', this.#id]);
  }
}

let container: Container | undefined;
process.on('exit', () => container?.remove());
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(2));

const failures = uncoveredCommands().map(name => `${name} has neither a case nor a reason in coverage.ts`);
await bundleProgram(pathOf(FOLDER));
for (const name of positionals.length > 0 ? positionals : SCENARIOS.map(each => each.name)) {
  const scenario = SCENARIOS.find(each => each.name === name);
  if (scenario === undefined) throw new Error(`There is no scenario ${name}`);
  const cases = scenario.cases.filter(each => new RegExp(values.only).test(each.name));
  if (cases.length === 0) continue;
  container = new Container();
  const report = (line: string): void =>
    console.log(`${Math.round(process.uptime())} s  ${container!.takePeakMib()} MiB  ${line}`);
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
