import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isDnsName, isLoopback, isWildcard, parseAddress, parseHost, parsePort } from '../../src/config/address.ts';
import { formatAddress } from '../../src/lib/ports/outbox.ts';

describe('an address', () => {
  it.each([
    ['n1:16379', 'n1', 16379],
    ['10.0.0.1:1', '10.0.0.1', 1],
    ['[::1]:65535', '::1', 65535],
    ['[fe80::1%eth0]:16379', 'fe80::1%eth0', 16379],
    ['coterie-0.coterie.default.svc.cluster.local:16379', 'coterie-0.coterie.default.svc.cluster.local', 16379],
  ])('parses %s', (text, host, port) => {
    expect(parseAddress(text)).toEqual({ host, port });
  });

  it.each(['', 'n1', ':1', 'n1:', 'n1:0', 'n1:65536', '::1:16379', '[::1]', '[n1]x:1', 'a b:1', '256.0.0.1:1', '-a:1'])(
    'refuses %j',
    text => expect(parseAddress(text)).toBeUndefined(),
  );

  it('is parsed back from its formatted text', async () => {
    const host = fc.oneof(
      fc.ipV4(),
      fc.ipV6().map(text => parseHost(text)!),
      fc.domain(),
    );
    await fc.assert(
      fc.property(host, fc.integer({ min: 1, max: 65_535 }), (name, port) => {
        expect(parseAddress(formatAddress({ host: name, port }))).toEqual({ host: name, port });
      }),
    );
  });
});

it('a port is a decimal number from 0 to 65535', () => {
  expect(['0', '6379', '65535', '65536', '-1', '', '1e3', '12 '].map(parsePort)).toEqual([
    0,
    6379,
    65_535,
    ...Array(5).fill(undefined),
  ]);
});

it('a host is an IP address or a name', () => {
  for (const host of ['::', '0.0.0.0', 'localhost', 'n_1.example.org.']) expect(parseHost(host)).toBe(host);
  for (const text of ['', '1.2.3.999', 'a..b', 'a/b', 'tcp://n1', 'a:b:c:xyz', '1:2', 'fd00::a::b'])
    expect(parseHost(text)).toBeUndefined();
});

it.each([
  ['FD00::A', 'fd00::a'],
  ['fd00:0:0:0::000a', 'fd00::a'],
  ['0:0:0:0:0:0:0:0', '::'],
  ['FE80:0::1%Eth0', 'fe80::1%Eth0'],
])('the IPv6 address %s is normalised to %s', (text, host) => {
  expect(parseHost(text)).toBe(host);
});

it('only a name other than localhost needs a lookup', () => {
  expect(['node', 'n1.local'].every(isDnsName)).toBe(true);
  expect(['localhost', '127.0.0.1', '::1'].some(isDnsName)).toBe(false);
});

it('recognises wildcard and loopback addresses', () => {
  expect(['0.0.0.0', '::'].every(isWildcard)).toBe(true);
  expect(['::1', '127.0.0.1', '10.0.0.0', 'node'].some(isWildcard)).toBe(false);
  expect(['localhost', '127.0.0.1', '127.9.9.9', '::1'].every(isLoopback)).toBe(true);
  expect(['127.example.org', '10.0.0.1', '::'].some(isLoopback)).toBe(false);
});
