// @module-tag heavy
import { describe, expect, it } from 'vitest';
import { uncoveredCommands } from '../container/coverage.ts';
import { runScenario, SERVER_FLAGS, type SmallNode } from '../container/run-scenario.ts';
import { SCENARIOS } from '../container/scenarios.ts';
import { freePortRange } from '../support/free-ports.ts';
import { LONG_ONLY, SLOW } from '../support/long.ts';
import { type CoterieProcess, startCoterie } from './coterie-process.ts';
import { temporaryDir } from './server-process.ts';

/** Half the heap of a container of 512 MiB. `npm run test:container` runs all cases in a real one. */
const ENVIRONMENT = { NODE_OPTIONS: '--max-old-space-size=128' };

async function smallNode(): Promise<SmallNode> {
  const [dir, port] = [temporaryDir(), await freePortRange(1)];
  let server: CoterieProcess | undefined;
  const kill = async (): Promise<void> => void (await server?.end('SIGKILL'));
  const start = async (): Promise<void> => {
    server = startCoterie(['server', '--dir', dir, '--port', String(port), ...SERVER_FLAGS], ENVIRONMENT);
    await server.printed(/Ready to accept connections/);
  };
  return { port, start, kill };
}

describe('the most expensive form of a command', () => {
  it('has a case, or a reason why it needs none', () => {
    expect(uncoveredCommands()).toEqual([]);
  });

  for (const [name, only, options] of [
    ['json', /NUMINCRBY|\.a\.a/, SLOW],
    ['sets', /ZUNION/, LONG_ONLY],
  ] as const)
    it(`runs or is refused on a small heap, and the node restarts: ${name}`, options, async () => {
      const scenario = SCENARIOS.find(each => each.name === name)!;
      const cases = scenario.cases.filter(each => only.test(each.name));
      expect(cases).not.toEqual([]);
      expect(await runScenario(await smallNode(), { ...scenario, cases }, () => {})).toEqual([]);
    });
});
