import type { List } from '../../commands/core/collections.ts';
import { NO_BYTES } from '../../lib/own-bytes.ts';
import { OpenCollection } from './open-collection.ts';
import { packedBytes } from './packed/packed-elements.ts';

export class OpenList extends OpenCollection<List> implements List {
  readonly type = 'list';

  at(position: number): Buffer | undefined {
    return this.encoded.at(position);
  }

  set(position: number, value: Uint8Array): void {
    this.convertIfNeeded(packedBytes(value.length));
    this.encoded.set(position, value);
    this.markChanged(value);
  }

  insert(position: number, value: Uint8Array): void {
    this.convertIfNeeded(packedBytes(value.length));
    this.encoded.insert(position, value);
    this.markChanged(value);
  }

  remove(position: number, count: number): void {
    this.encoded.remove(position, count);
    this.markChanged(NO_BYTES);
  }

  visit(from: number, count: number, each: (value: Buffer) => void): void {
    this.willVisit(from, count);
    this.encoded.visit(from, count, each);
  }

  positionsOf(value: Uint8Array, from: number, count: number): number[] {
    this.willVisit(from, count);
    return this.encoded.positionsOf(value, from, count);
  }
}
