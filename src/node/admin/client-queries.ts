import { Peer } from '../../cluster/peers/peer.ts';
import { awaitReachable, type PollPorts, Polls } from '../../cluster/peers/polls.ts';
import { endpointWith, runLocalQuery } from '../../commands/connection/client-queries.ts';
import type { ClientQuery, ClientQueryResponse } from '../../commands/ports/clients.ts';
import type { Connection } from '../../commands/ports/connection.ts';
import type { Server } from '../../commands/ports/server.ts';
import { Fifo } from '../../lib/fifo.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';
import { sha1Hex } from '../../lib/sha.ts';
import { PER_SLICE } from '../../lib/time-slices.ts';
import type { ScriptCache } from '../../scripting/scripts/script-cache.ts';
import type { ClientMessage } from '../messages/client-messages.ts';

export interface ClientQueriesPorts extends PollPorts {
  /** The timeout since the last response. */
  readonly timeoutMs: number;
  readonly self: NodeName;
  readonly scripts: ScriptCache;
  /** The cluster's members. Empty before the bootstrap. */
  peers(): readonly Peer[];
  /**
   * Returns false if the message was certainly not sent.
   *
   * @param isOrdered whether it must arrive after all earlier messages. Otherwise a short one may overtake long ones.
   */
  send(to: NodeName, message: ClientMessage, isOrdered: boolean): boolean;
  /** Runs the action in the next event-loop iteration. */
  later(action: () => void): void;
}

/** A response that is not fully sent. */
interface UnsentResponse {
  readonly to: Peer;
  readonly id: number;
  readonly texts: Iterator<string | undefined>;
  readonly receivedMs: number;
  hasStarted: boolean;
}

/** The limit on this node's queries in flight. */
const MAX_QUERIES = 1000;

/** The limit on queued responses. Further queries are dropped. */
const MAX_UNSENT = 10_000;

/**
 * Queries all nodes about their clients, and responds to such queries. A long response is sent in chunks, one per
 * event-loop iteration, so that clients are served in between.
 */
export class ClientQueries {
  readonly #ports: ClientQueriesPorts;
  readonly #server: Server;
  readonly #polls: Polls<Extract<ClientMessage, { type: 'answer' }>>;
  readonly #unsent = new Fifo<UnsentResponse>();
  readonly #self: Peer;

  constructor(ports: ClientQueriesPorts, server: Server) {
    this.#ports = ports;
    this.#server = server;
    this.#polls = new Polls(ports);
    this.#self = new Peer(ports.self, true);
  }

  /** See `Server.queryAllNodes`. */
  query(
    query: ClientQuery,
    take: (answer: ClientQueryResponse) => void,
    done: (error?: string) => void,
    portOf?: Connection,
  ): void {
    if (this.#polls.size >= MAX_QUERIES) return done(`UNAVAILABLE ${MAX_QUERIES} such commands are running`);
    const others = portOf !== undefined ? [] : this.#ports.peers().filter(({ isSelf }) => !isSelf);
    this.#polls.begin({
      ...awaitReachable(this.#ports.timeoutMs),
      members: [this.#self, ...others],
      send: (peer, id) => {
        if (!peer.isSelf) return this.#send(peer, { type: 'ask', id, question: query }, false);
        this.#respond(peer, id, query, portOf);
        return true;
      },
      onResponse: ({ answer }) => take(answer),
      isComplete: ({ isLast }) => isLast,
      done: () => done(),
    });
  }

  receive(from: Peer, message: ClientMessage): void {
    if (message.type === 'ask') this.#respond(from, message.id, message.question);
    else this.#polls.receive(from, message.id, message);
  }

  tick(): void {
    this.#polls.tick();
  }

  #respond(to: Peer, id: number, query: ClientQuery, portOf?: Connection): void {
    const sendCounts = (counts: readonly number[]): void => {
      this.#send(to, { type: 'answer', id, answer: { counts, texts: [] }, isLast: true }, false);
    };
    if (query.about === 'flush') {
      const { disk } = this.#server;
      return disk === undefined ? sendCounts([0]) : disk.save(error => sendCounts([error === undefined ? 1 : 0]));
    }
    if (query.about === 'scripts') {
      this.#changeScripts(query.load);
      return sendCounts([]);
    }
    const answer = runLocalQuery(query, portOf === undefined ? this.#server : endpointWith(portOf, this.#server));
    if ('counts' in answer) return sendCounts(answer.counts);
    if (this.#unsent.length >= MAX_UNSENT) return;
    const receivedMs = this.#ports.clock.monotonicMs();
    this.#unsent.put({ to, id, texts: answer.texts[Symbol.iterator](), receivedMs, hasStarted: false });
    if (this.#unsent.length === 1) this.#ports.later(() => this.#sendChunk());
  }

  #changeScripts(source: Buffer | undefined): void {
    const { scripts } = this.#ports;
    if (source === undefined) scripts.flush();
    else scripts.load(sha1Hex(source), source);
    // Only strong keyspaces store their scripts.
    scripts.unsaved.clear();
  }

  #sendChunk(): void {
    const { clock, timeoutMs, later } = this.#ports;
    let left = PER_SLICE.commands;
    for (let next = this.#unsent.peek(); next !== undefined && left > 0; next = this.#unsent.peek()) {
      const texts: string[] = [];
      // The requester has already timed out.
      let isLast = !next.hasStarted && clock.monotonicMs() - next.receivedMs >= timeoutMs;
      for (; left > 0 && !isLast; left--) {
        const { value, done } = next.texts.next();
        if (done) isLast = true;
        else if (value !== undefined) texts.push(value);
      }
      next.hasStarted = true;
      const { to, id } = next;
      const isSent = this.#send(to, { type: 'answer', id, answer: { counts: [], texts }, isLast }, true);
      if (isLast || !isSent) this.#unsent.drop();
    }
    if (!this.#unsent.isEmpty) later(() => this.#sendChunk());
  }

  #send(to: Peer, message: ClientMessage, isOrdered: boolean): boolean {
    if (!to.isSelf) return this.#ports.send(to.name, message, isOrdered);
    this.receive(to, message);
    return true;
  }
}
