import type { NodeHost } from '../../src/engine-host/engine-host.ts';
import { WorkingMemory } from '../../src/lib/working-memory.ts';
import { splitInlineArguments } from '../../src/protocol/resp/inline-arguments.ts';
import { ClientSearches } from '../../src/strong/keyspace/search/client-searches.ts';
import { type Reply, replyIn } from '../protocol/resp/reference-reply-decoder.ts';
import { applyOn } from '../strong/test-machine.ts';
import type { SearchReplica } from './replica.ts';

/** The client's node, with one replica as its shard. */
export class Searcher {
  readonly replies: Reply[] = [];
  /** What the shard has replied. */
  readonly parts: Buffer[] = [];
  readonly #replica: SearchReplica;
  readonly #later: (() => void)[] = [];
  readonly #searches: ClientSearches;

  constructor(replica: SearchReplica, clock: { monotonicMs(): number }, workingMemory = new WorkingMemory()) {
    this.#replica = replica;
    this.#searches = new ClientSearches({
      clock,
      workingMemory,
      random: { uint32: () => 0 },
      later: (action: () => void) => this.#later.push(action),
    } as unknown as NodeHost);
  }

  start(line: string): void {
    this.#searches.start({
      args: splitInlineArguments(Buffer.from(line))!,
      protocol: 2,
      user: 'default',
      mayGrow: false,
      isAbandoned: () => false,
      submit: request => {
        this.parts.push(Buffer.from(applyOn(this.#replica.machine, [request])[0]!, 'latin1'));
        request.complete(this.parts.at(-1)!);
      },
      complete: reply => this.replies.push(replyIn(reply)),
    });
  }

  finish(): void {
    while (this.#later.length > 0) this.#later.shift()!();
  }
}
