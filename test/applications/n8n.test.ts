import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../support/free-ports.ts';
import { DEADLINE_MS, until } from '../support/until.ts';
import { cookiesOf, request, requestJson, startReceiver } from './http.ts';
import { startPostgres } from './postgres.ts';
import { ProxiedCluster } from './proxied-cluster.ts';
import { directoryWith, EVENTUALLY, INSTALLED, startService } from './service.ts';

const ORDERS = 60;

/** Everything that would contact n8n's servers or npm. */
const OFFLINE = {
  N8N_DIAGNOSTICS_ENABLED: 'false',
  N8N_VERSION_NOTIFICATIONS_ENABLED: 'false',
  N8N_VERSION_NOTIFICATIONS_WHATS_NEW_ENABLED: 'false',
  N8N_DYNAMIC_BANNERS_ENABLED: 'false',
  N8N_TEMPLATES_ENABLED: 'false',
  N8N_LICENSE_AUTO_RENEW_ENABLED: 'false',
  N8N_COMMUNITY_PACKAGES_ENABLED: 'false',
  N8N_DISABLED_MODULES: 'community-packages,mcp-registry,instance-ai,instance-reporting,otel',
};

/** Starts the main process, which only queues executions, and a worker. @returns the URL of the main process. */
async function startN8n(redisPort: number): Promise<string> {
  const [port, workerPort, ...brokerPorts] = await freePorts(4);
  const env = {
    ...OFFLINE,
    HOME: directoryWith(),
    N8N_ENCRYPTION_KEY: 'test',
    N8N_LISTEN_ADDRESS: '127.0.0.1',
    N8N_WORKER_SERVER_ADDRESS: '127.0.0.1',
    N8N_PORT: `${port}`,
    DB_TYPE: 'postgresdb',
    DB_POSTGRESDB_HOST: '127.0.0.1',
    DB_POSTGRESDB_PORT: `${await startPostgres()}`,
    DB_POSTGRESDB_DATABASE: 'postgres',
    EXECUTIONS_MODE: 'queue',
    // A crash can lose the Pub/Sub message that a job is done. Bull then polls for the job, which must still exist.
    N8N_EXECUTIONS_QUEUE_KEEP_LAST_COMPLETED: '100',
    QUEUE_BULL_REDIS_HOST: '127.0.0.1',
    QUEUE_BULL_REDIS_PORT: `${redisPort}`,
    QUEUE_HEALTH_CHECK_ACTIVE: 'true',
    QUEUE_HEALTH_CHECK_PORT: `${workerPort}`,
  };
  for (const [i, command] of ['start', 'worker'].entries())
    await startService([process.execPath, join(INSTALLED, 'n8n/node_modules/n8n/bin/n8n'), command], {
      env: { ...env, N8N_RUNNERS_BROKER_PORT: `${brokerPorts[i]}` },
      isReady: async () => (await request(`http://127.0.0.1:${[port, workerPort][i]}/healthz/readiness`)).ok,
    });
  return `http://127.0.0.1:${port}`;
}

/** A webhook that posts each order to `target`. It responds at once, or with `lastNode` when the worker has finished. */
function workflow(path: string, responseMode: 'onReceived' | 'lastNode', target: string): object {
  const node = (name: string, type: string, typeVersion: number, parameters: object) => ({
    name,
    type: `n8n-nodes-base.${type}`,
    typeVersion,
    parameters,
    position: [0, 0],
  });
  const body = { sendBody: true, specifyBody: 'json', jsonBody: '={{ JSON.stringify($json.body) }}' };
  return {
    name: path,
    nodes: [
      { ...node('Order', 'webhook', 2, { path, httpMethod: 'POST', responseMode }), webhookId: path },
      node('Ship', 'httpRequest', 4.2, { method: 'POST', url: target, ...body }),
    ],
    connections: { Order: { main: [[{ node: 'Ship', type: 'main', index: 0 }]] } },
    settings: {},
  };
}

it('n8n in queue mode runs each execution once on its worker, while the leader dies', async () => {
  const cluster = await ProxiedCluster.start();
  const url = await startN8n(cluster.port);
  const shipped = await startReceiver<{ order: number }>();
  const owner = { email: 'ann@example.com', firstName: 'Ann', lastName: 'Lee', password: 'A-long-passw0rd' };
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(owner) };
  const cookie = cookiesOf(await request(`${url}/rest/owner/setup`, post)).join('; ');
  const rest = async <T>(path: string, body?: unknown) =>
    (await requestJson<{ data: T }>(`${url}/rest/${path}`, body, { cookie })).data;
  for (const [path, mode] of [
    ['queued', 'onReceived'],
    ['awaited', 'lastNode'],
  ] as const) {
    const { id, versionId } = await rest<{ id: string; versionId: string }>(
      'workflows',
      workflow(path, mode, shipped.url),
    );
    await rest(`workflows/${id}/activate`, { versionId });
  }
  const order = (path: string, order: number) => requestJson(`${url}/webhook/${path}`, { order });
  await until('the webhooks are registered', async () => (await order('awaited', -1)) !== undefined, DEADLINE_MS, 500);

  // Awaited orders keep the worker in step, so that the leader dies while jobs are both queued and running.
  await cluster.whileLeaderDies(ORDERS, i => order(i % 2 === 0 ? 'queued' : 'awaited', i));

  const orders = Array.from({ length: ORDERS + 1 }, (_, i) => i - 1);
  const statuses = async () =>
    (await rest<{ results: { status: string }[] }>('executions?limit=100')).results.map(({ status }) => status);
  await expect.poll(statuses, EVENTUALLY).toEqual(orders.map(() => 'success'));
  expect(shipped.received.map(({ order }) => order).toSorted((a, b) => a - b)).toEqual(orders);
  await cluster.expectUsed('evalsha', 'brpoplpush');
});
