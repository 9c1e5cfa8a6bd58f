import { MODULE_VALUE, type ModuleOutput, moduleValueParts } from '../../../src/protocol/rdb/module-values.ts';
import { Payload } from '../../../src/protocol/rdb/payload.ts';
import { type LogVersion, NEWEST_VERSION } from '../../../src/protocol/redis/log-version.ts';
import type { StateMachinePorts } from '../../../src/strong/machine/state-machine.ts';
import { testMachine } from '../../strong/test-machine.ts';

type Argument = string | Buffer;

/** One replica, which runs each command as an entry. */
export class ModuleReplica {
  readonly machine;
  protocol: 2 | 3 = 2;
  version: LogVersion = NEWEST_VERSION;
  limitBytes = 0;
  /** The time slices of the last command. */
  slices = 0;

  constructor(ports: Partial<StateMachinePorts> = {}) {
    this.machine = testMachine(ports);
  }

  get dataset() {
    return this.machine.databases.at(0);
  }

  /** @param line the first arguments, separated by spaces. */
  raw(line: string, ...more: readonly Argument[]): Buffer {
    const { machine, protocol, version, limitBytes } = this;
    const commands = [[...line.split(' '), ...more].map(argument => Buffer.from(argument))];
    const requests = [{ protocol, isRead: false, commands, watched: undefined }];
    let replies = machine.apply({ version, time: { ms: 1_000, offsetMs: 0 }, limitBytes, requests }, true);
    for (this.slices = 1; replies === undefined; this.slices++) replies = machine.resume();
    return Buffer.concat(replies);
  }

  /** The reply on one line, without the lengths of bulk strings. */
  call(line: string, ...more: readonly Argument[]): string {
    return this.raw(line, ...more)
      .toString()
      .replaceAll(/\$\d+\r\n/g, '')
      .replaceAll('\r\n', ' ')
      .trimEnd();
  }

  /** The bulk string with which the reply ends. */
  bytes(line: string): Buffer {
    const reply = this.raw(line);
    return reply.subarray(reply.indexOf('\n', reply.indexOf('$')) + 1, -2);
  }

  /** The pages that a command writes, and its work in visited elements. */
  costOf(line: string): { readonly reply: string; readonly pages: number; readonly visits: number } {
    const { collections, work } = this.dataset;
    collections.pages.takeChanged(() => {});
    const before = work.visited;
    return { reply: this.call(line), pages: collections.pages.changedCount, visits: work.visited - before };
  }
}

/** A payload for `RESTORE`, from the bytes after the type. */
export function sealed(...parts: readonly Uint8Array[]): Buffer {
  const payload = Payload.of(MODULE_VALUE, parts);
  payload.addBlocks(0, payload.blocks);
  return payload.seal();
}

export function payloadOf(name: string, version: number, ...fields: readonly ModuleOutput[]): Buffer {
  return sealed(...moduleValueParts({ name, version }, fields).filter(part => part !== undefined));
}

export function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}
