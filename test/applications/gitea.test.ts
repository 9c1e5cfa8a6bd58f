import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../support/free-ports.ts';
import { cookiesOf, request, requestJson, startReceiver } from './http.ts';
import { ProxiedCluster } from './proxied-cluster.ts';
import { directoryWith, EVENTUALLY, INSTALLED, startService } from './service.ts';

const ISSUES = 60;
const USER = { user_name: 'ann', password: 'a-long-password' };

/** Redis holds Gitea's cache, sessions, queues and locks. @returns its URL, and an access token of `USER`. */
async function startGitea(redisPort: number): Promise<{ readonly url: string; readonly token: string }> {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const redis = `redis://127.0.0.1:${redisPort}/0`;
  const directory = directoryWith(() => ({
    'custom/conf/app.ini': `
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = ${port}
ROOT_URL = ${url}/
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 60000
[security]
INSTALL_LOCK = true
[log]
LEVEL = Warn
[cron.update_checker]
ENABLED = false
[webhook]
ALLOWED_HOST_LIST = loopback
[cache]
ADAPTER = redis
HOST = ${redis}
[session]
PROVIDER = redis
PROVIDER_CONFIG = ${redis}
[queue]
TYPE = redis
CONN_STR = ${redis}
[global_lock]
SERVICE_TYPE = redis
SERVICE_CONN_STR = ${redis}
`,
  }));
  const programs = join(INSTALLED, 'gitea/bin');
  const env = { PATH: `${programs}:${process.env['PATH']}`, HOME: directory, GITEA_WORK_DIR: directory };
  await startService(['gitea', 'web'], { env, isReady: async () => (await request(`${url}/api/healthz`)).ok });
  const account = ['--username', USER.user_name, '--password', USER.password, '--email', 'ann@example.com'];
  const created = execFileSync('gitea', ['admin', 'user', 'create', ...account, '--access-token'], { env });
  return { url, token: /\b[0-9a-f]{40}\b/.exec(String(created))![0] };
}

/** Submits the login form. @returns the session's cookie. */
async function logIn(url: string): Promise<string> {
  const response = await request(`${url}/user/login`, { method: 'POST', body: new URLSearchParams(USER) });
  return cookiesOf(response).findLast(cookie => cookie.startsWith('i_like_gitea='))!;
}

it('Gitea keeps its sessions, and its queues deliver webhooks and index issues, while the leader dies', async () => {
  const cluster = await ProxiedCluster.start();
  const { url, token } = await startGitea(cluster.port);
  const api = <T>(path: string, body?: unknown) =>
    requestJson<T>(`${url}/api/v1/${path}`, body, { authorization: `token ${token}` });
  const hooks = await startReceiver<{ issue: { title: string } }>();
  await api('user/repos', { name: 'shop', auto_init: true });
  const config = { url: hooks.url, content_type: 'json' };
  await api('repos/ann/shop/hooks', { type: 'gitea', events: ['issues'], active: true, config });
  const cookie = await logIn(url);

  const statuses = await cluster.whileLeaderDies(ISSUES, async i => {
    await api('repos/ann/shop/issues', { title: `Broken checkout ${i}` });
    return (await request(`${url}/user/settings`, { headers: { cookie } })).status;
  });

  // Without its session, a request is redirected to the login form.
  expect(new Set(statuses)).toEqual(new Set([200]));
  expect((await request(`${url}/user/settings`)).status).toBe(303);
  const delivered = async () => new Set(hooks.received.map(({ issue }) => issue.title)).size;
  const found = async () =>
    Number((await request(`${url}/api/v1/repos/ann/shop/issues?q=checkout`)).headers.get('x-total-count'));
  // A queue has one command in flight, and drops its job if the reply is lost (docs/using/applications.md).
  for (const count of [delivered, found]) await expect.poll(count, EVENTUALLY).toBeGreaterThanOrEqual(ISSUES - 1);
  // A rename takes a global lock, and the page of a repository fills the cache.
  const headers = { authorization: `token ${token}`, 'content-type': 'application/json' };
  await request(`${url}/api/v1/repos/ann/shop`, { method: 'PATCH', headers, body: '{"name":"store"}' });
  expect(await (await request(`${url}/ann/store`)).text()).toContain('Initial commit');
  await cluster.expectUsed('get', 'set', 'hset', 'rpush', 'lpop', 'sadd', 'evalsha');
});
