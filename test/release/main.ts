/** `npm run test:release [-- SUITE...]`: the suites that `.ci/run` leaves out, at least on a slow machine. */
import { Argument, Command } from 'commander';
import { runSuites } from './run-suites.ts';
import { LANES, SUITES } from './suites.ts';

const LOG_FOLDER = '.cache/release';

const { args: names } = new Command('npm run test:release --')
  .description(`Runs test suites. Their output goes to ${LOG_FOLDER}.`)
  .addArgument(new Argument('[suites...]', 'by default all').choices(SUITES.map(({ name }) => name)))
  .parse();

const chosen = LANES.map(lane => lane.filter(({ name }) => names.length === 0 || names.includes(name)));
console.log(`Running ${chosen.flat().length} of ${SUITES.length} suites. Follow them in ${LOG_FOLDER}.`);
process.exitCode = (await runSuites(chosen, LOG_FOLDER, text => process.stdout.write(text))) ? 0 : 1;
