import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { AccessDenied, type StopCause, stopCauseOf } from '../../src/cli/stateful-set.ts';
import { Authority } from '../io/tls/authority.ts';

const authority = new Authority();
const { cert, key } = authority.issue('api', { names: 'IP:127.0.0.1' });
let reply = { status: 200, body: '' };
const api = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, ({ url, headers }, response) => {
  const isExpected =
    url === '/apis/apps/v1/namespaces/shop/statefulsets/my-coterie/scale' && headers.authorization === 'Bearer abc';
  response.writeHead(isExpected ? reply.status : 400).end(reply.body);
});

beforeAll(async () => {
  writeFileSync(join(authority.directory, 'token'), 'abc');
  writeFileSync(join(authority.directory, 'namespace'), 'shop');
  await once(api.listen(0, '127.0.0.1'), 'listening');
});
afterAll(() => void api.close());

function ask(status: number, spec: object): Promise<StopCause> {
  reply = { status, body: JSON.stringify({ spec }) };
  const { port } = api.address() as AddressInfo;
  const env = { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: String(port) };
  return stopCauseOf('my-coterie-3', env, authority.directory);
}

it('the fourth pod is scaled away at three replicas, and not at four', async () => {
  expect([await ask(200, { replicas: 3 }), await ask(200, { replicas: 4 })]).toEqual(['scaled-away', 'restart']);
});

it('no pod is scaled away when the StatefulSet is scaled to 0 or deleted', async () => {
  expect([await ask(200, {}), await ask(404, {})]).toEqual(['cluster-stops', 'cluster-stops']);
});

it('a refusal of Kubernetes is an error, not an answer', async () => {
  await expect(ask(403, {})).rejects.toThrow('Kubernetes replies 403 to GET /apis/apps/v1/');
  await expect(ask(403, {})).rejects.toBeInstanceOf(AccessDenied);
  await expect(ask(503, {})).rejects.not.toBeInstanceOf(AccessDenied);
});
