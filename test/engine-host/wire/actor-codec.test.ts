import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Actors } from '../../../src/cluster/clocks/actors.ts';
import { ActorCodec } from '../../../src/engine-host/wire/actor-codec.ts';
import { MalformedMessageError, readerOf } from '../../../src/lib/byte-reader.ts';

it('reads every actor that it encodes, also when names end alike or repeat', async () => {
  const aName = fc.tuple(fc.constantFrom('', 'a', 'n1.', 'n22.'), fc.constantFrom('x', 'äx', 'c0ffee', 'dec0ffee'));
  await fc.assert(
    fc.property(fc.array(aName, { maxLength: 20 }), parts => {
      const actors = new Actors();
      const codec = new ActorCodec(actors);
      for (const name of parts.map(part => part.join(''))) {
        const input = readerOf(Buffer.from(`${name}…`));
        expect(actors.nameOf(codec.read(input, Buffer.byteLength(name)))).toBe(name);
        expect(String(input.rest())).toBe('…');
      }
    }),
  );
});

it('keeps the encoded names of only the recent actors, and still reads the others', () => {
  const actors = new Actors();
  const codec = new ActorCodec(actors);
  const read = (name: Uint8Array) => codec.read(readerOf(Buffer.from(name)), name.length);
  const indexes = Array.from({ length: 10_000 }, (_, i) => actors.intern(`n1.${i.toString(16).padStart(16, '0')}`));
  const names = indexes.map(actor => codec.encode(actor));
  const cached = indexes.toReversed().filter(actor => codec.encode(actor) === names[actor]);
  expect(cached[0]).toBe(indexes.at(-1));
  expect(cached.length).toBeLessThanOrEqual(2_048);
  expect(names.flatMap(name => [read(name), read(name)])).toEqual(indexes.flatMap(actor => [actor, actor]));
});

it('refuses a name longer than a dot can hold, and does not intern it', () => {
  const actors = new Actors();
  const codec = new ActorCodec(actors);
  const read = (length: number) => codec.read(readerOf(Buffer.alloc(length, 'a')), length);
  expect(() => read(256)).toThrow(MalformedMessageError);
  expect(actors.nameOf(read(255))).toHaveLength(255);
});
