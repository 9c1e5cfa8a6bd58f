import { expect, it } from 'vitest';
import { SLOW, seedCount } from '../../support/long.ts';
import { ModuleReplica, times } from '../modules/module-replica.ts';
import { fuzz, Inputs } from './fuzzer.ts';

type Members = Record<string, unknown>;

const isObject = (value: unknown): value is Members =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** RFC 7396. */
function merged(target: unknown, patch: unknown): unknown {
  if (!isObject(patch)) return patch;
  const result = isObject(target) ? target : {};
  for (const [name, value] of Object.entries(patch))
    if (value === null) delete result[name];
    else result[name] = merged(result[name], value);
  return result;
}

it.each(times(seedCount(100, 3), i => i + 1))(
  'random changes across chunks match those of a plain value: seed %i',
  seed => {
    const random = new Inputs(seed);
    const name = (): string => `k${random.below(60)}`;
    const string = (): string => '",]}\\'.repeat(random.below(300) === 0 ? 12_000 : random.one([0, 1, 5, 60, 150]));
    const array = (depth: number) => times(random.one([0, 1, 3, 25]), () => value(depth - 1));
    const object = (depth: number): Members => Object.fromEntries(array(depth).map(each => [name(), each]));
    const value = (depth: number): unknown =>
      depth > 0 && random.below(3) > 0
        ? random.one<(depth: number) => unknown>([array, object])(depth)
        : random.one([null, random.below(99), string()]);
    const model = { a: array(2), o: object(2) };
    const replica = new ModuleReplica();
    const call = (line: string, ...values: unknown[]): string =>
      replica.call(`JSON.${line}`, ...values.map(each => JSON.stringify(each)));

    function changeArray(path: string, elements: unknown[]): void {
      const [at, count, added] = [random.below(elements.length + 1), 1 + random.below(12), value(2)];
      expect(call(`GET k ${path}[${at}]`)).toBe(JSON.stringify(elements.slice(at, at + 1)));
      const choice = random.below(8);
      if (choice === 0)
        expect(call(`DEL k ${path}[${at}:${at + count}]`)).toBe(`:${elements.splice(at, count).length}`);
      else if (choice === 1) {
        call(`DEL k ${path}[::-${count}]`);
        for (let i = elements.length - 1; i >= 0; i -= count) elements.splice(i, 1);
      } else if (choice === 2) {
        call(`ARRTRIM k ${path} 1 ${at + count}`);
        elements.splice(0, elements.length, ...elements.slice(1, at + count + 1));
      } else {
        elements.splice(at, 0, added);
        expect(call(`ARRINSERT k ${path} ${at}`, added)).toBe(`*1 :${elements.length}`);
      }
    }

    function changeObject(path: string, members: Members): void {
      const [member, patch] = [name(), object(random.one([1, 1, 2]))];
      if (random.below(2) === 0) {
        call(`SET k ${path}.${member}`, patch);
        members[member] = patch;
      } else {
        call(`MERGE k ${path}`, patch);
        merged(members, patch);
      }
      expect(call(`OBJLEN k ${path}`)).toBe(`*1 :${Object.keys(members).length}`);
    }

    call('SET k $', model);
    let longest = 0;
    for (let step = 0; step < 80; step++) {
      let [path, container]: [string, object] = ['$', model];
      do {
        const children = Object.entries(container).filter(([, child]) => child instanceof Object);
        if (children.length === 0) break;
        const [key, child] = random.one(children);
        [path, container] = [Array.isArray(container) ? `${path}[${key}]` : `${path}.${key}`, child];
      } while (random.below(3) === 0);
      if (Array.isArray(container)) changeArray(path, container);
      else changeObject(path, container as Members);
      const text = JSON.stringify(model);
      expect(call('GET k') === text, `step ${step} at ${path}`).toBe(true);
      expect(replica.dataset.bytes).toBeLessThan(200 + 1.1 * text.length);
      longest = Math.max(longest, text.length);
    }
    expect(longest).toBeGreaterThan(30_000);
  },
);

it.for([
  ['an array', () => `[${times(100_000, i => `{"n":${i},"s":"${'x'.repeat(82)}"}`)}]`, '$[90000].n'],
  ['a flat object', () => `{${times(400_000, i => `"member-no-${i}":${i % 300_000}`)}}`, '$.member-no-390000'],
  ['a long string', () => `{"s":"${'x'.repeat(10_000_000)}","n":90000}`, '$.n'],
] as const)('changing a number in 10 MB with %s costs a small part of a parse', SLOW, ([, makeText, path]) => {
  const replica = new ModuleReplica();
  const text = makeText();
  const whole = replica.costOf(`JSON.SET k $ ${text}`);
  expect(replica.slices).toBeGreaterThan(5);
  expect(replica.dataset.usedBytes).toBeLessThan(1.5 * text.length);
  const { reply, pages, visits } = replica.costOf(`JSON.NUMINCRBY k ${path} 1`);
  expect(reply).toBe('[90001]');
  expect(pages).toBeGreaterThan(0);
  expect(pages).toBeLessThan(6);
  expect(visits).toBeLessThan(whole.visits / 100);
});

it('the parsers agree with JSON.parse on damaged input, and only ever refuse it', SLOW, () => {
  expect(times(300, fuzz).filter(selecting => selecting > 0).length).toBeGreaterThan(50);
});
