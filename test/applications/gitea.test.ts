import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it, vi } from 'vitest';
import { freePorts } from '../support/free-ports.ts';
import { cookiesOf, request, requestJson, startReceiver } from './http.ts';
import { ProxiedCluster } from './proxied-cluster.ts';
import { QueueRelay } from './queue-relay.ts';
import { directoryWith, EVENTUALLY, INSTALLED, startService } from './service.ts';

const ISSUES = 60;
const WEBHOOK_QUEUE = 'webhook_sender_queue';
const USER = { user_name: 'ann', password: 'a-long-password' };

/** The cluster holds Gitea's cache, sessions, queues and locks. @returns its URL, and an access token of `USER`. */
async function startGitea(
  cluster: ProxiedCluster,
  relay: QueueRelay,
): Promise<{ readonly url: string; readonly token: string }> {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const redis = `redis://127.0.0.1:${cluster.port}/0`;
  // go-redis would repeat a command whose reply takes 3 s, as one may on a busy machine.
  const queues = `redis://127.0.0.1:${relay.port}/0?read_timeout=-1`;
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
CONN_STR = ${queues}
[global_lock]
SERVICE_TYPE = redis
SERVICE_CONN_STR = ${redis}
`,
  }));
  const programs = join(INSTALLED, 'gitea/bin');
  const env = { PATH: `${programs}:${process.env['PATH']}`, HOME: directory, GITEA_WORK_DIR: directory };
  await startService(['gitea', 'web'], { env, isReady: async () => (await request(`${url}/api/healthz`)).ok });
  const account = ['--username', USER.user_name, '--password', USER.password, '--email', 'ann@example.com'];
  const created = await promisify(execFile)('gitea', ['admin', 'user', 'create', ...account, '--access-token'], {
    env,
  });
  return { url, token: /\b[0-9a-f]{40}\b/.exec(created.stdout)![0] };
}

/** Submits the login form. @returns the session's cookie. */
async function logIn(url: string): Promise<string> {
  const response = await request(`${url}/user/login`, { method: 'POST', body: new URLSearchParams(USER) });
  return cookiesOf(response).findLast(cookie => cookie.startsWith('i_like_gitea='))!;
}

it('Gitea keeps its sessions, and its queues deliver webhooks and index issues, while the leader dies', async () => {
  const cluster = await ProxiedCluster.start();
  const relay = await QueueRelay.start(cluster.leaderPort);
  const { url, token } = await startGitea(cluster, relay);
  const api = <T>(path: string, body?: unknown) =>
    requestJson<T>(`${url}/api/v1/${path}`, body, { authorization: `token ${token}` });
  const hooks = await startReceiver<{ issue: { title: string } }>();
  await api('user/repos', { name: 'shop', auto_init: true });
  const config = { url: hooks.url, content_type: 'json' };
  await api('repos/ann/shop/hooks', { type: 'gitea', events: ['issues'], active: true, config });
  const cookie = await logIn(url);
  const titles = Array.from({ length: ISSUES }, (_, i) => `Broken checkout ${i}`);

  const openIssue = async (i: number) => {
    await api('repos/ann/shop/issues', { title: titles[i] });
    return (await request(`${url}/user/settings`, { headers: { cookie } })).status;
  };

  // go-redis repeats a command whose reply is lost. Gitea's queues then drop a job (`base_redis.go`), as with Redis: the
  // first LPOP has taken it, or the second SADD returns 0 and no RPUSH follows. So the leader dies when it has answered
  // all their commands, and has just acknowledged a job that only its successor can deliver.
  const statuses = await cluster.whileLeaderDies(ISSUES, openIssue, kill =>
    relay.pauseAfterPush(WEBHOOK_QUEUE, async () => {
      expect(await cluster.client.llen(WEBHOOK_QUEUE)).toBeGreaterThan(0);
      await kill();
    }),
  );

  // Without its session, a request is redirected to the login form.
  expect(new Set(statuses)).toEqual(new Set([200]));
  expect((await request(`${url}/user/settings`)).status).toBe(303);
  await expect.poll(() => new Set(hooks.received.map(({ issue }) => issue.title)), EVENTUALLY).toEqual(new Set(titles));
  const found = async () =>
    (await request(`${url}/api/v1/repos/ann/shop/issues?q=checkout`)).headers.get('x-total-count');
  await expect.poll(found, EVENTUALLY).toBe(`${ISSUES}`);
  await vi.waitFor(() => expect(relay.popped.toSorted()).toEqual(relay.pushed.toSorted()), EVENTUALLY);
  expect(relay.brokenConnections).toBeGreaterThan(0);
  // A rename takes a global lock, and the page of a repository fills the cache.
  const headers = { authorization: `token ${token}`, 'content-type': 'application/json' };
  await request(`${url}/api/v1/repos/ann/shop`, { method: 'PATCH', headers, body: '{"name":"store"}' });
  expect(await (await request(`${url}/ann/store`)).text()).toContain('Initial commit');
  await cluster.expectUsed('get', 'set', 'hset', 'rpush', 'lpop', 'sadd', 'evalsha');
});
