import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../src/lib/seeded-random.ts';
import { parseSettingMessage, type SettingMessage } from '../../../src/node/messages/setting-messages.ts';
import { SharedSettings } from '../../../src/node/settings/shared-settings.ts';

const NAMES = ['n1', 'n2', 'n3', 'n4'];

/** Nodes whose messages arrive in any order, and whose links break and lose them. */
class Network {
  /** The last value of each setting that each node has adopted. */
  readonly adopted = new Map(NAMES.map(name => [name, new Map<string, string>()]));
  readonly settings = new Map(NAMES.map(name => [name, this.#make(name)]));
  readonly broken = new Set<string>();
  readonly envelopes: { readonly from: string; readonly to: string; readonly message: SettingMessage }[] = [];
  nowMs = 0;
  isDiskWorking = true;

  constructor() {
    for (const [self, settings] of this.settings) for (const name of NAMES) if (name !== self) settings.linkUp(name);
  }

  #make(self: string): SharedSettings {
    return new SharedSettings({
      self,
      clock: { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs },
      timeoutMs: 500,
      isAwaited: () => true,
      roundTripMs: () => 0,
      overridesConfig: () => false,
      send: (to, message) => void (this.#canSend(self, to) && this.envelopes.push({ from: self, to, message })),
      changed: entries => {
        for (const { name, value } of entries) this.adopted.get(self)!.set(name, value);
      },
      whenDurable: done => this.isDiskWorking && done(),
    });
  }

  /** @returns a function that lists the nodes that have not confirmed it, once the client has a reply. */
  set(node: string, values: Record<string, string>): () => readonly string[] | undefined {
    let silent: readonly string[] | undefined;
    this.settings.get(node)!.set(new Map(Object.entries(values)), names => {
      silent = names;
    });
    return () => silent;
  }

  #canSend(from: string, to: string): boolean {
    return !this.broken.has([from, to].sort().join());
  }

  toggleLink(a: string, b: string): void {
    const link = [a, b].sort().join();
    const event = this.broken.delete(link) ? 'linkUp' : 'linkDown';
    if (event === 'linkDown') this.broken.add(link);
    this.settings.get(a)![event](b);
    this.settings.get(b)![event](a);
  }

  deliver(index: number): void {
    const [envelope] = this.envelopes.splice(index, 1);
    if (envelope === undefined || !this.#canSend(envelope.from, envelope.to)) return;
    // Messages are serialized in transit.
    const message = parseSettingMessage(JSON.parse(JSON.stringify(envelope.message)))!;
    this.settings.get(envelope.to)!.receive(envelope.from, message);
  }

  tick(): void {
    this.nowMs += 50;
    for (const setting of this.settings.values()) setting.tick();
  }

  settle(): void {
    for (let ticks = 0; ticks < 20; ticks++) {
      this.tick();
      while (this.envelopes.length > 0) this.deliver(0);
    }
  }
}

describe('Shared settings', () => {
  it('are the same on all nodes in the end, whatever was lost or came late', () => {
    for (let seed = 1; seed <= 100; seed++) {
      const random = new SeededRandom(seed);
      const below = (bound: number): number => random.uint32() % bound;
      const network = new Network();
      const asked = [network.set('n1', { a: 'x', b: 'x' })];
      for (let step = 0; step < 60; step++) {
        const [a, b] = [below(4), below(4)];
        if (below(10) === 0) asked.push(network.set(NAMES[a]!, { [below(2) ? 'a' : 'b']: ['', 'u', 'v', 'w'][b]! }));
        else if (below(6) === 0 && a !== b) network.toggleLink(NAMES[a]!, NAMES[b]!);
        else if (below(3) === 0) network.tick();
        else if (below(5) === 0) network.envelopes.shift();
        else network.deliver(below(Math.max(1, network.envelopes.length)));
      }
      for (const link of [...network.broken]) network.toggleLink(...(link.split(',') as [string, string]));
      network.settle();
      const { entries } = network.settings.get('n1')!;
      for (const name of NAMES) {
        expect(network.settings.get(name)!.entries, `seed ${seed}`).toEqual(entries);
        expect(network.adopted.get(name)).toEqual(new Map(Array.from(entries, ([key, { value }]) => [key, value])));
      }
      expect(asked.map(silent => silent())).not.toContain(undefined);
      network.tick();
      expect(network.envelopes).toEqual([]);
    }
  });

  it('count as set when all reachable members have them, however many they are', () => {
    const network = new Network();
    const silent = network.set('n1', Object.fromEntries(Array.from({ length: 1_000 }, (_, i) => [i, 'x'.repeat(i)])));
    while (silent() === undefined) network.deliver(0);
    expect(silent()).toEqual([]);
    expect([...network.adopted.values()].map(({ size }) => size)).toEqual([1_000, 1_000, 1_000, 1_000]);
  });

  it('name the members that have not responded in time', () => {
    const network = new Network();
    const silent = network.set('n1', { a: 'x' });
    for (let ticks = 0; ticks < 9; ticks++) network.tick();
    expect(silent()).toBeUndefined();
    network.tick();
    expect(silent()).toEqual(['n2', 'n3', 'n4']);
  });

  it('wait for the disk of the node that received the command', () => {
    const network = new Network();
    network.isDiskWorking = false;
    const silent = network.set('n1', { a: 'x' });
    network.settle();
    expect(silent()).toEqual(['n1']);
  });

  it('keep the last 10,000 deletions', () => {
    const settings = new Network().settings.get('n1')!;
    settings.merge(
      Array.from({ length: 10_005 }, (_, i) => ({ name: `${i}`, value: i ? '' : 'x', atMs: i, by: 'n2' })),
    );
    expect([...settings.entries.keys()].slice(0, 2)).toEqual(['0', '5']);
  });
});

describe('A message about shared settings', () => {
  it('is refused unless all of its fields are valid', () => {
    const entry = { name: 'a', value: 'x', atMs: 1, by: 'n1' };
    const message = { type: 'entries', id: 1, entries: [entry] };
    expect(parseSettingMessage(message)).toEqual(message);
    for (const field of [{ name: 1 }, { value: 1 }, { atMs: -1 }, { atMs: 0.5 }, { by: '' }])
      expect(parseSettingMessage({ ...message, entries: [{ ...entry, ...field }] })).toBeUndefined();
    for (const value of [undefined, null, 'x', [], { ...message, id: -1 }, { ...message, type: 'x' }])
      expect(parseSettingMessage(value)).toBeUndefined();
  });
});
