import { Payload } from '../../../src/protocol/rdb/payload.ts';
import { RdbOutput } from '../../../src/protocol/rdb/rdb-output.ts';
import { StreamOutput } from '../../../src/protocol/rdb/stream-output.ts';
import {
  type CollectionOutput,
  ENCODING,
  IntsetOutput,
  ListOutput,
  ListpackOutput,
  tableOutput,
} from '../../../src/protocol/rdb/value-output.ts';
import { payloadOf } from '../../../src/scripting/functions/functions.ts';

/** A whole payload, as latin1. */
export function sealed(encoding: number, value: readonly Uint8Array[]): string {
  const payload = Payload.of(encoding, value);
  payload.addBlocks(0, payload.blocks);
  return payload.seal().toString('latin1');
}

function stringPayload(text: string): string {
  const output = new RdbOutput();
  output.string(Buffer.from(text, 'latin1'));
  return sealed(ENCODING.string, [output.view()]);
}

function collectionPayload(output: CollectionOutput, ...elements: readonly (readonly [string, (string | number)?])[]) {
  for (const [item, companion] of elements)
    output.add(Buffer.from(item), Buffer.from(String(companion)), Number(companion));
  return sealed(output.encoding, output.finish());
}

function streamPayload(): string {
  const output = new StreamOutput();
  output.addEntry(1n << 64n, [Buffer.from('a'), Buffer.from('1')]);
  output.setState({ length: 1n, lastId: 1n << 64n, maxDeletedId: 0n, entriesAdded: 1n }, 1n << 64n, 0);
  return sealed(ENCODING.stream, output.finish());
}

/** One value of each type and encoding that `DUMP` has. */
export const PAYLOADS: readonly string[] = [
  stringPayload('v'),
  stringPayload('5'),
  collectionPayload(new ListOutput(true), ['a'], ['1'], ['a']),
  collectionPayload(new IntsetOutput(), ['1'], ['2']),
  collectionPayload(tableOutput('set', 2), ['a'], ['1']),
  collectionPayload(tableOutput('hash', 2), ['a', 'x'.repeat(70)], ['1', '2']),
  collectionPayload(new ListpackOutput(ENCODING.hashListpack), ['a', '1']),
  collectionPayload(tableOutput('zset', 2), ['a', 1.5], ['b', 2]),
  collectionPayload(new ListpackOutput(ENCODING.sortedSetListpack), ['a', 1.5], ['b', 2]),
  streamPayload(),
];

/** What `FUNCTION DUMP` returns for libraries with this code. */
export function libraryPayload(...codes: readonly string[]): string {
  const payload = payloadOf(
    codes.map(code => ({ name: '', code: Buffer.from(code), sha: '', steps: 0, functions: [] })),
  );
  payload.addBlocks(0, payload.blocks);
  return payload.seal().toString('latin1');
}

const library = (name: string): string =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return 1 end)`;

export const LIBRARY_PAYLOADS: readonly string[] = [
  libraryPayload(),
  libraryPayload(library('x')),
  libraryPayload(library('call'), library('y')),
];
