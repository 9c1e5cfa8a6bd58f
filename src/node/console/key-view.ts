import { stampAt } from '../../cluster/clocks/hybrid-clock.ts';
import type { ReplicaVersion } from '../../commands/ports/replication.ts';
import { slotOf } from '../../protocol/redis/slots.ts';
import { splitInlineArguments } from '../../protocol/resp/inline-arguments.ts';
import { escapeBytes } from '../reporting/escape-bytes.ts';
import type { KeyView, ReplicaView } from '../reporting/views.ts';
import { listOf, verb } from './diagnosis/phrases.ts';
import { shellWord } from './shell-commands.ts';

/** Parses a key typed by a user: verbatim, or in double quotes with `redis-cli` escapes, such as `"a\xff"`. */
export function parseKey(text: string): Buffer {
  const bytes = Buffer.from(text);
  const args = /^".*"$/s.test(text) ? splitInlineArguments(bytes) : undefined;
  return args?.length === 1 ? args[0]! : bytes;
}

/**
 * Compares the replicas' responses to `COTERIE EXPLAIN`.
 *
 * @param redisCli the start of a command line that connects to this node and selects the key's database.
 */
export function keyViewOf(key: Buffer, versions: readonly ReplicaVersion[], wallMs: number, redisCli: string): KeyView {
  const answers = versions.filter(({ status }) => status !== 'no answer');
  const newest = answers.toSorted(compareDots).at(-1);
  const replicas = versions.map(
    (version): ReplicaView => ({
      node: version.node,
      standing: version.status === 'no answer' ? 'no answer' : standingOf(version, newest!),
      holds: version.status === 'no answer' ? undefined : version.status,
      isRebuilding: version.refilling,
      hintedBy: answers.filter(({ hintsFor }) => hintsFor?.includes(version.node)).map(({ node }) => node),
      dot: version.dot,
      writtenAgoMs: version.writtenMs && wallMs - version.writtenMs,
      expiresInMs: version.expiryAtMs && version.expiryAtMs - wallMs,
      type: version.type,
      bytes: version.status === 'value' ? version.length : undefined,
      elements: version.elements,
    }),
  );
  return {
    key: escapeBytes(key),
    slot: slotOf(key),
    ...verdictOn(replicas, newest?.status === 'value'),
    replicas,
    command: { where: 'the same in a terminal', line: explainCommand(redisCli, key) },
  };
}

/** Orders by timestamp, then by actor. A replica without the key sorts first. */
function compareDots(a: ReplicaVersion, b: ReplicaVersion): number {
  const [[actorA, stampA], [actorB, stampB]] = [partsOf(a), partsOf(b)];
  return stampA - stampB || (actorA < actorB ? -1 : actorA > actorB ? 1 : 0);
}

function partsOf({ dot = '@-1', digest, writtenMs = 0 }: ReplicaVersion): readonly [actor: string, stamp: number] {
  if (digest !== undefined) return [digest, stampAt(writtenMs)];
  const at = dot.lastIndexOf('@');
  return [dot.slice(0, at), Number(dot.slice(at + 1))];
}

function standingOf(version: ReplicaVersion, newest: ReplicaVersion): ReplicaView['standing'] {
  // Replicas do not collect a tombstone at the same time.
  if (version.status === 'absent' && newest.status !== 'value') return 'newest';
  // A strong keyspace keeps no tombstones, so a voter without the key may have applied a later deletion.
  const isStrong = newest.writtenMs === undefined;
  if (version.dot !== newest.dot) return isStrong && version.status === 'absent' ? 'differs' : 'older';
  // Each of two replicas may have fields that the other lacks.
  if (version.digest !== newest.digest) return 'differs';
  // Each voter converts an expiry to wall time with its own clock.
  const isEqual = version.length === newest.length && (isStrong || version.expiryAtMs === newest.expiryAtMs);
  return isEqual ? 'newest' : 'differs';
}

function verdictOn(replicas: readonly ReplicaView[], exists: boolean): Pick<KeyView, 'level' | 'verdict'> {
  const having = (standing: ReplicaView['standing']): readonly string[] =>
    replicas.filter(replica => replica.standing === standing).map(({ node }) => node);
  const [newest, older, differing, silent] = [
    having('newest'),
    having('older'),
    having('differs'),
    having('no answer'),
  ];
  if (silent.length === replicas.length) return { level: 'bad', verdict: 'No replica responds.' };
  if (newest.length === replicas.length) {
    const all =
      newest.length === 1 ? 'The only replica has the key.' : `All ${newest.length} replicas have the same version.`;
    return { level: 'ok', verdict: exists ? all : 'No replica has the key.' };
  }
  const sentence = (names: readonly string[], one: string, several: string): readonly string[] =>
    names.length === 0 ? [] : [`${listOf(names)} ${verb(names, one, several)}.`];
  const sentences = [
    ...(exists
      ? sentence(newest, 'has the newest version', 'have the newest version')
      : sentence(newest, 'does not have the key', 'do not have the key')),
    ...sentence(older, 'is stale', 'are stale'),
    ...sentence(differing, 'differs', 'differ'),
    ...sentence(silent, 'does not respond', 'do not respond'),
  ];
  return { level: 'warn', verdict: sentences.join(' ') };
}

/** A shell cannot pass arbitrary bytes, so `redis-cli` parses the escapes itself. */
function explainCommand(redisCli: string, key: Buffer): string {
  const parts = escapeBytes(key);
  if (parts.length === 1) return `${redisCli} COTERIE EXPLAIN ${shellWord(parts[0]!)}`;
  const quoted = parts.map((part, i) => (i % 2 === 0 ? part.replaceAll(/["\\]/g, '\\$&') : part)).join('');
  return `${redisCli} --quoted-input COTERIE EXPLAIN ${shellWord(`"${quoted}"`)}`;
}
