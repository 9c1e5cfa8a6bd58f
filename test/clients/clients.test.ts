import { execFile, execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { sharedCluster, startCluster } from '../e2e/test-cluster.ts';
import { Authority, openssl } from '../io/tls/authority.ts';
import { startRedis } from '../migration/redis-server.ts';

const HERE = fileURLToPath(new URL('.', import.meta.url));

/** Programs built by `build.sh`. Each uses one client library, and prints every reply. */
const PROGRAMS: readonly (readonly [string, string, ...string[]])[] = [
  ['go-redis', 'go/target/client'],
  ['redis-rs', 'rust/target/debug/clients'],
  ['Jedis', 'java', '-cp', 'java/target/dependency/*', 'java/JedisProgram.java'],
];

/** The programs do not retry, and with the default a node on a busy machine may reply UNAVAILABLE. */
const LONG_TIMEOUT = ['--request-timeout', '10s'];

const authority = new Authority();
const env = { ...process.env, ...certificateVariables() };

/** Environment variables with the paths of the CA and client certificates. Java accepts them only in key stores. */
function certificateVariables(): Record<string, string> {
  const { cert, key } = authority.issue('client');
  const [own, trusted] = ['own.p12', 'trusted.p12'].map(name => join(authority.directory, name)) as [string, string];
  const password = 'changeit';
  openssl('pkcs12', '-export', '-in', cert, '-inkey', key, '-out', own, '-passout', `pass:${password}`);
  const store = ['-keystore', trusted, '-storepass', password];
  execFileSync('keytool', ['-importcert', '-noprompt', '-file', authority.cert, ...store], { stdio: 'pipe' });
  const stores = { keyStore: own, keyStorePassword: password, trustStore: trusted, trustStorePassword: password };
  const properties = Object.entries(stores).map(([name, value]) => `-Djavax.net.ssl.${name}=${value}`);
  return { CACERT: authority.cert, CERT: cert, KEY: key, JAVA_TOOL_OPTIONS: properties.join(' ') };
}

describe.each(PROGRAMS)('%s', (_, program, ...args) => {
  const cluster = sharedCluster(3, LONG_TIMEOUT);

  const run = async (...more: readonly string[]): Promise<string> =>
    (await promisify(execFile)(program, [...args, ...more], { cwd: HERE, env })).stdout;
  const onRedis = async (): Promise<string> => run(`${(await startRedis()).url}/0`);

  it('behaves on database 3 of three nodes as on a Redis server', async () => {
    const expected = await onRedis();
    expect(expected).toContain('news');
    for (const { port } of cluster.nodes) expect(await run(`redis://127.0.0.1:${port}/3`)).toBe(expected);
  });

  it('finds each key at the node that has it, as a cluster client', async () => {
    expect(await run(`redis://127.0.0.1:${cluster.port}`, 'cluster')).toBe('100\n');
  });

  it('does both with TLS, a client certificate and a user', async () => {
    const secured = await startCluster(3, LONG_TIMEOUT, { authority });
    await secured.admitOnly({ username: 'app', password: 'secret' });
    const urls = secured.nodes.map(({ port }) => `rediss://app:secret@127.0.0.1:${port}`);
    expect(await run(`${urls[1]}/3`)).toBe(await onRedis());
    expect(await run(urls[0]!, 'cluster')).toBe('100\n');
  });
});
