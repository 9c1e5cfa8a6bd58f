import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import type { StateMachine, StateMachinePorts } from '../../src/strong/machine/state-machine.ts';
import { type Reply, replyIn } from '../protocol/resp/reference-reply-decoder.ts';
import { applyOn, testMachine } from '../strong/test-machine.ts';

/** One state machine, which runs each command in a transaction. */
export class SearchReplica {
  readonly machine: StateMachine;

  constructor(lines: readonly string[] = [], ports: Partial<StateMachinePorts> = {}) {
    this.machine = testMachine(ports);
    for (const line of lines) this.ask(line);
  }

  /** @param command a line as redis-cli takes it, or its arguments. */
  ask(command: string | readonly string[], protocol: 2 | 3 = 2): Reply {
    const args =
      typeof command === 'string'
        ? splitInlineArguments(Buffer.from(command))!
        : command.map(each => Buffer.from(each));
    const [reply] = applyOn(this.machine, [{ protocol, isRead: false, commands: [args], watched: [] }]);
    return (replyIn(Buffer.from(reply!, 'latin1')) as Reply[])[0] as Reply;
  }

  /** The keys that a query of the index `i` finds, or its error. */
  find(query: string, options = 'DIALECT 2'): string {
    const reply = this.ask(['FT.SEARCH', 'i', query, 'NOCONTENT', ...options.split(' ')]);
    return Array.isArray(reply) ? reply.slice(1).join(' ') : String(reply);
  }
}
