import { fuzz } from './fuzzer.ts';

// Usage: npm run fuzz:json -- [minutes] [first seed]. Prints a line each minute, so silence means a hang.
const [minutes = 60, firstSeed = 1] = process.argv.slice(2).map(Number);
const cpuMs = (): number => Math.round(process.cpuUsage().user / 1_000);
const startMs = performance.now();
let seed = firstSeed;
let selecting = 0;
let slowest = { seed, ms: 0 };
try {
  for (let minute = 1; minute <= minutes; minute++) {
    for (; performance.now() - startMs < 60_000 * minute; seed++) {
      const beforeMs = cpuMs();
      selecting += fuzz(seed);
      if (cpuMs() - beforeMs > slowest.ms) slowest = { seed, ms: cpuMs() - beforeMs };
    }
    console.log(JSON.stringify({ minute, cpuMs: cpuMs(), documents: seed - firstSeed, selecting, slowest }));
  }
} catch (cause) {
  throw new Error(`Seed ${seed} fails`, { cause });
}
