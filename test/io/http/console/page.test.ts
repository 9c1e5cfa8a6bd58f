import { Redis } from 'ioredis';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { type CoterieNode, startNode } from '../../../../src/index.ts';
import type { Overview } from '../../../../src/node/reporting/views.ts';
import { sharedCluster, type TestNode } from '../../../e2e/test-cluster.ts';
import { SLOW } from '../../../support/long.ts';
import { CHROMIUM } from '../../../support/tools.ts';
import { DEADLINE_MS, until } from '../../../support/until.ts';
import { launchBrowser, openPage } from './browser.ts';

const PASSWORD = 'sésame: 開け';
const HOSTILE_KEY = `<img src=x onerror="document.title='changed'">'$(id)\u001b[31m\u202e${'w'.repeat(60)}`;
const SHOWN_KEY = HOSTILE_KEY.replace('\u001b', '\\x1b').replace('\u202e', '\\xe2\\x80\\xae');
const HOSTILE_NAME = '</span><script>alert(1)</script>';
const PHONE = { viewport: { width: 360, height: 740 }, isMobile: true };

const urlOf = ({ output }: TestNode): string => `http://${/\bhttp\W+([\d.]+:\d+)/.exec(output)![1]}/`;

/** A cluster of one node with a password, for one test. */
async function startLockedNode(): Promise<CoterieNode> {
  const node = await startNode({ port: 0, 'bus-port': 0, 'http-port': 0, password: PASSWORD, 'log-level': 'error' });
  onTestFinished(() => node.stop());
  return node;
}

// Most tests share three processes, and the last ones kill and stop them.
describe.runIf(CHROMIUM)('The console in a browser', () => {
  let browser: Browser;
  const cluster = sharedCluster(3, ['--http-port', '0']);
  let client: Redis;

  beforeAll(async () => {
    browser = await launchBrowser();
    client = cluster.client(1, 1);
    await client.client('SETNAME', HOSTILE_NAME);
    await client.config('SET', 'slowlog-log-slower-than', '0');
    await client.set(HOSTILE_KEY, 'a secret');
    await client.config('SET', 'slowlog-log-slower-than', '-1');
  });
  afterAll(() => browser?.close());

  const headline = (page: Page, text: string | RegExp): Promise<void> =>
    page.getByRole('heading', { level: 1, name: text }).waitFor();

  async function open(options: BrowserContextOptions = {}): Promise<Page> {
    const page = await openPage(browser, urlOf(cluster.nodes[0]!), options);
    await page.locator('#nodes table').waitFor();
    return page;
  }

  async function logIn(page: Page, user: string, password: string): Promise<void> {
    await page.getByLabel('User').fill(user);
    await page.getByLabel('Password').fill(password);
    await page.getByRole('button', { name: 'Log in' }).click();
  }

  async function lookAt(page: Page, db: number, key: string): Promise<void> {
    await page.getByLabel('Database', { exact: true }).selectOption(`${db}`);
    await page.getByLabel('Key', { exact: true }).fill(key);
    await Promise.all([page.waitForResponse(/console\/key/), page.getByRole('button', { name: 'Inspect' }).click()]);
    await page.locator('#found .verdict').waitFor();
  }

  /** The text of each row, with one blank between its words. */
  async function rowsOf(page: Page, table: string): Promise<readonly string[]> {
    const rows = await page.getByRole('table', { name: table }).locator('tbody tr').allInnerTexts();
    return rows.map(row => row.replaceAll(/\s+/g, ' ').trim());
  }

  const scrollsSideways = (page: Page): Promise<boolean> =>
    page.evaluate(`document.documentElement.scrollWidth > ${page.viewportSize()!.width}`);

  it('asks for the password, which need not be ASCII, and forgets it at the logout', SLOW, async () => {
    const node = await startLockedNode();
    const page = await openPage(browser, `http://127.0.0.1:${node.http!.port}/`, PHONE);
    await logIn(page, '', 'sesame');
    await page.getByText('Wrong user or password.').waitFor();
    expect(await page.locator('#overview').isVisible()).toBe(false);
    expect(await scrollsSideways(page)).toBe(false);
    await logIn(page, '', PASSWORD);
    await page.locator('#nodes table').waitFor();
    expect(await page.getByLabel('Password').inputValue()).toBe('');
    await page.getByRole('button', { name: 'Log out' }).click();
    await headline(page, 'Log in');
  });

  it('shows a user what their permissions allow, and hides it once they are revoked', SLOW, async () => {
    const node = await startLockedNode();
    const admin = new Redis(node.client.port, '127.0.0.1', { password: PASSWORD });
    onTestFinished(() => admin.disconnect());
    await admin.call('ACL', 'SETUSER', 'ada', 'on', '>hers', '+info', '+coterie|nodes', '+coterie|explain', '~own:*');
    const page = await openPage(browser, `http://127.0.0.1:${node.http!.port}/`);
    await logIn(page, 'ada', 'hers');
    await page.getByText('This user may not run SLOWLOG GET in all databases.').waitFor();
    await lookAt(page, 0, 'own:1');
    await page.getByText('No replica has the key.').waitFor();
    await lookAt(page, 0, 'other');
    await page.getByText('This user may not run COTERIE EXPLAIN on this key in database 0.').waitFor();
    await admin.call('ACL', 'SETUSER', 'ada', '-info');
    await page.getByText('The console needs a user who may run INFO and COTERIE NODES.').waitFor();
    expect(await page.locator('#overview').isVisible()).toBe(false);
  });

  it('shows a healthy cluster: its nodes, keyspaces, ring and groups', async () => {
    const page = await open();
    // On a busy machine a member may be late with its report for a moment.
    await vi.waitFor(async () => {
      await headline(page, 'The cluster is healthy');
      expect(await page.title()).toBe('The cluster is healthy – Coterie');
      expect(await rowsOf(page, 'Nodes')).toEqual(
        cluster.nodes.map(({ name, port }) => expect.stringMatching(`^${name} .*:${port} healthy .* MiB of `)),
      );
      expect(await rowsOf(page, 'Keyspaces')).toEqual(
        ['0 eventual .* 2 nodes', '1 quorum .* 1 node', '2 mirror .* 2 nodes', '3–15 strong .* 1 node'].map(row =>
          expect.stringMatching(`^${row} .*3 of 3`),
        ),
      );
      expect(await page.locator('#ring').textContent()).toMatch(/settled.*3, at epoch 1/);
      expect(await rowsOf(page, 'Raft groups')).toEqual(
        ['Database 3', 'Ring'].map(name => expect.stringMatching(`^${name} term \\d+ n\\d n1 n2 n3$`)),
      );
    }, DEADLINE_MS);
  });

  it('shows a key on all its replicas, without its value, and keeps what is typed and selected', SLOW, async () => {
    await cluster.client(2, 3).hset('cart', { apple: 'a secret', pear: 'a secret' });
    const page = await open();
    await until('all voters have the key', async () => {
      await lookAt(page, 3, 'cart');
      return (await page.locator('.verdict').textContent()) === 'All 3 replicas have the same version.';
    });
    expect((await rowsOf(page, 'Replicas')).toSorted()).toEqual(
      ['n1', 'n2', 'n3'].map(name => expect.stringMatching(`^${name} newest hash, 2 elements`)),
    );
    expect(await page.content()).not.toContain('secret');

    await page.locator('#ring h2').selectText();
    const age = page.locator('#age');
    // Playwright's own polling backs off to twice a second, and keeps missing a text that is shown so briefly.
    for (const text of [/1\ss ago/, /0\ss ago/])
      await until(`${text}`, async () => text.test((await age.textContent())!));
    expect(await page.evaluate('getSelection().toString()')).toBe('Ring');
    expect(await page.getByLabel('Database', { exact: true }).inputValue()).toBe('3');
  });

  it('shows markup and escape sequences in keys and client names as text, also on a phone', SLOW, async () => {
    const page = await open(PHONE);
    const slow = page.locator('#slow li', { hasText: 'onerror' });
    expect(await slow.locator('code').textContent()).toBe(`set ${SHOWN_KEY} …`);
    expect(await slow.textContent()).toContain(HOSTILE_NAME);
    await lookAt(page, 1, `"${SHOWN_KEY.replaceAll('"', '\\"')}"`);
    expect(await page.locator('#found .key code').textContent()).toBe(SHOWN_KEY);
    expect(await rowsOf(page, 'Replicas')).toContainEqual(expect.stringContaining('string, 8 B'));
    expect(await page.locator('main img, main script').count()).toBe(0);
    expect(await page.content()).not.toContain('secret');
    expect(await scrollsSideways(page)).toBe(false);
  });

  it('is light or dark as the system is, with readable contrast in both', SLOW, async () => {
    const page = await open();
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme });
      const luminanceOf = async (selector: string, property: string): Promise<number> =>
        luminance(await page.evaluate(`getComputedStyle(document.querySelector('${selector}')).${property}`));
      const background = await luminanceOf('body', 'backgroundColor');
      expect(background > 0.5).toBe(colorScheme === 'light');
      for (const selector of ['h1', '.second', 'h1 .icon']) {
        const [lower, upper] = [background, await luminanceOf(selector, 'color')].sort((a, b) => a - b);
        expect((upper! + 0.05) / (lower! + 0.05), `${selector}, ${colorScheme}`).toBeGreaterThan(4.5);
      }
    }
  });

  it('collapses 60 healthy nodes into one row, until the user expands it', SLOW, async () => {
    const page = await open(PHONE);
    await page.route('**/console/overview', async route => {
      const overview = (await (await route.fetch()).json()) as Overview;
      const nodes = Array.from({ length: 60 }, (_, i) => ({ ...overview.cluster.nodes[0]!, name: `coterie-${i}` }));
      await route.fulfill({ json: { ...overview, cluster: { ...overview.cluster, nodes } } });
    });
    await page.reload();
    const all = page.getByRole('button', { name: 'List all 60 nodes' });
    await all.waitFor();
    expect(await rowsOf(page, 'Nodes')).toEqual([expect.stringMatching(/^60 nodes healthy/)]);
    expect(await scrollsSideways(page)).toBe(false);
    await all.click();
    expect(await rowsOf(page, 'Nodes')).toHaveLength(60);
    await page.unrouteAll({ behavior: 'ignoreErrors' });
  });

  it('shows a killed node, with a command to copy', SLOW, async () => {
    const page = await open({ ...PHONE, permissions: ['clipboard-read', 'clipboard-write'] });
    await Promise.all([page.locator('.problem').getByText('n3 is down').waitFor(), cluster.nodes[2]!.end('SIGKILL')]);
    expect((await rowsOf(page, 'Nodes'))[0]).toMatch(/^n3 \S+ down last report \d+ s ago/);
    expect(await scrollsSideways(page)).toBe(false);
    await page.locator('.problem .command', { hasText: '--replace' }).getByRole('button').click();
    const copied = (): Promise<string> => page.evaluate('navigator.clipboard.readText()');
    await until('the command is copied', async () => /^--join \S+ --replace n3$/.test(await copied()));
  });

  it('reports that its node is not responding, turns grey, and recovers with the node', SLOW, async () => {
    const page = await open();
    cluster.nodes[0]!.signal('SIGSTOP');
    await headline(page, 'This page cannot reach n1');
    expect(await page.locator('#details').getAttribute('class')).toBe('stale');
    expect(await page.locator('.problem code').textContent()).toContain(`-p ${cluster.nodes[1]!.port} COTERIE NODES`);
    cluster.nodes[0]!.signal('SIGCONT');
    await page.locator('#details:not(.stale)').waitFor();
  });
});

/** The relative luminance of `rgb(r, g, b)`, as WCAG 2 defines it. */
function luminance(colour: string): number {
  const [r, g, b] = colour.match(/\d+/g)!.map(value => {
    const share = Number(value) / 255;
    return share <= 0.04045 ? share / 12.92 : ((share + 0.055) / 1.055) ** 2.4;
  });
  return 0.2126 * r! + 0.7152 * g! + 0.0722 * b!;
}
