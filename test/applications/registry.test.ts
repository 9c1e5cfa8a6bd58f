import { createHash, randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { freePorts } from '../support/free-ports.ts';
import { request, requestJson } from './http.ts';
import { ProxiedCluster } from './proxied-cluster.ts';
import { directoryWith, startService } from './service.ts';

const IMAGES = 80;
const MANIFEST = 'application/vnd.docker.distribution.manifest.v2+json';

const digestOf = (bytes: Uint8Array): string => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

async function startRegistry(redisPort: number): Promise<string> {
  const [port] = await freePorts(1);
  const directory = directoryWith(path => ({
    'config.yml': `
version: 0.1
log: { level: warn, accesslog: { disabled: true } }
http: { addr: "127.0.0.1:${port}", secret: test }
storage:
  filesystem: { rootdirectory: "${path}/data" }
  cache: { blobdescriptor: redis }
redis: { addr: "127.0.0.1:${redisPort}" }
`,
  }));
  await startService(['docker-registry', 'serve', join(directory, 'config.yml')], {
    isReady: async () => (await request(`http://127.0.0.1:${port}/v2/`)).ok,
  });
  return `http://127.0.0.1:${port}/v2/shop`;
}

async function pushBlob(repository: string, mediaType: string, body: Buffer<ArrayBuffer>): Promise<object> {
  const upload = await request(`${repository}/blobs/uploads/`, { method: 'POST' });
  const location = new URL(upload.headers.get('location')!);
  location.searchParams.set('digest', digestOf(body));
  await request(location, { method: 'PUT', body, headers: { 'content-type': 'application/octet-stream' } });
  return { mediaType, size: body.length, digest: digestOf(body) };
}

async function pushImage(repository: string, tag: string, layer: Buffer<ArrayBuffer>): Promise<void> {
  const settings = Buffer.from(JSON.stringify({ os: 'linux', architecture: 'amd64', comment: tag }));
  const config = await pushBlob(repository, 'application/vnd.docker.container.image.v1+json', settings);
  const layers = [await pushBlob(repository, 'application/vnd.docker.image.rootfs.diff.tar.gzip', layer)];
  const body = JSON.stringify({ schemaVersion: 2, mediaType: MANIFEST, config, layers });
  await request(`${repository}/manifests/${tag}`, { method: 'PUT', body, headers: { 'content-type': MANIFEST } });
}

/** @returns the digest of the downloaded layer. */
async function pullImage(repository: string, tag: string): Promise<string> {
  const url = `${repository}/manifests/${tag}`;
  const { layers } = await requestJson<{ layers: { digest: string }[] }>(url, undefined, { accept: MANIFEST });
  return digestOf(await (await request(`${repository}/blobs/${layers[0]!.digest}`)).bytes());
}

it("Docker's registry takes and serves images with its blob cache, while the leader dies", async () => {
  const cluster = await ProxiedCluster.start();
  const repository = await startRegistry(cluster.port);
  const layers = Array.from({ length: IMAGES }, (_, i) => randomBytes(10_000 + i));

  await cluster.whileLeaderDies(IMAGES, i => pushImage(repository, `v${i}`, layers[i]!));

  expect(await cluster.client.hget(`blobs::${digestOf(layers[0]!)}`, 'size')).toBe('10000');
  for (const [i, layer] of layers.entries()) {
    expect(await pullImage(repository, `v${i}`)).toBe(digestOf(layer));
    expect(await cluster.client.hget(`blobs::${digestOf(layer)}`, 'size')).toBe(`${layer.length}`);
  }
  await cluster.expectUsed('sadd', 'sismember', 'hmset', 'hmget');
});
