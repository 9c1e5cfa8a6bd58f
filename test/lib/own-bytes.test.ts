import { expect, it } from 'vitest';
import { Actors } from '../../src/cluster/clocks/actors.ts';
import type { Connection } from '../../src/commands/ports/connection.ts';
import { ActorCodec } from '../../src/engine-host/wire/actor-codec.ts';
import { encodePayload } from '../../src/io/bus/payload.ts';
import { ByteReader } from '../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../src/lib/byte-writer.ts';
import { SlowLog } from '../../src/node/sessions/slow-log.ts';
import { readLibrary, writeLibrary } from '../../src/scripting/functions/libraries.ts';
import { readScript, writeScript } from '../../src/scripting/scripts/script-cache.ts';
import { parsePath } from '../../src/types/json/path/parse-path.ts';

const TEXT = Buffer.from('some text');

function viewsIn(value: unknown): Uint8Array[] {
  if (value instanceof Uint8Array) return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(viewsIn) : [];
}

function encoded<T>(write: (out: ByteWriter, value: T) => void, value: T): ByteReader {
  const out = new ByteWriter();
  write(out, value);
  const input = new ByteReader();
  input.open(out.view());
  return input;
}

const LONG_LIVED: Readonly<Record<string, () => unknown>> = {
  'a cached JSON path': () => parsePath(Buffer.from('$.a[?(@.b == 1)]')),
  'a handshake': () => encodePayload(['n1']),
  'a copied script': () => readScript(encoded(writeScript, { source: TEXT, number: 1, isLoaded: false })),
  'a copied library': () => {
    const functions = [{ name: 'f', description: TEXT, flags: [] }];
    return readLibrary(encoded(writeLibrary, { name: 'lib', code: TEXT, sha: '', steps: 0, functions }));
  },
  "an actor's name": () => {
    const actors = new Actors();
    return new ActorCodec(actors).encode(actors.intern('n1.00c0ffee00c0ffee'));
  },
  'the slow log': () => {
    const log = new SlowLog();
    log.add([Buffer.alloc(200), ...Array(40).fill(TEXT)], 20, 0, {} as Connection);
    return log.latest(1);
  },
};

it.each(Object.entries(LONG_LIVED))('%s retains no larger buffer', (_, make) => {
  const spareBytes = viewsIn(make()).map(view => view.buffer.byteLength - view.length);
  expect(new Set(spareBytes)).toEqual(new Set([0]));
});
