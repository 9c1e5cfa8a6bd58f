import { randomBytes } from 'node:crypto';
import { copyFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { connect, TLSSocket } from 'node:tls';
import { afterEach, expect, it } from 'vitest';
import type { TlsFiles } from '../../../src/config/config.ts';
import type { Requirement } from '../../../src/config/kinds.ts';
import type { BusTls } from '../../../src/io/bus/bus-tls.ts';
import { Certificates } from '../../../src/io/tls/certificates.ts';
import { SLOW } from '../../support/long.ts';
import { Authority, tlsConfig } from '../tls/authority.ts';
import { closeAll, expectTalk, impostor, join, startBus, stranger, type TestBus, until } from './support.ts';

const authority = new Authority();
const foreign = new Authority('foreign');
/** A certificate that does not match the address at which the buses are dialled. */
const OWN = authority.settingsFor('node', { names: 'DNS:elsewhere' });
/** Trusts the others, but is not trusted. */
const UNTRUSTED = { ...foreign.settingsFor('node'), 'tls-ca-cert-file': authority.cert };

afterEach(closeAll);

function tlsOf(mode: Requirement, files: TlsFiles = OWN): BusTls | undefined {
  if (mode === 'no') return undefined;
  const certificates = new Certificates(tlsConfig(files), { info: () => {}, warn: () => {}, error: () => {} });
  return { certificates, isOptional: mode === 'optional' };
}

const pair = (a: BusTls | undefined, b: BusTls | undefined) =>
  Promise.all([startBus({ name: 'a', tls: a }), startBus({ name: 'b', tls: b })]);
const logged = ({ logs }: TestBus): string => JSON.stringify(logs);

/** Whether a message from `a` to `b` can be read on the wire. */
async function isReadable(a: TestBus, b: TestBus): Promise<boolean> {
  let wire = '';
  const tap = await impostor(async socket => {
    const onward = await stranger(b.address);
    socket.pipe(onward).pipe(socket);
    socket.on('data', chunk => {
      wire += chunk.toString('latin1');
    });
  });
  a.bus.dial(tap);
  await until(() => a.reports.includes('up b.0a'));
  await expectTalk(a, b);
  return wire.includes(b.messages[0]!.message.toString('latin1'));
}

it.each([
  ['yes', 'yes', false],
  ['yes', 'optional', false],
  ['optional', 'yes', false],
  ['optional', 'optional', false],
  ['optional', 'no', true],
  ['no', 'optional', true],
] as const)('tls-cluster %s links to %s, and the wire is readable: %s', async (from, to, expected) => {
  expect(await isReadable(...(await pair(tlsOf(from), tlsOf(to))))).toBe(expected);
});

it('tls-cluster yes and no do not link, and both sides log why', async () => {
  const [a, b] = await pair(tlsOf('yes'), undefined);
  a.bus.dial(b.address);
  b.bus.dial(a.address);
  await until(() => b.reports.includes('refused this port takes only TLS (tls-cluster)'));
  await until(() => logged(a).includes('does not have tls-cluster'));
  expect([...a.reports, ...b.reports].filter(report => !report.startsWith('refused'))).toEqual([]);
});

it('a node with a certificate of another authority is neither dialled nor accepted', async () => {
  const [a, b] = await pair(tlsOf('yes'), tlsOf('yes', UNTRUSTED));
  a.bus.dial(b.address);
  b.bus.dial(a.address);
  await until(() => logged(a).includes("the peer's certificate fails the check against tls-ca-cert-file"));
  await until(() => b.reports.some(report => report.startsWith('refused the client certificate fails the check')));
  expect(a.reports).toEqual([]);
});

it('with optional such a node is linked without TLS, and both sides warn', async () => {
  const [a, b] = await pair(tlsOf('optional'), tlsOf('optional', UNTRUSTED));
  await join(a, b);
  for (const { logs } of [a, b])
    expect(logs).toContainEqual({
      event: 'the link has no TLS',
      fields: expect.objectContaining({ reason: expect.stringContaining('fails the check') }),
    });
});

it('attempts with and without TLS that fail alternately are logged once, with both reasons', async () => {
  const [a, b] = await pair(tlsOf('optional', UNTRUSTED), tlsOf('yes'));
  a.bus.dial(b.address);
  await until(() => a.reports.length >= 3);
  expect(a.logs.map(({ fields }) => [fields?.['reason'], fields?.['tlsFailure']])).toEqual([
    [expect.stringContaining('only TLS'), expect.stringContaining('fails the check')],
  ]);
});

it('a man in the middle with a valid certificate cannot relay the proofs of the secret', async () => {
  const tls = tlsOf('yes')!;
  const [a, b] = await pair(tls, tls);
  const secureContext = tls.certificates.current.context;
  const middle = await impostor(socket => {
    const ends: Socket[] = [
      new TLSSocket(socket, { isServer: true, secureContext }),
      connect({ ...b.address, secureContext, rejectUnauthorized: false }),
    ];
    for (const [i, end] of ends.entries()) end.on('error', () => {}).pipe(ends[1 - i]!);
  });
  a.bus.dial(middle);
  await until(() => a.reports.length > 0);
  expect(a.reports[0]).toBe('refused the cluster secret differs');
});

it('a link comes up once the files have the missing authority', async () => {
  const files = { ...OWN, 'tls-ca-cert-file': `${foreign.cert}.copy` };
  copyFileSync(foreign.cert, files['tls-ca-cert-file']);
  const tls = tlsOf('yes', files)!;
  const [a, b] = await pair(tls, tlsOf('yes'));
  a.bus.dial(b.address);
  await until(() => logged(a).includes('fails the check'));
  copyFileSync(authority.cert, files['tls-ca-cert-file']);
  tls.certificates.reload();
  await join(a, b);
});

it('short and long messages arrive unchanged, also those that wait when the bus closes', SLOW, async () => {
  const [a, b] = await pair(tlsOf('yes'), tlsOf('yes'));
  await join(a, b);
  const sent = Array.from({ length: 2_000 }, (_, i) => randomBytes(i % 500 === 0 ? 3_000_000 : 1 + i));
  for (const message of sent) expect(a.bus.sendOrdered('b', message)).toBe(true);
  await a.bus.close(10_000);
  await until(() => b.messages.length === sent.length);
  expect(b.messages.every(({ message }, i) => message.equals(sent[i]!))).toBe(true);
});

it('TLS handshakes count as half-open ones, of which the oldest is closed', async () => {
  const b = await startBus({ name: 'b', tls: tlsOf('yes'), limits: { maxHalfOpen: 2 } });
  const sockets: Socket[] = [];
  for (let i = 0; i < 4; i++) sockets.push((await stranger(b.address)).resume());
  await until(() => sockets[0]!.closed && sockets[1]!.closed);
  expect(sockets[3]!.closed).toBe(false);
  await join(await startBus({ name: 'a', tls: tlsOf('yes') }), b);
});
