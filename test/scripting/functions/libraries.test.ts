import { expect, it } from 'vitest';
import { readerOf } from '../../../src/lib/byte-reader.ts';
import { ByteWriter } from '../../../src/lib/byte-writer.ts';
import { sha1Hex } from '../../../src/lib/sha.ts';
import { Libraries, type Library, readLibrary, writeLibrary } from '../../../src/scripting/functions/libraries.ts';

function library(name: string, functions: readonly string[], code = Buffer.from(name)): Library {
  const described = functions.map(name => ({ name, description: undefined, flags: [] }));
  return { name, code, sha: sha1Hex(code), steps: 7, functions: described };
}

it('a library is read as it was written', () => {
  const written: Library = {
    ...library('x', ['a', 'b'], Buffer.from('#!lua name=x\n\0\xff', 'latin1')),
    functions: [
      { name: 'a', description: Buffer.from('\xff', 'latin1'), flags: ['no-writes', 'allow-cross-slot-keys'] },
      { name: 'b', description: undefined, flags: ['allow-oom'] },
    ],
  };
  const out = new ByteWriter();
  writeLibrary(out, written);
  expect(readLibrary(readerOf(out.view()))).toEqual(written);
});

it('two libraries cannot have functions of the same name, in any case', () => {
  const libraries = new Libraries();
  expect(libraries.add([library('x', ['a', 'b'])])).toBeUndefined();
  expect(libraries.add([library('y', ['c']), library('z', ['B'])])).toBe('Function B already exists');
  expect(libraries.all().map(({ name }) => name)).toEqual(['x']);
  expect(libraries.add([library('x', ['a']), library('z', ['B'])])).toBeUndefined();
  expect(libraries.findFunction('b')!.library.name).toBe('z');
  expect({ count: libraries.count, functions: libraries.functionCount }).toEqual({ count: 2, functions: 2 });
});

it('all libraries together have at most 16 MiB', () => {
  const libraries = new Libraries();
  const large = Buffer.alloc(6 << 20);
  expect(['a', 'b', 'c', 'b'].map(name => libraries.add([library(name, [name], large)]))).toEqual([
    undefined,
    undefined,
    'the libraries have more than 16 MiB',
    undefined,
  ]);
  libraries.delete('a');
  expect(libraries.add([library('c', ['c'], large)])).toBeUndefined();
  const described = { ...library('d', []), functions: [{ name: 'd', description: large, flags: [] }] };
  expect(libraries.add([described])).toBe('the libraries have more than 16 MiB');
});
