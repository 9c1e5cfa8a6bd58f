import { expect, test } from 'vitest';
import { CommandPipeline } from '../../../src/io/client-port/command-pipeline.ts';
import { RequestDecoder } from '../../../src/protocol/resp/request-decoder.ts';
import { DEFAULT_REQUEST_LIMITS } from '../../../src/protocol/resp/request-limits.ts';

const encode = (...words: string[]) =>
  `*${words.length}\r\n${words.map(word => `$${word.length}\r\n${word}\r\n`).join('')}`;
const aSet = (i: number) => ['set', `key:${i}`, `${i}`];

function upcoming({ authenticated = true } = {}) {
  const decoder = new RequestDecoder(DEFAULT_REQUEST_LIMITS);
  decoder.authenticated = authenticated;
  const ahead: string[][] = [];
  const commands = new CommandPipeline(
    decoder,
    () => ({ prefetch: keys => ahead.push(keys.map(String)) }),
    () => true,
  );
  const takeAll = (): string[][] => {
    const taken: string[][] = [];
    for (let args = commands.peek(); args !== undefined; args = commands.peek()) {
      taken.push(args.map(String));
      commands.drop();
    }
    return taken;
  };
  return { decoder, commands, ahead, takeAll };
}

test('commands come in order, wherever the chunks end', () => {
  const sent = Array.from({ length: 50 }, (_, i) => aSet(i));
  const bytes = Buffer.from(sent.map(words => encode(...words)).join(''));
  for (const size of [7, 100, 1_000, bytes.length]) {
    const { decoder, takeAll } = upcoming();
    const taken: string[][] = [];
    for (let at = 0; at < bytes.length; at += size) {
      decoder.push(Buffer.from(bytes.subarray(at, at + size)));
      taken.push(...takeAll());
    }
    expect(taken).toEqual(sent);
  }
});

test('the keyspace prefetches the keys of pipelined commands, sixteen at a time', () => {
  const { decoder, ahead, takeAll } = upcoming();
  decoder.push(Buffer.from(Array.from({ length: 20 }, (_, i) => encode(...aSet(i))).join('')));
  takeAll();
  expect(ahead).toEqual([
    Array.from({ length: 16 }, (_, i) => `key:${i}`),
    Array.from({ length: 4 }, (_, i) => `key:${16 + i}`),
  ]);
});

test('before a client is authenticated each command is decoded when the one before has run', () => {
  const { decoder, commands } = upcoming({ authenticated: false });
  const many = Array.from({ length: 20 }, (_, i) => `key:${i}`);
  decoder.push(Buffer.from(encode('auth', 'secret') + encode('mget', ...many)));
  expect(commands.peek()?.map(String)).toEqual(['auth', 'secret']);
  decoder.authenticated = true;
  commands.drop();
  expect(commands.peek()).toHaveLength(21);
});
