// @module-tag slow
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { coterie } from '../../cli/coterie-process.ts';
import { launchBrowser, openPage } from '../../io/http/console/browser.ts';
import { seriesIn } from '../../node/metrics/scraped.ts';
import { CHROMIUM } from '../../support/tools.ts';
import { until } from '../../support/until.ts';
import { Shop } from './shop.ts';
import { INDEXES, TwoRegions } from './two-regions.ts';

/** `npm run test:regions` sets 120. Otherwise the partition lasts only as long as the checks during it. */
const PARTITION_SECONDS = Number(process.env['PARTITION_SECONDS'] ?? 0);
const ROUND_TRIP_MS = Number(process.env['ROUND_TRIP_MS'] ?? 80);
/** A busy machine cannot keep the nodes' default of 500 ms. */
const REQUEST_TIMEOUT = process.env['REQUEST_TIMEOUT'] ?? '10s';
/** At the default rates, six nodes that catch up on one machine starve their clients. */
const CATCH_UP_RATES = PARTITION_SECONDS > 0 ? ['--hint-replay-rate', '700', '--repair-rate', '512kb'] : [];
const DATABASES = [0, 1];
/** The indexes of one node in each region. */
const [EU, US] = [0, 3];
const LARGE_BYTES = 512 << 10;

// The tests are consecutive steps, and share the cluster and the shops.
describe('a shop in two regions', () => {
  const regions = new TwoRegions(ROUND_TRIP_MS);
  const shops = DATABASES.map(() => new Shop());
  const largeValues = new Map<string, Buffer>();
  /** By database: a session that has written during the partition. */
  const tokens: string[] = [];
  let cutMs = 0;

  beforeAll(async () => {
    await regions.start(['--request-timeout', REQUEST_TIMEOUT, ...CATCH_UP_RATES]);
    await untilCaughtUp();
    for (const db of DATABASES) for (const index of INDEXES) shops[db]!.serve(await regions.client(index, db));
  });
  afterAll(async () => {
    await Promise.all(shops.map(shop => shop.close()));
    await regions.stop();
  });

  const untilCaughtUp = () =>
    until(
      'no node reports lag',
      async () =>
        (await regions.views()).every(({ reachable, lagMs, hints }) => reachable === 3 && lagMs === 0 && hints === 0),
      undefined,
      100,
    );
  const status = (...flags: string[]) => coterie(['status', '-p', `${regions.cluster.nodes[EU]!.port}`, ...flags]);

  /** Lets the shops run until `endMs`, and for some commands. Prints their latencies, and expects no errors. */
  async function finishPhase(phase: string, endMs: number): Promise<void> {
    const isOver = () => performance.now() >= endMs && shops.every(({ commands }) => commands > 300);
    await until(
      'the phase is over',
      () => isOver() || shops.some(({ errors }) => errors.length > 0),
      (PARTITION_SECONDS + 180) * 1000,
    );
    for (const [db, shop] of shops.entries()) {
      const all = shop.takeLatenciesMs();
      const [p50, p99, max] = [0.5, 0.99, 1].map(share => all[Math.ceil(share * all.length) - 1]?.toFixed(1));
      console.info(
        `${phase}, database ${db}: ${all.length} commands, ${shop.errors.length} errors, p50 ${p50} ms, p99 ${p99} ms, max ${max} ms`,
      );
    }
    expect(shops.flatMap(({ errors }) => errors.splice(0))).toEqual([]);
  }

  async function writeLargeValues(phase: string): Promise<void> {
    for (const index of [EU, US]) {
      const [key, value] = [`image:${phase}:${index}`, randomBytes(LARGE_BYTES)];
      for (const db of DATABASES) await (await regions.client(index, db)).set(key, value);
      largeValues.set(key, value);
    }
  }

  /** Resumes a session in the other region, and reads its key. @returns the value, or the error code. */
  async function readInUs(db: number, token: string): Promise<string | null> {
    const client = await regions.client(US, db);
    await client.call('COTERIE', 'SESSION', token);
    return client.get('address').catch(({ message }) => message.split(' ')[0]);
  }

  /** @returns the token of the session that has written. */
  async function writeInEu(db: number, address: string): Promise<string> {
    const client = await regions.client(EU, db);
    await client.set('address', address);
    return (await client.call('COTERIE', 'SESSION')) as string;
  }

  /** Clients resume the sessions of `tokens` in the other region, and leave before their commands have ended. */
  async function leaveDuring(...commands: readonly string[]): Promise<void> {
    const observer = await regions.client(US, 0);
    const leaving = DATABASES.flatMap(db =>
      commands.map(async command => {
        const socket = connect(regions.cluster.nodes[US]!.port, '127.0.0.1');
        const levels = 'COTERIE CONSISTENCY READ local-quorum WRITE local-quorum';
        const lines = ['CLIENT SETNAME leaving', `SELECT ${db}`, levels, `COTERIE SESSION ${tokens[db]}`, command];
        socket.write(`${lines.join('\r\n')}\r\n*3\r\n$3\r\nSET\r\n$10\r\nunfinished\r\n$${LARGE_BYTES}\r\npart`);
        await once(socket, 'data');
        socket.resetAndDestroy();
      }),
    );
    await Promise.all(leaving);
    await until('they are gone', async () => !String(await observer.client('LIST')).includes('name=leaving'));
    expect(await observer.exists('unfinished')).toBe(0);
  }

  it('gives a session that moves to the other region its own write', async () => {
    for (const db of DATABASES) expect(await readInUs(db, await writeInEu(db, 'old'))).toBe('old');
  });

  it('serves both regions, and measures the round trip between them', async () => {
    await writeLargeValues('before');
    await until('all have a sample', async () =>
      (await regions.views()).every(({ roundTripMs }) => roundTripMs !== undefined),
    );
    // Timers may fire a millisecond early.
    for (const { roundTripMs } of await regions.views()) expect(roundTripMs).toBeGreaterThan(ROUND_TRIP_MS - 5);
    await finishPhase('before the partition', performance.now() + (PARTITION_SECONDS * 1000) / 4);
    if (PARTITION_SECONDS > 0) console.info((await status()).stdout);
  });

  it('shows the other region as away in a partition, and stays ready', async () => {
    regions.network.cut();
    cutMs = performance.now();
    // These writes are lost in flight, without hints.
    await writeLargeValues('at the cut');
    for (const db of DATABASES) tokens[db] = await writeInEu(db, 'new');
    // The cut is not detected yet, so these wait for witnesses or for the owners' vectors.
    await leaveDuring('GET address', 'MULTI\r\nSTRLEN address\r\nEXEC', 'COTERIE SESSION');
    await until(
      'all see the partition',
      async () =>
        (await regions.views()).every(
          ({ reachable, hints, tombstones }) => reachable === 0 && hints > 0 && tombstones > 0,
        ),
      undefined,
      100,
    );
    const awayMs = performance.now() - cutMs;
    for (const { lagMs } of await regions.views()) expect(lagMs).toBeGreaterThan(awayMs - ROUND_TRIP_MS);
    for (const index of INDEXES) expect((await fetch(`${regions.urlOf(index)}readyz`)).status).toBe(200);
    expect(await status('--ready')).toMatchObject({ status: 0, stdout: expect.stringMatching(/^us +away +0\/3 /m) });
    const metrics = seriesIn(await (await fetch(`${regions.urlOf(US)}metrics`)).text());
    expect(metrics.get('coterie_region_members_reachable{peer_region="eu"}')).toBe(0);
  });

  it('answers STALE to a session that crosses the partition', async () => {
    expect(await Promise.all(tokens.map((token, db) => readInUs(db, token)))).toEqual(['STALE', 'STALE']);
  });

  it('forgets clients that leave while their commands wait for the other region', async () => {
    await leaveDuring('GET address');
  });

  it('serves both regions until the partition ends', async () => {
    await writeLargeValues('during');
    await finishPhase('during the partition', cutMs + PARTITION_SECONDS * 1000);
    if (PARTITION_SECONDS > 0) console.info((await status()).stdout);
  });

  it.runIf(CHROMIUM && PARTITION_SECONDS === 0)('shows the partition in the console', async () => {
    const browser = await launchBrowser();
    onTestFinished(() => browser.close());
    const page = await openPage(browser, regions.urlOf(EU), { viewport: { width: 360, height: 740 } });
    await page.locator('#problems').getByText('The region us is away').waitFor();
    const [row] = await page.getByRole('table', { name: 'Other regions' }).locator('tbody tr').allInnerTexts();
    expect(row!.replaceAll(/\s+/g, ' ').trim()).toMatch(
      /^us 3 nodes away – \d+ (s|min) [1-9][\d,]* [1-9][\d,]* [\d.]+ \w*B$/,
    );
    expect(await page.locator('#nodes').getByText('region us').count()).toBe(3);
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);
  });

  it('catches up under load after the partition', async () => {
    const [bytesBefore, cpuBefore] = [regions.network.bytes, await regions.cpuSeconds()];
    regions.network.heal();
    const healedMs = performance.now();
    await untilCaughtUp();
    const [partition, catchingUp] = [healedMs - cutMs, performance.now() - healedMs].map(ms => (ms / 1000).toFixed(1));
    console.info(`the partition lasted ${partition} s, and all nodes reported no lag ${catchingUp} s later`);
    const [megabytes, cpuSeconds] = [
      (regions.network.bytes - bytesBefore) / 1e6,
      (await regions.cpuSeconds()) - cpuBefore,
    ];
    console.info(`meanwhile ${megabytes.toFixed(1)} MB crossed, and the nodes used ${cpuSeconds.toFixed(1)} s of CPU`);
    // A lag of 0 must mean that the writes have arrived, including those without hints.
    for (const index of INDEXES) {
      const client = await regions.client(index, 0);
      for (const [key, value] of largeValues) expect(await client.strlen(key), key).toBe(value.length);
    }
    await finishPhase('while catching up', 0);
  });

  it('has every acknowledged write in both regions, and exact counters', async () => {
    await Promise.all(shops.map(shop => shop.close()));
    expect(shops.flatMap(({ errors }) => errors)).toEqual([]);
    for (const [db, shop] of shops.entries()) {
      const clients = await Promise.all(INDEXES.map(index => regions.client(index, db)));
      await until(
        'the last writes have arrived',
        async () => (await clients[EU]!.call('COTERIE', 'CONVERGED', db)) === 0,
      );
      const { expected } = shop;
      for (const client of clients) {
        expect(await shop.read(client)).toEqual(expected);
        for (const [key, value] of largeValues) expect((await client.getBuffer(key))?.equals(value), key).toBe(true);
      }
      expect(await readInUs(db, tokens[db]!)).toBe('new');
      console.info(
        `database ${db}: all six nodes have ${Object.keys(expected).length} keys and ${expected['orders']} orders`,
      );
    }
  });
});
