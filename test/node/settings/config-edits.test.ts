import { expect, it } from 'vitest';
import type { SettingEntry } from '../../../src/node/messages/setting-messages.ts';
import { ConfigEdits } from '../../../src/node/settings/config-edits.ts';
import { SharedSettings } from '../../../src/node/settings/shared-settings.ts';

/** A node with the one directive `limit`, whose disk outlasts its restarts. */
class Machine {
  nowMs = 1000;
  #file = { value: 'a', modifiedMs: 500 };
  #disk: readonly SettingEntry[] = [];
  #settings!: SharedSettings;
  #edits!: ConfigEdits;

  get value(): string | undefined {
    return this.#settings.entries.get('limit')?.value;
  }

  start(option?: string, others: readonly string[] = []): this {
    const node = { self: 'n1', clock: { wallMs: () => this.nowMs, monotonicMs: () => 0 } };
    const value = option ?? this.#file.value;
    const settings = new SharedSettings({
      ...node,
      timeoutMs: 0,
      isAwaited: () => false,
      roundTripMs: () => 0,
      overridesConfig: () => false,
      send: () => {},
      changed: () => {
        this.#edits.apply();
        this.#disk = [...settings.entries.values()];
      },
      whenDurable: done => done(),
    });
    const values = new Map([['limit', value], ...others.map(name => [name, ''] as const)]);
    this.#settings = settings;
    this.#edits = new ConfigEdits({
      ...node,
      log: { info() {}, warn() {}, error() {} },
      origin: { modifiedMs: () => this.#file.modifiedMs, overridden: new Set(option === undefined ? [] : ['limit']) },
      settings,
      parts: [{ configuredValues: () => values, settingFor: name => ({ name, value: values.get(name) ?? '' }) }],
    });
    this.#later();
    settings.merge(this.#disk);
    this.#edits.ignoreLaterRecord();
    this.#edits.tick(() => true);
    return this;
  }

  /** A `CONFIG SET` on another node. */
  set(value: string, atMs = this.#later()): this {
    this.#settings.merge([{ name: 'limit', value, atMs, by: 'n2' }]);
    return this;
  }

  edit(value: string, modifiedMs = this.#later()): this {
    this.#file = { value, modifiedMs };
    return this;
  }

  rewrite(): this {
    this.edit(this.value!);
    this.#edits.rewritten(new Map([['limit', this.value]]));
    return this;
  }

  /** The peers still have the former machine's record. */
  startWithEmptyDisk(): this {
    const ofPeers = this.#disk;
    this.#disk = [];
    this.start().#settings.merge(ofPeers);
    return this;
  }

  #later(): number {
    this.nowMs += 1000;
    return this.nowMs;
  }
}

const MANY = Array.from({ length: 5000 }, (_, i) => `user ${i}`);

it.each<[string, string | undefined, (machine: Machine) => Machine]>([
  ['a restart keeps a command', 'set', m => m.start().set('set').start()],
  ['a later edit wins', 'b', m => m.start().set('set').edit('b').start()],
  ['an earlier edit loses', 'set', m => m.start().edit('b').set('set').start()],
  ['an edit of other lines changes nothing', 'set', m => m.start().set('set').edit('a').start()],
  ['an old file that is put back loses', 'set', m => m.start().set('set').rewrite().edit('a', 400).start()],
  ['a changed option wins', 'b', m => m.start('a').set('set').start('b')],
  ['a rewrite is no edit', 'y', m => m.start().set('x').rewrite().set('y').edit('x').start()],
  ['an edit that undoes a rewrite wins', 'a', m => m.start().set('x').rewrite().edit('a').start()],
  ['an option is no edit after a rewrite', 'x', m => m.start('a').set('x').rewrite().start('a')],
  ['an edit without a command stays on its node', undefined, m => m.start().edit('b').start()],
  ['an edit wins over a command that arrives late', 'b', m => m.start().edit('b').start().start().set('set', 2500)],
  ['the file of a new machine is no edit', 'set', m => m.start().set('set').edit('b').startWithEmptyDisk()],
  ['an edit wins beside many users', 'b', m => m.start(undefined, MANY).set('set').edit('b').start(undefined, MANY)],
])('%s', (_, expected, scenario) => {
  expect(scenario(new Machine()).value).toBe(expected);
});
