import { readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  AcceptorHandshake,
  DiallerHandshake,
  type HandshakeOptions,
  type HandshakeOutcome,
  PROTOCOL_OFFER,
  type ProtocolOffer,
} from '../../../src/io/bus/handshake.ts';
import { encodeHandshakeFrame, MAGIC, Transcript } from '../../../src/io/bus/handshake-wire.ts';
import { decodeIdentity, encodeIdentity } from '../../../src/io/bus/identity.ts';
import { decodePayload, encodePayload } from '../../../src/io/bus/payload.ts';
import type { PeerIdentity } from '../../../src/lib/ports/outbox.ts';

const identity = (name: string, clusterId = ''): PeerIdentity => ({
  name,
  actor: `${name}.00c0ffee00c0ffee`,
  clusterId,
  bus: { host: '10.0.0.1', port: 16_379 },
  client: { host: '10.0.0.1', port: 6_379 },
  zone: 'a',
  weight: 1,
});

/** What version 0.1.0 offers. */
const FIRST_RELEASE: ProtocolOffer = { versionMin: 1, versionMax: 1, features: [] };

const terms = (name: string, fill: number, more: Partial<HandshakeOptions> = {}): HandshakeOptions => ({
  identity: identity(name),
  secret: 'open sesame',
  nonce: Buffer.alloc(32, fill),
  offer: FIRST_RELEASE,
  vet: () => undefined,
  ...more,
});

interface Run {
  readonly frames: Buffer[];
  readonly dialler: HandshakeOutcome;
  readonly acceptor: HandshakeOutcome;
}

/** Runs a handshake until neither side has a reply. `tamper` may change each frame in transit. */
function talk(
  diallerTerms: HandshakeOptions,
  acceptorTerms: HandshakeOptions,
  tamper: (frame: Buffer, index: number) => Buffer = frame => frame,
): Run {
  const d = new DiallerHandshake(diallerTerms);
  const a = new AcceptorHandshake(acceptorTerms);
  const frames = [d.start()];
  let dialler: HandshakeOutcome = { kind: 'continue', reply: undefined };
  let acceptor: HandshakeOutcome = dialler;
  for (;;) {
    acceptor = a.receive(tamper(frames.at(-1)!, frames.length - 1));
    if (!('reply' in acceptor) || acceptor.reply === undefined) break;
    frames.push(acceptor.reply);
    dialler = d.receive(tamper(acceptor.reply, frames.length - 1));
    if (!('reply' in dialler) || dialler.reply === undefined) break;
    frames.push(dialler.reply);
  }
  return { frames, dialler, acceptor };
}

describe('the handshake', () => {
  test('gives each side the identity of the other', () => {
    const { dialler, acceptor, frames } = talk(terms('n1', 1), terms('n2', 2));
    expect(dialler).toMatchObject({ kind: 'done', link: { peer: identity('n2'), version: 1, features: [] } });
    expect(acceptor).toMatchObject({ kind: 'done', link: { peer: identity('n1'), version: 1, features: [] } });
    expect(frames).toHaveLength(6);
  });

  test('works when every byte arrives separately', () => {
    const d = new DiallerHandshake(terms('n1', 1));
    const a = new AcceptorHandshake(terms('n2', 2));
    let outgoing: Buffer | undefined = d.start();
    const last: HandshakeOutcome[] = [];
    for (let turn = 0; outgoing !== undefined; turn++) {
      const side: DiallerHandshake | AcceptorHandshake = turn % 2 === 0 ? a : d;
      let outcome: HandshakeOutcome = { kind: 'nonsense' };
      for (const byte of outgoing) outcome = side.receive(Buffer.from([byte]));
      last[turn % 2] = outcome;
      outgoing = 'reply' in outcome ? outcome.reply : undefined;
    }
    expect(last.map(outcome => outcome.kind)).toEqual(['done', 'done']);
  });

  test('agrees on the features of this release, and with 0.8.0 on those of that release', () => {
    const present = { offer: PROTOCOL_OFFER };
    const featuresOf = ({ dialler }: Run) => dialler.kind === 'done' && dialler.link.features;
    expect(featuresOf(talk(terms('n1', 1, present), terms('n2', 2, present)))).toEqual(PROTOCOL_OFFER.features);
    const previous = { ...FIRST_RELEASE, features: PROTOCOL_OFFER.required! };
    expect(featuresOf(talk(terms('n1', 1, present), terms('n2', 2, { offer: previous })))).toEqual(previous.features);
  });

  test('refuses a release before 0.8.0 in either role, and says how to upgrade', () => {
    const features = PROTOCOL_OFFER.required!.filter(feature => feature !== 'transactions');
    const [present, old] = [
      terms('n1', 1, { offer: PROTOCOL_OFFER }),
      terms('n2', 2, { offer: { ...FIRST_RELEASE, features } }),
    ];
    const refusal = { kind: 'refused', reason: expect.stringMatching(/upgrade all nodes to 0.8.0 .* later version$/) };
    expect(talk(present, old).dialler).toMatchObject(refusal);
    expect(talk(old, present)).toMatchObject({ dialler: refusal, acceptor: refusal });
  });

  test('agrees on the highest common version and the common features', () => {
    const { dialler, acceptor } = talk(
      terms('n1', 1, { offer: { versionMin: 1, versionMax: 3, features: ['x', 'y', 'z'] } }),
      terms('n2', 2, { offer: { versionMin: 2, versionMax: 7, features: ['z', 'w', 'x'] } }),
    );
    expect(dialler).toMatchObject({ kind: 'done', link: { version: 3, features: ['x', 'z'] } });
    expect(acceptor).toMatchObject({ kind: 'done', link: { version: 3, features: ['z', 'x'] } });
  });

  test('refuses a peer without a common version, before any proof is sent', () => {
    const newer = { versionMin: 2, versionMax: 3, features: [] };
    const reason = 'bus versions 1 to 1 and 2 to 3 do not overlap';
    const { dialler, acceptor, frames } = talk(terms('n1', 1), terms('n2', 2, { offer: newer }));
    expect(dialler).toMatchObject({ kind: 'refused', reason });
    expect(acceptor).toMatchObject({ kind: 'refused', reason });
    expect(frames).toHaveLength(2);
  });

  test.each([
    ['another secret', 'other', 'open sesame'],
    ['no secret', '', 'open sesame'],
    ['a secret where there is none', 'open sesame', ''],
  ])('refuses %s before either side has sent its name', (_case, ours, theirs) => {
    const { dialler, acceptor, frames } = talk(
      terms('dialler', 1, { secret: ours }),
      terms('acceptor', 2, { secret: theirs }),
    );
    expect(dialler).toMatchObject({ kind: 'refused', reason: 'the cluster secret differs' });
    expect(acceptor).toMatchObject({ kind: 'refused', reason: 'the cluster secret differs' });
    for (const frame of frames) expect(frame.toString('latin1')).not.toMatch(/00c0ffee|dialler\.|acceptor\./);
  });

  test('works without a secret', () => {
    expect(talk(terms('n1', 1, { secret: '' }), terms('n2', 2, { secret: '' })).acceptor.kind).toBe('done');
  });

  test('refuses a node of another cluster, and accepts one without a cluster', () => {
    const of = (name: string, clusterId: string, fill: number) =>
      terms(name, fill, { identity: identity(name, clusterId) });
    expect(talk(of('n1', 'c1', 1), of('n2', 'c2', 2)).dialler).toMatchObject({
      kind: 'refused',
      reason: 'the nodes are members of different clusters, c2 and c1',
    });
    expect(talk(of('n1', '', 1), of('n2', 'c2', 2)).acceptor.kind).toBe('done');
    expect(talk(of('n1', 'c1', 1), of('n2', '', 2)).acceptor.kind).toBe('done');
    expect(talk(of('n1', 'c1', 1), of('n2', 'c1', 2)).acceptor.kind).toBe('done');
  });

  test("tells a node of another cluster that the dialler's cluster lists it as a member", () => {
    const isMember = (name: string) => name === 'n1';
    const n2 = terms('n2', 1, { identity: identity('n2', 'c2'), isMember });
    const of = (name: string) => terms(name, 2, { identity: identity(name, 'c1') });
    const reason = 'n1 is a member of the cluster of n2, but runs in another one: start n1 with --join 10.0.0.1:16379';
    const { dialler, acceptor } = talk(n2, of('n1'));
    expect(dialler).toMatchObject({ kind: 'refused', reason });
    expect(acceptor).toMatchObject({ kind: 'refused', reason, isExpectedElsewhere: true });
    // No other node learns the identity of n2, and a second process of its name is not told to join.
    for (const name of ['n3', 'n2']) expect(talk(n2, of(name)).frames).toHaveLength(4);
  });

  test('uses the cluster that the acceptor has bootstrapped during the exchange', () => {
    const n2 = terms('n2', 1, { identity: identity('n2', 'c2'), isMember: () => true });
    const n1 = terms('n1', 2, { clusterId: () => 'c1' });
    expect(talk(n2, n1).acceptor).toMatchObject({ kind: 'refused', isExpectedElsewhere: true });
  });

  test('does not end successfully when a node of another cluster sends a welcome', () => {
    const d = new DiallerHandshake(terms('n2', 1, { identity: identity('n2', 'c2'), isMember: () => true }));
    const a = new AcceptorHandshake(terms('n1', 2, { identity: identity('n1', 'c1') }));
    const frames = [d.start()];
    for (const _ of [1, 2]) {
      frames.push((a.receive(frames.at(-1)!) as { reply: Buffer }).reply);
      frames.push((d.receive(frames.at(-1)!) as { reply: Buffer }).reply);
    }
    const transcript = new Transcript('open sesame');
    for (const frame of frames) transcript.add(frame);
    const welcome = encodeHandshakeFrame(['welcome', transcript.prove('acceptor welcome')]);
    expect(d.receive(welcome)).toEqual({ kind: 'nonsense' });
  });

  test('refuses a second node of the same name, which must yield unless it is a member, and lets a node recognise itself', () => {
    const twin = terms('n1', 2, { identity: { ...identity('n1', 'c1'), actor: 'n1.0b' } });
    const taken = 'another running node is named n1, at 10.0.0.1:16379: start this one with another --name';
    expect(talk(terms('n1', 1), twin).dialler).toMatchObject({ kind: 'refused', reason: taken });
    const member = terms('n1', 1, { identity: identity('n1', 'c1') });
    expect(talk(member, twin).dialler).toMatchObject({ kind: 'refused', reason: 'two nodes are named n1' });
    const self = talk(
      terms('n1', 1, { vet: peer => (peer.actor === identity('n1').actor ? 'self' : undefined) }),
      terms('n1', 2),
    );
    expect(self.dialler).toEqual({ kind: 'declined', reason: 'self' });
  });

  test('lets one of two nodes of the same name yield when neither is a member', () => {
    const [first, second] = ['0a', '0b'].map((suffix, i) =>
      terms('n1', i + 1, { identity: { ...identity('n1'), actor: `n1.${suffix}` } }),
    );
    expect(talk(second!, first!).dialler).toMatchObject({ reason: expect.stringMatching(/^another running node/) });
    expect(talk(first!, second!).dialler).toMatchObject({ kind: 'refused', reason: 'two nodes are named n1' });
  });

  test('tells a refused dialler the reason, without control characters', () => {
    const { dialler } = talk(terms('n1', 1), terms('n2', 2, { vet: () => 'full\nhouse' }));
    expect(dialler).toMatchObject({ kind: 'refused', reason: 'full?house' });
  });

  test("refuses an echo of the dialler's own hello", () => {
    const d = new DiallerHandshake(terms('n1', 1));
    expect(d.receive(d.start()).kind).toBe('nonsense');
  });

  test("does not accept the dialler's proof as the acceptor's", () => {
    // The attacker answers the hello with one of its own, and the dialler's proof with that same proof.
    const d = new DiallerHandshake(terms('n1', 1));
    d.start();
    const hello = Buffer.concat([MAGIC, encodeHandshakeFrame(['hello', 1, 1, [], Buffer.alloc(32, 9)])]);
    const outcome = d.receive(hello);
    const proof = (decodePayload((outcome as { reply: Buffer }).reply.subarray(2)) as [string, Uint8Array])[1];
    const forged = encodeHandshakeFrame(['identity', encodeIdentity(identity('n2')), proof]);
    expect(d.receive(forged)).toMatchObject({ kind: 'refused', reason: 'the cluster secret differs' });
  });

  test('does not accept a proof from another exchange', () => {
    const first = talk(terms('n1', 1), terms('n2', 2));
    const a = new AcceptorHandshake(terms('n2', 3)); // another nonce
    a.receive(first.frames[0]!);
    expect(a.receive(first.frames[2]!)).toMatchObject({ kind: 'refused', reason: 'the cluster secret differs' });
  });

  test('fails when any byte is changed in transit', () => {
    const { frames } = talk(terms('n1', 1), terms('n2', 2));
    for (const [index, frame] of frames.entries()) {
      for (let at = 0; at < frame.length; at++) {
        const run = talk(terms('n1', 1), terms('n2', 2), (bytes, i) => {
          if (i !== index) return bytes;
          const changed = Buffer.from(bytes);
          changed[at]! ^= 0x01;
          return changed;
        });
        // A change of the last frame is too late for the acceptor, but not for the dialler.
        expect(run.dialler.kind === 'done').toBe(false);
        if (index < 5) expect(run.acceptor.kind === 'done').toBe(false);
      }
    }
  });

  test('survives any input, in either role and at any point', async () => {
    const { frames } = talk(terms('n1', 1), terms('n2', 2));
    const garbage = fc.oneof(
      fc.uint8Array({ maxLength: 5_000 }),
      fc.uint8Array({ maxLength: 300 }).map(bytes => {
        const frame = Buffer.alloc(2 + bytes.length);
        frame.writeUInt16BE(bytes.length);
        frame.set(bytes, 2);
        return frame;
      }),
      fc
        .array(fc.oneof(fc.string(), fc.integer(), fc.constantFrom('hello', 'identity', 'proof', 'welcome')))
        .map(encodeHandshakeFrame),
    );
    await fc.assert(
      fc.property(garbage, fc.integer({ min: 0, max: 5 }), (bytes, index) => {
        const run = talk(terms('n1', 1), terms('n2', 2), (frame, i) =>
          i === index ? Buffer.concat([index < 2 ? MAGIC : Buffer.alloc(0), bytes]) : frame,
        );
        if (!frames[index]!.equals(bytes)) expect(run.dialler.kind).not.toBe('done');
      }),
      { numRuns: 300 },
    );
  });

  test('refuses bytes after a frame, and more than 4 KiB', () => {
    const d = new DiallerHandshake(terms('n1', 1));
    expect(new AcceptorHandshake(terms('n2', 2)).receive(Buffer.concat([d.start(), Buffer.from([0])])).kind).toBe(
      'nonsense',
    );
    const a = new AcceptorHandshake(terms('n2', 2));
    const endless = Buffer.concat([MAGIC, Buffer.from([0xff, 0xff]), Buffer.alloc(4_100)]);
    expect(a.receive(endless.subarray(0, 12)).kind).toBe('nonsense');
  });
});

describe('payloads', () => {
  test.each([
    ['a map', '81a16101'],
    ['an extension: RegExp', '92d57878a16101'],
    ['an extension: record definition', 'd5724091a16101'],
    ['a reference', '91d6690000000170'],
    ['an array longer than the bytes', 'dd01c9c380'],
    ['a string longer than the bytes', '91d9ff61'],
    ['unlimited nesting', '91'.repeat(4_000)],
    ['two values', '9090'],
    ['nothing', ''],
    ['a value that is not an array', 'a161'],
  ])('refuse %s', (_name, hex) => {
    expect(decodePayload(Buffer.from(hex, 'hex'))).toBeUndefined();
  });

  test('are decoded as they were encoded', async () => {
    const value = fc.oneof(
      fc.string({ maxLength: 300 }),
      fc.integer({ min: 0, max: 0xffff_ffff }),
      fc.double({ noNaN: true }).filter(number => !Number.isInteger(number)),
      fc.boolean(),
      fc.uint8Array({ maxLength: 300 }).map(bytes => Buffer.from(bytes)),
    );
    await fc.assert(
      fc.property(fc.array(fc.oneof(value, fc.array(value, { maxLength: 20 })), { maxLength: 20 }), fields => {
        expect(decodePayload(encodePayload(fields))).toEqual(fields);
      }),
    );
  });
});

describe('an identity', () => {
  test('is decoded as it was encoded, whatever its name', () => {
    const peer = { ...identity('__proto__', 'c1'), zone: 'Zürich', weight: 1.5 };
    expect(decodeIdentity(encodeIdentity(peer))).toEqual(peer);
  });

  test('may lack the release, as up to version 0.2.0, and may have fields of a later one', () => {
    const peer = { ...identity('n1'), version: '0.3.0' };
    const fields = decodePayload(encodeIdentity(peer))!;
    expect(fields).toHaveLength(10);
    expect(decodeIdentity(encodePayload(fields.slice(0, 9)))).toEqual({ ...peer, version: undefined });
    expect(decodeIdentity(encodePayload([...fields, 'eu', 'later']))).toEqual({ ...peer, region: 'eu' });
  });

  test.each<[string, Partial<PeerIdentity>]>([
    ['no name', { name: '', actor: '.00' }],
    ['a name with a line break', { name: 'a\nb', actor: 'a\nb.00' }],
    ['a name that is too long', { name: 'n'.repeat(65), actor: `${'n'.repeat(65)}.00` }],
    ["another's actor", { actor: 'n9.00c0ffee00c0ffee' }],
    ['an invalid port', { bus: { host: 'h', port: 65_536 } }],
    ['a negative weight', { weight: -1 }],
    ['an infinite weight', { weight: Number.POSITIVE_INFINITY }],
    ['a control character in its zone', { zone: '\u0007' }],
  ])('with %s is refused', (_case, wrong) => {
    expect(decodeIdentity(encodeIdentity({ ...identity('n1'), ...wrong }))).toBeUndefined();
  });
});

describe('docs/internals/bus.md', () => {
  test('shows the handshake byte for byte', () => {
    const document = readFileSync(new URL('../../../docs/internals/bus.md', import.meta.url), 'utf8');
    const shown = [...document.matchAll(/^\s+\d [→←]\s+((?:[0-9a-f]+\s+)+?)(?=^\s+\d [→←]|^```)/gm)].map(match =>
      match[1]!.replace(/\s/g, ''),
    );
    const { frames } = talk(terms('n1', 0x11), terms('n2', 0x22));
    expect(shown).toEqual(frames.map(frame => frame.toString('hex')));
  });
});
