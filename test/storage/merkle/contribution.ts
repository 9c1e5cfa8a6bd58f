import { type Digest, toggleInto } from '../../../src/storage/merkle/contribution.ts';

/** The hash that one key's dot contributes to every digest that covers the key. */
export function contribution(keyHash: number, stamp: number, actorWord: number): Digest {
  const words = new Uint32Array(2);
  toggleInto(words, 0, keyHash, stamp, actorWord);
  return [words[0]!, words[1]!];
}
