import { fuzz } from './fuzzer.ts';

const COMMANDS_PER_SEED = 2_000;

// Usage: npm run fuzz:search -- [minutes] [first seed]. Prints a line each minute, so silence means a hang.
const [minutes = 10, firstSeed = 1] = process.argv.slice(2).map(Number);
let [seed, succeeded] = [firstSeed, 0];
for (let minute = 1; minute <= minutes; minute++) {
  while (performance.now() < 60_000 * minute) succeeded += fuzz(seed++, COMMANDS_PER_SEED);
  console.log(JSON.stringify({ minute, commands: COMMANDS_PER_SEED * (seed - firstSeed), succeeded }));
}
