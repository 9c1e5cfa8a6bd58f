import assert from 'node:assert';
import { onTestFinished } from 'vitest';

/** Replaces a method or getter by a faulty one until the running test is over. An inherited one is overridden. */
export function plant(prototype: object, name: string, bug: PropertyDescriptor): void {
  assert(name in prototype, `Cannot plant a bug: there is no ${name}`);
  const original = Object.getOwnPropertyDescriptor(prototype, name);
  Object.defineProperty(prototype, name, { ...bug, configurable: true });
  onTestFinished(() => {
    if (original === undefined) Reflect.deleteProperty(prototype, name);
    else Object.defineProperty(prototype, name, original);
  });
}
