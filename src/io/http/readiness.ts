import type { Database, KeyedDatabase, StrongDatabase } from '../../engine/database.ts';
import { milliseconds } from '../../lib/milliseconds.ts';
import type { Node } from '../../node/node.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { errorIn } from '../../protocol/resp/encoded-reply.ts';
import { errorOf, type Outcome } from '../../storage/operations/outcome.ts';
import { internalRequest } from '../../strong/machine/requests/internal-request.ts';
import { NO_MEMBER, whyNoKeyspaceResponds } from '../startup/readiness-rule.ts';

const EXISTS = Buffer.from('exists');

/** The same timeout as `coterie status`. */
const TIMEOUT_MS = 5_000;

/**
 * Returns why clients should not use this node, or undefined if it is ready. The probe reads take the client path but
 * have no session, so they need no user and do not count in client statistics.
 */
export function whyNotReady(node: Node): Promise<string | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<string | undefined>();
  const timer = setTimeout(resolve, TIMEOUT_MS, `no keyspace has answered in ${milliseconds(TIMEOUT_MS)}`).unref();
  probe(node).then(resolve, reject);
  return promise.finally(() => clearTimeout(timer));
}

async function probe(node: Node): Promise<string | undefined> {
  const { cluster, ringChanges } = node.member;
  if (node.member.isLoading) return 'it is reading its disk';
  if (node.initialLoad.isPending) return 'the cluster is loading the files of Redis';
  if (cluster === undefined) return `${NO_MEMBER}: ${node.server.membership.bootstrapStatus}`;
  if (ringChanges?.ringStatusOf(cluster.self.name) !== 'member') return NO_MEMBER;
  if (node.member.unavailableReason !== undefined) return node.member.unavailableReason;
  if (node.sentinel.unreadyReason !== undefined) return node.sentinel.unreadyReason;
  const databases = [...cluster.databases.values()].sort((a, b) => a.policy.db - b.policy.db);
  if (databases.some(database => database.commands === undefined && database.isCatchingUp))
    return 'it is catching up with the writes that it has missed';
  return whyNoKeyspaceResponds(
    databases.map(database => ({ name: database.policy.name, errorsOf: keys => errorsOf(database, keys) })),
  );
}

/** Ends once half of the reads have succeeded: those in a shard without a majority would wait for their timeout. */
function errorsOf(database: Database, keys: readonly string[]): Promise<readonly string[]> {
  const read = (key: Buffer) =>
    database.commands === undefined ? readKeyed(database, key) : readStrong(database, key);
  const { promise, resolve, reject } = Promise.withResolvers<readonly string[]>();
  const errors: string[] = [];
  let served = 0;
  const count = (error: string | undefined): void => {
    if (error === undefined) served++;
    else errors.push(error);
    if (served >= keys.length / 2 || served + errors.length === keys.length) resolve([...errors]);
  };
  for (const key of keys) read(Buffer.from(key)).then(count, reject);
  return promise;
}

/** @returns the error, if there is one. */
function readKeyed(database: KeyedDatabase, key: Buffer): Promise<string | undefined> {
  const { db, read } = database.policy;
  const operation = { kind: 'read', db, slot: slotOf(key), key, need: read, maxValueBytes: 0 } as const;
  return new Promise(resolve => {
    const complete = (outcome: Outcome): void => resolve(outcome.status === 'read' ? undefined : errorOf(outcome));
    database.run(operation, { complete });
  });
}

/** @returns the error, if there is one. */
function readStrong(database: StrongDatabase, key: Buffer): Promise<string | undefined> {
  return new Promise(resolve => {
    database.commands.submit(internalRequest('read', 0, [EXISTS, key], reply => resolve(errorIn(reply, 'utf8'))));
  });
}
