import { shellWord } from '../shell-words.ts';
import type { Problem, Step } from '../views.ts';
import { counted, databasesOf, listOf, namesOf, percent, verb } from './phrases.ts';
import { outage, type ReportingNode, type Situation, warning } from './situation.ts';

/** From this share on a disk, the memory or the event loop counts as nearly full. */
const NEARLY_FULL = 0.9;
/** A value is refused if it does not fit, so a keyspace never quite reaches its `maxmemory`. */
const FULL = 0.99;
const DAY_MS = 86_400_000;
const CERTIFICATE_WARNING_MS = 14 * DAY_MS;

export function checkRefusingDisks(situation: Situation): Problem | undefined {
  const { reporting, keyspaces, failing, down } = situation;
  const nodes = reporting.filter(({ health }) => health.refusal !== undefined);
  if (nodes.length === 0) return undefined;
  const names = namesOf(nodes);
  const { error, forMs } = nodes[0]!.health.refusal!;
  const refused = keyspaces.filter(({ policy, durability }) => policy !== 'strong' && durability !== 'none');
  const title = `The ${verb(nodes, 'disk', 'disks')} of ${names} ${verb(nodes, 'refuses', 'refuse')} writes`;
  const step: Step = error.startsWith('MISCONF')
    ? makeRoom(nodes[0]!, 'If the disk is full, make room. The node tries again every second.')
    : { label: 'Do this', text: 'The disk is too slow for the clients. Write less, or get a faster one.' };
  const problem = { ...warning(nodes, 'disk fails', title), noticedAgoMs: forMs, steps: [step] };
  if (failing.length > 0 && down.length === 0) return { ...problem, ...outage(situation) };
  if (refused.length === 0) return { ...problem, affected: `Nobody: the other voters serve. The error is “${error}”.` };
  return {
    ...problem,
    level: 'bad',
    headline: `Writes through ${names} fail`,
    affected: `Clients connected to ${names}: their writes to ${databasesOf(refused)} fail with “${error}”. Reads go on.`,
  };
}

export function checkDiskRoom({ reporting }: Situation): Problem | undefined {
  const nodes = reporting.filter(({ health }) => health.refusal === undefined && isNearlyFull(health.disk));
  if (nodes.length === 0) return undefined;
  const title = `The ${verb(nodes, 'disk', 'disks')} of ${namesOf(nodes)} ${verb(nodes, 'is', 'are')} nearly full`;
  return {
    ...warning(nodes, 'disk nearly full', title),
    affected: 'Nobody yet. A node with a full disk refuses writes.',
    steps: [makeRoom(nodes[0]!, 'Make room, or enlarge the disk.')],
  };
}

function makeRoom({ name, health }: ReportingNode, text: string): Step {
  return {
    label: 'Do this',
    text: `${text} Old backups and set-aside-… may go; store must stay.`,
    command: { where: `on the machine of ${name}`, line: `du -sh ${shellWord(health.dataDir)}/*` },
  };
}

export function checkMaxMemory({ keyspaces }: Situation): Problem | undefined {
  const above = (limit: number) => keyspaces.filter(({ filled }) => filled.some(({ share }) => share >= limit));
  const limit = above(FULL).length > 0 ? FULL : NEARLY_FULL;
  const full = above(limit);
  if (full.length === 0) return undefined;
  const names = new Set(full.flatMap(({ filled }) => filled.filter(({ share }) => share >= limit).map(f => f.node)));
  const nodes = [...names].map(name => ({ name }));
  const where = `${databasesOf(full)} on ${namesOf(nodes)}`;
  const steps = [{ label: 'Do this', text: 'Delete keys, or raise maxmemory. No key is ever evicted.' }];
  if (limit === NEARLY_FULL) {
    const affected = 'Nobody yet. At maxmemory writes fail with OOM.';
    return { ...warning(nodes, 'near maxmemory', `The keys of ${where} are near maxmemory`), affected, steps };
  }
  return {
    ...warning(nodes, 'at maxmemory', `The keys of ${where} have reached maxmemory`),
    level: 'bad',
    headline: `Writes to ${databasesOf(full)} fail`,
    affected: `Clients of any node: writes to keys that ${namesOf(nodes)} ${verb(nodes, 'holds', 'hold')} fail with OOM. Reads and deletions go on.`,
    steps,
  };
}

export function checkMemory({ reporting }: Situation): Problem | undefined {
  const nodes = reporting.filter(({ health }) => isNearlyFull(health.memory));
  if (nodes.length === 0) return undefined;
  return {
    ...warning(nodes, 'memory nearly full', `The memory of ${namesOf(nodes)} is nearly full`),
    affected: 'Nobody yet. The system kills a process for which it has no memory.',
    steps: [{ label: 'Do this', text: 'Delete keys or add memory. Set maxmemory, so that writes fail first.' }],
  };
}

export function checkLoad({ reporting }: Situation): Problem | undefined {
  // A process is busy while it starts, and its averages are over ten seconds.
  const nodes = reporting.filter(
    ({ health }) => health.upForMs > 10_000 && (health.load?.busyShare ?? 0) >= NEARLY_FULL,
  );
  if (nodes.length === 0) return undefined;
  const shares = listOf(nodes.map(({ health }) => percent(health.load!.busyShare!)));
  return {
    ...warning(nodes, 'overloaded', `${namesOf(nodes)} ${verb(nodes, 'has', 'have')} no time to spare`),
    affected: `Commands take longer: the event loop is busy for ${shares} of the time.`,
    steps: [{ label: 'Do this', text: 'Look for slow commands, spread the clients over all nodes, or add nodes.' }],
  };
}

export function checkCertificates({ reporting }: Situation): Problem | undefined {
  const leftMsOf = ({ health }: ReportingNode): number => health.certificate?.leftMs ?? Number.POSITIVE_INFINITY;
  const soon = reporting.filter(node => leftMsOf(node) < CERTIFICATE_WARNING_MS);
  const [first] = soon.toSorted((a, b) => leftMsOf(a) - leftMsOf(b));
  if (first === undefined) return undefined;
  const { setting, leftMs } = first.health.certificate!;
  const expired = soon.filter(node => leftMsOf(node) <= 0);
  const steps = [{ label: 'Do this', text: `Renew the file that ${setting} names, on ${namesOf(soon)}.` }];
  if (expired.length > 0) {
    return {
      ...warning(expired, 'certificate expired', `The certificate of ${namesOf(expired)} has expired`),
      level: 'bad',
      headline: `New TLS connections to ${namesOf(expired)} fail`,
      affected: 'Clients and nodes that connect anew. Open connections go on.',
      steps,
    };
  }
  const title = `The certificate of ${first.name} expires within ${counted(Math.ceil(leftMs / DAY_MS), 'day')}`;
  return {
    ...warning(soon, 'certificate expires', title),
    affected: 'Nobody yet. Then new TLS connections fail.',
    steps,
  };
}

function isNearlyFull(room: { readonly usedBytes: number; readonly totalBytes: number } | undefined): boolean {
  return room !== undefined && room.totalBytes > 0 && room.usedBytes >= NEARLY_FULL * room.totalBytes;
}
