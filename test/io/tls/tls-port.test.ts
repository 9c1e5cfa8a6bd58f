// @module-tag slow

import { randomBytes, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, copyFileSync, readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectWithTls, type TLSSocket } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type NodeSettings, startNode } from '../../../src/index.ts';
import type { BusAddress } from '../../../src/lib/ports/outbox.ts';
import { sendRequests } from '../../../src/tools/redis-client/resp-client.ts';
import { freePorts } from '../../support/free-ports.ts';
import { DEADLINE_MS, until } from '../../support/until.ts';
import { Authority } from './authority.ts';

const authority = new Authority();
const foreign = new Authority('foreign');
const FILES = authority.settingsFor('n1');
const KNOWN = authority.clientOptions();
const ANONYMOUS = { ca: KNOWN.ca };
const STRANGER = authority.clientOptions(foreign.issue('stranger'));
const PONG = '+PONG\r\n';

async function start(settings: NodeSettings = {}) {
  const logged: string[] = [];
  const log = { info: () => {}, warn: (event: string) => void logged.push(event), error: () => {} };
  const node = await startNode(
    { ...FILES, port: 'none', 'tls-port': 0, 'bus-port': 0, 'cluster-secret': 's', ...settings },
    log,
  );
  onTestFinished(() => node.stop());
  return { node, address: node.tls!, logged };
}

function open(address: BusAddress, tls?: ConnectionOptions): Socket {
  const socket = tls === undefined ? connect({ ...address }) : connectWithTls({ ...address, ...tls });
  onTestFinished(() => void socket.destroy());
  return socket.on('error', () => {});
}

/** The first bytes that answer a PING, or `closed`. */
function ping(socket: Socket): Promise<string> {
  socket.write('PING\r\n');
  return new Promise(resolve => {
    socket.once('data', chunk => resolve(String(chunk))).once('close', () => resolve('closed'));
  });
}

async function subjectAt(address: BusAddress, tls: ConnectionOptions = KNOWN): Promise<string> {
  const socket = open(address, tls) as TLSSocket;
  await once(socket, 'secureConnect');
  return socket.getPeerX509Certificate()!.subject;
}

/** The session of a connection that has been answered or refused. */
async function sessionOf(address: BusAddress, tls: ConnectionOptions): Promise<Buffer> {
  const socket = open(address, tls);
  const [[session]] = await Promise.all([once(socket, 'session'), ping(socket)]);
  return session;
}

describe.each(['TLSv1.2', 'TLSv1.3'] as const)('with %s', maxVersion => {
  const NEEDED = '-ERR this port needs a client certificate\r\n';
  const FAILS = expect.stringMatching(/^-ERR the client certificate fails the check against tls-ca-cert-file \(\w+\)/);

  it.each([
    ['yes', [PONG, NEEDED, FAILS]],
    ['optional', [PONG, PONG, FAILS]],
    ['no', [PONG, PONG, PONG]],
  ] as const)('tls-auth-clients %s decides on a valid, no and a foreign certificate', async (mode, answers) => {
    const { address } = await start({ 'tls-auth-clients': mode });
    const clients = [KNOWN, ANONYMOUS, STRANGER].map(tls => open(address, { ...tls, maxVersion }));
    expect(await Promise.all(clients.map(ping))).toEqual(answers);
  });

  it('a resumed session has the permissions of its first connection', async () => {
    const { address } = await start();
    const answers: string[] = [];
    for (const tls of [KNOWN, ANONYMOUS, STRANGER]) {
      const session = await sessionOf(address, { ...tls, maxVersion });
      answers.push(await ping(open(address, { ...ANONYMOUS, maxVersion, session })));
    }
    expect(answers).toEqual([PONG, NEEDED, FAILS]);
  });
});

it('the commands of a refused client do not run', async () => {
  const { address } = await start();
  await until(
    'the node takes writes',
    async () => (await sendRequests({ ...address, tls: KNOWN }, [['SET', 'k', 'v']], DEADLINE_MS))[0] === 'OK',
  );
  for (const tls of [undefined, ANONYMOUS, STRANGER])
    await sendRequests({ ...address, tls }, [['DEL', 'k']], DEADLINE_MS);
  expect(await sendRequests({ ...address, tls: KNOWN }, [['GET', 'k']], DEADLINE_MS)).toEqual(['v']);
});

it('intermediate certificates are sent, and accepted from clients', async () => {
  const by = authority.issue('intermediate', { isAuthority: true });
  const [own, client] = [authority.settingsFor('n1', { by }), authority.issue('client', { by })];
  for (const path of [own['tls-cert-file'], client.cert]) appendFileSync(path, readFileSync(by.cert));
  const { address } = await start(own);
  expect(await ping(open(address, authority.clientOptions(client)))).toBe(PONG);
});

it('tls-protocols, tls-ciphers and tls-ciphersuites limit what a client gets', async () => {
  const [ciphers, suites] = ['ECDHE-ECDSA-CHACHA20-POLY1305', 'TLS_CHACHA20_POLY1305_SHA256'];
  const { address } = await start({ 'tls-ciphers': ciphers, 'tls-ciphersuites': suites });
  const sockets = [open(address, { ...KNOWN, maxVersion: 'TLSv1.2' }), open(address, KNOWN)] as TLSSocket[];
  await Promise.all(sockets.map(ping));
  expect(sockets.map(socket => socket.getCipher().name)).toEqual([ciphers, suites]);
  const modern = await start({ 'tls-protocols': 'TLSv1.3' });
  expect(await ping(open(modern.address, { ...KNOWN, maxVersion: 'TLSv1.2' }))).toBe('closed');
});

it('with port: none the one address is that of TLS, and CONFIG GET shows the settings but no pass phrase', async () => {
  const { node, address } = await start({ 'tls-key-file-pass': 'secret' });
  expect(node.client).toEqual(address);
  const names = ['port', 'tls-port', 'tls-cert-file', 'tls-key-file-pass'];
  const replies = await sendRequests(
    { ...address, tls: KNOWN },
    names.map(name => ['CONFIG', 'GET', name]),
    DEADLINE_MS,
  );
  expect(replies.map(reply => (reply as string[])[1])).toEqual(['0', String(address.port), FILES['tls-cert-file'], '']);
});

it('with two ports each speaks its own protocol, and the TLS port is announced', async () => {
  const { node, address } = await start({ port: 0 });
  expect(await ping(open(address, KNOWN))).toBe(PONG);
  const replies = await sendRequests(node.client, [['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster']], DEADLINE_MS);
  expect(replies).toEqual([['127.0.0.1', String(address.port)]]);
});

it('sentinel-port accepts plaintext only if there is a plaintext port', async () => {
  const [strict, lenient] = [await start({ 'sentinel-port': 0 }), await start({ 'sentinel-port': 0, port: 0 })];
  for (const { node } of [strict, lenient]) expect(await ping(open(node.sentinel!, KNOWN))).toBe(PONG);
  expect(await ping(open(lenient.node.sentinel!))).toBe(PONG);
  expect(await ping(open(strict.node.sentinel!))).toContain('only TLS');
});

it('one port accepts clients with and without TLS, also one that is idle for longer than a handshake may take', async () => {
  const [port] = await freePorts(1);
  const { address } = await start({ port, 'tls-port': port, 'auth-timeout': '1s' });
  const idle = open(address);
  expect(await ping(open(address))).toBe(PONG);
  await until('a handshake is done in time', async () => (await ping(open(address, KNOWN))) === PONG);
  const list = async () => String(await sendRequests(address, [['CLIENT', 'LIST']], DEADLINE_MS));
  await until('the idle one is a client', async () => (await list()).includes(`:${idle.localPort} `));
  expect(await ping(idle)).toBe(PONG);
});

it('plaintext gets a one-line explanation, garbage is disconnected, and each is logged once', async () => {
  const { address, logged } = await start();
  expect(await ping(open(address))).toBe('-ERR this port takes only TLS (tls-port)\r\n');
  const garbage = Array.from({ length: 50 }, (_, i) => {
    const record = i % 2 === 0 ? [22] : [22, 3, 1, 0, 40];
    return open(address)
      .resume()
      .end(Buffer.concat([Buffer.from(record), randomBytes(i * 40)]));
  });
  await until('all are closed', () => garbage.every(socket => socket.closed));
  expect(await ping(open(address, KNOWN))).toBe(PONG);
  expect(logged).toEqual(['a TLS handshake failed']);
});

it('handshakes count towards maxclients until they time out, however their bytes trickle', async () => {
  const { address, logged } = await start({ maxclients: 2, 'auth-timeout': '10m' });
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const [silent, slow] = [open(address).resume(), open(address).resume()];
  slow.write(Buffer.from([22, 3, 1, 0x3f, 0]));
  await Promise.all([once(silent, 'connect'), once(slow, 'connect')]);
  expect(await ping(open(address, KNOWN))).toBe('closed');
  expect(logged).toContainEqual(expect.stringContaining('maxclients is reached'));
  const trickle = () => {
    slow.write('x');
    vi.advanceTimersByTime(30_000);
    return silent.closed && slow.closed;
  };
  await until('both are closed', trickle);
  vi.useRealTimers();
  await until('a client slot is free again', async () => (await ping(open(address, KNOWN))) === PONG);
});

it('a node that stops aborts the handshakes in progress', async () => {
  const { node, address } = await start({ 'auth-timeout': '10m' });
  const silent = open(address).resume();
  await ping(open(address, KNOWN));
  await node.stop();
  await until('it is closed', () => silent.closed);
});

it('a pipeline of short and long values comes back whole, also to a client that has half-closed', async () => {
  const { address } = await start();
  const values = [3, 70_000, 5, 3_000_000, 1, 9_000_000, 2].map(bytes => randomBytes(bytes).toString('hex'));
  const bulks = values.map(value => `$${value.length}\r\n${value}\r\n`);
  const socket = open(address, KNOWN).end(bulks.map(bulk => `*2\r\n$4\r\nECHO\r\n${bulk}`).join(''));
  expect(Buffer.concat(await socket.toArray()).equals(Buffer.from(bulks.join('')))).toBe(true);
});

it('new files serve new connections and invalidate old TLS sessions, and open connections stay open', async () => {
  const files = { ...authority.settingsFor('old'), 'tls-ca-cert-file': `${authority.cert}.copy` };
  copyFileSync(authority.cert, files['tls-ca-cert-file']);
  const { address } = await start(files);
  const session = await sessionOf(address, KNOWN);
  const before = open(address, KNOWN);
  expect(await ping(before)).toBe(PONG);
  const renewed = authority.issue('new');
  copyFileSync(renewed.cert, files['tls-cert-file']);
  copyFileSync(renewed.key, files['tls-key-file']);
  copyFileSync(foreign.cert, files['tls-ca-cert-file']);
  await until('the new certificate is shown', async () => (await subjectAt(address)) === 'CN=new');
  expect(await ping(open(address, STRANGER))).toBe(PONG);
  expect(await ping(open(address, { ...KNOWN, session }))).toMatch(/^-ERR the client certificate fails/);
  expect(await ping(before)).toBe(PONG);
});

it('the metrics report when the certificates expire', async () => {
  const { node } = await start({ 'http-port': 0 });
  const metrics = await (await fetch(`http://127.0.0.1:${node.http!.port}/metrics`)).text();
  const seconds = new X509Certificate(readFileSync(FILES['tls-cert-file'])).validToDate.getTime() / 1000;
  expect(metrics).toContain(`coterie_tls_expiry_time_seconds{setting="tls-cert-file"} ${seconds}\n`);
});

it('a node with a file that cannot be used does not start', async () => {
  await expect(start({ 'tls-key-file': authority.issue('other').key })).rejects.toThrow(
    /^tls-key-file: .* is not the key/,
  );
});
