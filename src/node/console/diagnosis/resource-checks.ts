import type { Problem, Step } from '../../reporting/views.ts';
import { shellWord } from '../shell-commands.ts';
import { databasesOf, formatCount, listOf, namesOf, percent, verb } from './phrases.ts';
import { outage, type ReportingNode, type Situation, warning } from './situation.ts';

/** The utilization at which a disk, memory or the event loop counts as nearly full. */
const NEARLY_FULL = 0.9;
/** A value that does not fit is rejected, so a keyspace never quite reaches its `maxmemory`. */
const FULL = 0.99;
const MAX_ARCHIVE_LAG_MS = 120_000;
const DAY_MS = 86_400_000;
const CERTIFICATE_WARNING_MS = 14 * DAY_MS;

export function checkFailingDisks(situation: Situation): Problem | undefined {
  const { reporting, keyspaces, failing, down, away } = situation;
  const nodes = reporting.filter(({ health }) => health.refusal !== undefined);
  if (nodes.length === 0) return undefined;
  const names = namesOf(nodes);
  const { error, forMs } = nodes[0]!.health.refusal!;
  const refused = keyspaces.filter(({ policy, durability }) => policy !== 'strong' && durability !== 'none');
  const title = `The ${verb(nodes, 'disk', 'disks')} of ${names} ${verb(nodes, 'rejects', 'reject')} writes`;
  const step: Step = error.startsWith('MISCONF')
    ? freeSpaceStep(nodes[0]!, 'If the disk is full, free some space. The node retries every second.')
    : { label: 'Do this', text: 'The disk cannot keep up. Reduce the write load, or use a faster disk.' };
  const problem = { ...warning(nodes, 'disk failing', title), noticedAgoMs: forMs, steps: [step] };
  if (failing.length > 0 && down.length + away.length === 0) return { ...problem, ...outage(situation) };
  if (refused.length === 0)
    return { ...problem, affected: `No client: the other voters still serve. The error is “${error}”.` };
  return {
    ...problem,
    level: 'bad',
    headline: `Writes through ${names} fail`,
    affected: `Clients connected to ${names}: their writes to ${databasesOf(refused)} fail with “${error}”. Reads still work.`,
  };
}

export function checkFullDisks({ reporting }: Situation): Problem | undefined {
  const nodes = reporting.filter(({ health }) => health.refusal === undefined && health.diskRoomBytes === 0);
  if (nodes.length === 0) return undefined;
  const title = `The ${verb(nodes, 'disk', 'disks')} of ${namesOf(nodes)} ${verb(nodes, 'is', 'are')} full`;
  const problem = {
    ...warning(nodes, 'disk full', title),
    affected:
      'Writes that add data fail with MISCONF, unless enough other replicas have room. Reads and deletions work.',
    steps: [freeSpaceStep(nodes[0]!, 'Delete keys, or enlarge the disk. Writes resume by themselves.')],
  };
  return 2 * nodes.length < reporting.length
    ? problem
    : { ...problem, level: 'bad', headline: 'Writes that add data fail' };
}

export function checkDiskSpace({ reporting }: Situation): Problem | undefined {
  const nodes = reporting.filter(({ health: { refusal, disk, diskRoomBytes } }) => {
    if (refusal !== undefined || disk === undefined || diskRoomBytes === 0) return false;
    // What the node has to keep free counts as used.
    const usedBytes = Math.max(disk.usedBytes, disk.totalBytes - (diskRoomBytes ?? disk.totalBytes));
    return isNearlyFull({ ...disk, usedBytes });
  });
  if (nodes.length === 0) return undefined;
  const title = `The ${verb(nodes, 'disk', 'disks')} of ${namesOf(nodes)} ${verb(nodes, 'is', 'are')} nearly full`;
  return {
    ...warning(nodes, 'disk nearly full', title),
    affected: 'No client yet. A node with a full disk rejects writes that add data.',
    steps: [freeSpaceStep(nodes[0]!, 'Free some space, or enlarge the disk.')],
  };
}

function freeSpaceStep({ name, health }: ReportingNode, text: string): Step {
  return {
    label: 'Do this',
    text: `${text} Old backups and set-aside-… can be deleted; store must stay.`,
    command: { where: `on the machine of ${name}`, line: `du -sh ${shellWord(health.dataDir)}/*` },
  };
}

export function checkArchives({ reporting }: Situation): Problem | undefined {
  const nodes = reporting.filter(
    ({ health: { archive } }) => archive && (archive.failure !== undefined || archive.lagMs > MAX_ARCHIVE_LAG_MS),
  );
  if (nodes.length === 0) return undefined;
  const { lagMs, failure } = nodes[0]!.health.archive!;
  const state = failure === undefined ? 'behind' : 'failing';
  const title = `The ${verb(nodes, 'archive', 'archives')} of ${namesOf(nodes)} ${verb(nodes, 'is', 'are')} ${state}`;
  const reason = failure === undefined ? '' : ` The error is “${failure}”.`;
  return {
    ...warning(nodes, `archive ${state}`, title),
    affected: `No client. The archive of ${nodes[0]!.name} lacks the last ${formatCount(Math.ceil(lagMs / 1000), 'second')}.${reason}`,
    steps: [{ label: 'Do this', text: 'Check the space and speed of archive-dir, or lower archive-max-size.' }],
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
  const steps = [{ label: 'Do this', text: 'Delete keys, or raise maxmemory. For a cache, set maxmemory-policy.' }];
  if (limit === NEARLY_FULL) {
    const affected = 'No client yet. At maxmemory writes fail with OOM.';
    return { ...warning(nodes, 'near maxmemory', `The keys of ${where} are near maxmemory`), affected, steps };
  }
  return {
    ...warning(nodes, 'at maxmemory', `The keys of ${where} have reached maxmemory`),
    level: 'bad',
    headline: `Writes to ${databasesOf(full)} fail`,
    affected: `Clients of any node: writes to keys that ${namesOf(nodes)} ${verb(nodes, 'holds', 'hold')} fail with OOM. Reads and deletions still work.`,
    steps,
  };
}

export function checkMemory({ reporting }: Situation): Problem | undefined {
  const nodes = reporting.filter(({ health }) => isNearlyFull(health.memory));
  if (nodes.length === 0) return undefined;
  return {
    ...warning(nodes, 'memory nearly full', `The memory of ${namesOf(nodes)} is nearly full`),
    affected: 'No client yet. The OOM killer may terminate the node.',
    steps: [{ label: 'Do this', text: 'Delete keys or add memory. Set maxmemory, so that writes fail first.' }],
  };
}

export function checkLoad({ reporting }: Situation): Problem | undefined {
  // A process is busy during startup, and its averages cover ten seconds.
  const nodes = reporting.filter(
    ({ health }) => health.upForMs > 10_000 && (health.load?.busyShare ?? 0) >= NEARLY_FULL,
  );
  if (nodes.length === 0) return undefined;
  const shares = listOf(nodes.map(({ health }) => percent(health.load!.busyShare!)));
  return {
    ...warning(nodes, 'overloaded', `${namesOf(nodes)} ${verb(nodes, 'is', 'are')} overloaded`),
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
  const steps = [{ label: 'Do this', text: `Renew the certificate in ${setting} on ${namesOf(soon)}.` }];
  if (expired.length > 0) {
    return {
      ...warning(expired, 'certificate expired', `The certificate of ${namesOf(expired)} has expired`),
      level: 'bad',
      headline: `New TLS connections to ${namesOf(expired)} fail`,
      affected: 'Clients and nodes that reconnect. Open connections are unaffected.',
      steps,
    };
  }
  const title = `The certificate of ${first.name} expires within ${formatCount(Math.ceil(leftMs / DAY_MS), 'day')}`;
  return {
    ...warning(soon, 'certificate expiring', title),
    affected: 'No client yet. After that, new TLS connections fail.',
    steps,
  };
}

function isNearlyFull(usage: { readonly usedBytes: number; readonly totalBytes: number } | undefined): boolean {
  return usage !== undefined && usage.totalBytes > 0 && usage.usedBytes >= NEARLY_FULL * usage.totalBytes;
}
