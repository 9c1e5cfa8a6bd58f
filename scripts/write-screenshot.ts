/** `npm run screenshot:write`: plays the README's demonstration, and saves the console as `docs/images/console.png`. */
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { chromium } from 'playwright-core';
import { DEADLINE_MS, Subprocess } from '../test/support/subprocess.ts';
import { CHROMIUM } from '../test/support/tools.ts';

const MAIN = fileURLToPath(new URL('../src/main.ts', import.meta.url));
const IMAGE = fileURLToPath(new URL('../docs/images/console.png', import.meta.url));
const WIDTH = 1_200;
/** Long enough for the console to show rates and latencies. */
const LOAD_MS = 15_000;

async function increment(client: Redis, durationMs: number): Promise<void> {
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) await client.incr('visits');
}

if (CHROMIUM === undefined) throw new Error('Cannot take the screenshot: chromium is not on the PATH');
const browser = await chromium.launch({ executablePath: CHROMIUM, args: ['--disable-background-networking'] });
const cluster = new Subprocess([process.execPath, MAIN, 'cluster', '--preset', 'redis']);
const client = new Redis(7002, '127.0.0.1', { lazyConnect: true });
try {
  const [, pid] = await cluster.printed(/ready: n1 on \S+ \(pid (\d+)\)/);
  const page = await browser.newPage({ viewport: { width: WIDTH, height: 800 }, colorScheme: 'light' });
  page.setDefaultTimeout(DEADLINE_MS);
  await page.goto('http://127.0.0.1:8002/');
  await increment(client, LOAD_MS);
  process.kill(Number(pid), 'SIGKILL');
  await increment(client, LOAD_MS);
  await page.getByRole('heading', { level: 1, name: 'n1 is down' }).waitFor();
  const { y, height } = (await page.locator('#keyspaces').boundingBox())!;
  await page.screenshot({ path: IMAGE, fullPage: true, clip: { x: 0, y: 0, width: WIDTH, height: y + height + 24 } });
} finally {
  client.disconnect();
  await Promise.all([browser.close(), cluster.end('SIGTERM')]);
}
