import assert from 'node:assert';
import { onTestFinished } from 'vitest';

/** Replaces a method or getter by a faulty one until the running test is over. */
export function plant(prototype: object, name: string, bug: PropertyDescriptor): void {
  const original = Object.getOwnPropertyDescriptor(prototype, name);
  assert(original !== undefined, `Cannot plant a bug: there is no ${name}`);
  Object.defineProperty(prototype, name, { ...bug, configurable: true });
  onTestFinished(() => void Object.defineProperty(prototype, name, original));
}
