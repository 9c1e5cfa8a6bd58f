import { splitInlineArguments } from '../../src/resp/inline-arguments.ts';
import type { Comparison } from './comparison.ts';
import { KNOWN_DIFFERENCES } from './known-differences.ts';
import { missingCommands } from './missing-commands.ts';
import { elements, split, textOf } from './replies.ts';
import { SCRIPT_DIFFERENCES } from './script-differences.ts';

export interface Difference {
  /** Lines that show it, as in `test/commands/redis-lines.ts`. The last one has different replies. */
  readonly example: readonly string[];
  /** The database of the example: 3, the strong one, if undefined. */
  readonly db?: number;
  readonly reason: string;
}

const TABLE_HEAD = ['| Commands | Redis 7.2 | Coterie | Reason |', '| --- | --- | --- | --- |'];

const INTRODUCTION = `# Differences from Redis

Coterie's replies match Redis 7.2 byte for byte, in RESP2 and RESP3, except as listed here. [What Redis has added since](redis-8.md) matches Redis 8.8. \`npm run compatibility\` sends random commands and scripts to both servers, fails on any other difference, and generates this page. The examples run in database 3 of the default keyspaces; under \`coterie server\`, all databases are one \`strong\` keyspace.
`;

const OTHER_REPLIES = `
## Other differences

- The order of \`KEYS\`, \`SCAN\` and \`UNSUBSCRIBE\` replies differs, as do the server details in \`INFO\`, \`CLIENT LIST\`, \`COMMAND\`, \`ROLE\` and \`MEMORY\`.
- \`SCAN\`, \`KEYS\`, \`DBSIZE\`, \`PUBSUB\`, \`CLIENT LIST\`, \`CLIENT KILL\` and \`CLIENT UNBLOCK\` cover the whole cluster. Use a standalone client for them, or the [view for cluster clients](cluster-clients.md). Otherwise a cluster client that sums over all nodes, as go-redis does in \`DBSize\` and \`Scan\`, counts each key once per node.
- \`CLIENT PAUSE\` and most of \`INFO\` cover one node. To stop all writes and expiry, pause every node; eviction continues.
- \`INFO\` omits fields that do not apply. Unless \`cluster-enabled\` is \`no\`, it reports \`cluster_enabled:1\` until the client selects another database.
- \`SAVE\`, \`BGSAVE\` and \`BGREWRITEAOF\` write [Redis's files](replacing-redis.md#backups), and \`CONFIG REWRITE\` works, only under \`coterie server\`.
- \`WAIT\` returns immediately, because writes are acknowledged only once W replicas have them.
- \`WAITAOF\` counts the copies that are on disk on any nodes, the first as local, and does not wait for more than W. With \`durability: batched\` it flushes all nodes first, and subtracts those that do not respond. It cannot detect that a node crashed and restarted since the write.
- \`CLIENT TRACKING\` tracks the declared keys of a script, not the keys that it reads.
- \`INFO commandstats\` omits the commands within scripts and within transactions of \`strong\` keyspaces. \`OOM\` errors count in \`failed_calls\`.
- \`OBJECT IDLETIME\` is an [estimate](eviction.md).
- Some errors quote only 128 bytes of an argument. Line breaks in a script's error become spaces.
- Keys are limited to 512 KiB, and databases to 256. A \`maxmemory\` is at least 1 MiB.
`;

const OTHER_SCRIPTS = `
The time and memory [limits](strong.md#scripts), unseeded \`math.random\`, the addresses in \`tostring({})\` and the sign of NaN also differ.
`;

/** The text of `docs/using/compatibility.md`. Both servers reply to each example. */
export async function compatibilityDocument(comparison: Comparison): Promise<string> {
  const [docs] = await comparison.run([['COMMAND', 'DOCS']], 3, '2');
  return [
    INTRODUCTION,
    ...(await tableOf(comparison, KNOWN_DIFFERENCES)),
    OTHER_REPLIES,
    '## Scripts',
    '',
    ...(await tableOf(comparison, SCRIPT_DIFFERENCES)),
    OTHER_SCRIPTS,
    '## Unsupported commands',
    '',
    ...missingCommands(docs!.redis),
    '',
    'See also the [unsupported parts of Redis 8](redis-8.md#unsupported).',
    '',
  ].join('\n');
}

async function tableOf(comparison: Comparison, differences: readonly Difference[]): Promise<readonly string[]> {
  const rows: string[] = [];
  for (const difference of differences) rows.push(await rowOf(comparison, difference));
  return [...TABLE_HEAD, ...rows];
}

async function rowOf(comparison: Comparison, { example, db = 3, reason }: Difference): Promise<string> {
  const commands = example.map(line =>
    (splitInlineArguments(Buffer.from(line)) as Buffer[]).map(arg => arg.toString('latin1')),
  );
  const exchanges = await comparison.run(commands, db, '2');
  const last = exchanges.findLast(({ redis, coterie }) => redis !== coterie);
  if (last === undefined)
    throw new Error(`Both reply alike to "${example.at(-1)}": remove it from the known differences`);
  const lines = db === 3 ? example : [`SELECT ${db}`, ...example];
  const cells = [lines.map(line => `\`${line}\``).join('<br>'), shown(last.redis), shown(last.coterie), reason];
  return `| ${cells.join(' | ')} |`;
}

/** Replies in one line, as Markdown. */
function shown(replies: string): string {
  return split(replies).map(shownOne).join(', then ').replaceAll('\0', '\\x00');
}

/** The part of a script's error that only says where it happened. */
const SCRIPT_LOCATION = /user_script:1: | script: \w+, on @user_script:1\.$/g;

function shownOne(reply: string): string {
  if (reply.startsWith('$-1')) return 'nil';
  if (!/^[*>]/.test(reply)) return `\`${textOf(reply).replace(SCRIPT_LOCATION, '')}\``;
  const parts = elements(reply);
  if (parts.length === 0) return 'an empty array';
  return parts.length > 5 ? `${parts.length} lines` : `\`${parts.map(textOf).join(' ')}\``;
}
