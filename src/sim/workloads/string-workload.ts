import type { SeededRandom } from '../../lib/seeded-random.ts';
import { OldTokens } from '../checkers/old-tokens.ts';
import { type SimKey, toSimKey } from '../checkers/stored-key.ts';
import { StringChecker } from '../checkers/string-checker.ts';
import type { SimulationOptions } from '../options.ts';
import { QuorumScopes } from '../regions/quorum-scopes.ts';
import type { VirtualWorld } from '../world/virtual-world.ts';
import { STEADY_PACE } from './client.ts';
import type { History } from './history.ts';
import { ANY_VALUE, describeOperation, type Operation, valueIdOf } from './operation.ts';
import { keyNames, type StringRequest, StringRequests, scanFrom } from './string-requests.ts';
import type { Behaviour, Connection, Findings, ReportedWorkload, Request } from './workload.ts';

/** Strings and counters in leaderless and mirror keyspaces. */
export class StringWorkload implements ReportedWorkload {
  readonly keys: readonly SimKey[];
  readonly checker: StringChecker;
  readonly #world: VirtualWorld;
  readonly #tokens: OldTokens;

  constructor(world: VirtualWorld, { keys, workload }: SimulationOptions) {
    const names = keyNames(keys, workload);
    this.#world = world;
    this.#tokens = new OldTokens(world);
    this.keys = [...new Set(world.keyspaces)].flatMap(db => names.map(name => toSimKey(db, name)));
    const scopes = world.regions && new QuorumScopes(world);
    this.checker = new StringChecker(
      world.machines,
      world.keyspaces,
      this.keys,
      world.report,
      workload === 'cache',
      scopes,
    );
  }

  /**
   * Clients are assigned to keyspaces round-robin. In each, half only read, and half carry their session across
   * connections.
   */
  behaviourOf(index: number, random: SeededRandom): Behaviour {
    const { keyspaces, settings, time } = this.#world;
    const db = keyspaces[index % keyspaces.length]!;
    const rank = Math.floor(index / keyspaces.length);
    const keys = this.keys.filter(key => key.db === db);
    const requests = new StringRequests(random, keys, `c${index}`, rank % 2 === 1, settings.cache !== undefined);
    return {
      db,
      pace: STEADY_PACE,
      recordSession: rank % 4 < 2 ? undefined : (connection, token) => this.#recordSession(db, connection, token),
      next: connection => [beginRequest(this.checker.history, time, { index, db, connection }, requests.next())],
    };
  }

  checkAtEnd(): void {
    this.#tokens.check(this.keys);
  }

  findings(): Findings {
    const { acknowledged, order, localOrder, lostWrites, dots, deletions } = this.checker;
    return {
      acknowledged,
      answersChecked: order.checked + localOrder.checked,
      writesFoundAgain: lostWrites.checked,
      writesSeenInStores: dots.writesSeen,
      collected: deletions.collected,
    };
  }

  #recordSession(db: number, connection: string, token: readonly string[]): (reply: unknown) => void {
    const { time } = this.#world;
    const ended = this.checker.sessions.begin(db, connection, ['coterie', 'session', ...token], time.nowMs);
    return reply => {
      if (token.length === 0 && !(reply instanceof Error)) this.#tokens.add(db, String(reply));
      ended(reply instanceof Error ? { error: reply.message } : String(reply), time.nowMs);
    };
  }
}

/** Records a client's request in the history, and later its reply. */
export function beginRequest(
  history: History,
  time: { readonly nowMs: number },
  { index, db, connection }: { readonly index: number; readonly db: number; readonly connection: Connection },
  request: StringRequest,
): Request {
  const operation = history.begin(index, connection.node, db, request, time.nowMs, connection.name);
  return {
    commands: [request.args],
    isUnbounded: request.command === 'scan' || request.command === 'flushdb',
    continuation: reply => (request.command === 'scan' ? readPage(operation, reply as Page) : undefined),
    ended: (outcome, reply) => {
      if (outcome === 'ok') readReply(operation, reply);
      else if (reply instanceof Error) operation.error = reply.message;
      history.end(operation, outcome, time.nowMs);
    },
    describe: () => describeOperation(operation),
  };
}

type Page = readonly [cursor: Buffer, keys: readonly Buffer[]];

/** Adds the keys of a page to what a scan has found. @returns the command for the next page, if there is one. */
function readPage(operation: Operation, [cursor, page]: Page): readonly Buffer[] | undefined {
  const names = new Set(page.map(String));
  operation.found = operation.keys.map(({ name }, i) => (names.has(name) ? ANY_VALUE : operation.found[i]));
  return String(cursor) === '0' ? undefined : scanFrom(String(cursor));
}

function readReply(operation: Operation, reply: unknown): void {
  switch (operation.command) {
    case 'get':
      operation.found = [found(reply)];
      return;
    case 'mget':
      operation.found = (reply as unknown[]).map(found);
      return;
    case 'nx':
      operation.applied = reply !== null;
      return;
    case 'del':
    case 'pexpire':
    case 'persist':
      operation.applied = reply === 1;
      return;
    default:
  }
}

function found(reply: unknown): string | undefined {
  return reply === null ? undefined : valueIdOf(reply as Buffer);
}
