import { TABLE } from '../../commands/execution/command-lookup.ts';
import type { Server } from '../../commands/ports/server.ts';
import { nodeOfActor } from '../../lib/identifier.ts';
import { remoteRegionsOf } from '../../lib/remote-regions.ts';
import type { ObservedNode } from '../admin/observed-node.ts';
import {
  type GroupReport,
  type Health,
  REPORT_LIMITS,
  type Report,
  type SlowReport,
} from '../messages/report-messages.ts';
import type { LoadMeter } from './load-meter.ts';
import type { ProblemDurations } from './problem-durations.ts';

const OMITTED = Buffer.from('…');
const SPACE = Buffer.from(' ');

/** This node's status report, within `REPORT_LIMITS`. */
export function localReport(node: ObservedNode, meter: LoadMeter, durations: ProblemDurations): Report {
  const regions = remoteRegionsOf(node.server.remoteMembers()).slice(0, REPORT_LIMITS.regions);
  return {
    health: healthOf(node, meter, durations),
    keyspaces: node.server
      .keyspaces()
      .map(({ db, usedBytes, maxMemoryBytes, rebuildingSlots, evictionPolicy, evictedKeys }) => ({
        db,
        usedBytes,
        maxMemoryBytes,
        ...(evictionPolicy !== 'noeviction' && {
          eviction: { keys: evictedKeys, mayRefuse: node.cluster?.databaseOf(db)?.eviction?.canEvict !== true },
        }),
        rebuildingSlots,
        ...meter.loadOf(db),
      })),
    groups: groupsOf(node),
    ...(regions.length > 0 && { regions }),
    slow: slowReportsOf(node.server),
  };
}

function healthOf(node: ObservedNode, meter: LoadMeter, durations: ProblemDurations): Health {
  const { server, vitals } = node;
  const { cluster, clockVerdict } = node.member;
  const gauges = cluster?.gauges();
  const unlinked = cluster?.peers.filter(({ alive, suspect, linked }) => alive && !suspect && !linked) ?? [];
  const [certificate] = vitals?.certificates().toSorted((a, b) => a.expiresMs - b.expiresMs) ?? [];
  const error = server.disk?.refusal;
  const disk = vitals?.disk;
  const archive = server.archive?.();
  return {
    upForMs: Math.max(0, server.wallMs() - server.startedWallMs),
    clients: node.clients.sessions.size,
    load: meter.load,
    memory: {
      usedBytes: server.memory().residentBytes,
      totalBytes: vitals?.memoryLimitBytes ?? server.machine.memoryBytes,
    },
    dataDir: truncate(server.settings().get('dir') ?? ''),
    disk: disk && { usedBytes: Math.max(0, disk.totalBytes - disk.freeBytes), totalBytes: disk.totalBytes },
    diskRoomBytes: server.disk?.isFull ? 0 : server.disk?.roomBytes,
    refusal:
      error === undefined
        ? undefined
        : { error: truncate(error), forMs: durations.msSince('disk', server.monotonicMs()) },
    ...(archive && { archive: { lagMs: archive.lagMs, failure: archive.failure && truncate(archive.failure) } }),
    clockOffsetMs: ['ok', 'off'].includes(clockVerdict.state) ? clockVerdict.offsetMs : undefined,
    hints: gauges?.hintsPending ?? 0,
    quarantined: gauges?.quarantined ?? 0,
    certificate: certificate && { setting: certificate.setting, leftMs: certificate.expiresMs - server.wallMs() },
    unlinked: unlinked.slice(0, REPORT_LIMITS.names).map(({ name }) => name),
  };
}

function groupsOf({ server, member: { ringChanges } }: ObservedNode): GroupReport[] {
  const groups: GroupReport[] = server.groups().map(({ db, shard, term, commit, leader, members, failedIndex }) => {
    const voters = members.filter(({ isVoter }) => isVoter).map(({ node }) => node);
    return {
      db,
      ...(shard !== undefined && { shard }),
      term,
      commit,
      leader,
      voters,
      ...(failedIndex !== undefined && { failedIndex }),
    };
  });
  const placement = ringChanges?.agent.group;
  if (placement?.isMember === true) {
    const { term, raft, leader, configuration } = placement;
    const voters = configuration!.voters.map(nodeOfActor);
    groups.push({ term, commit: raft!.log.commit, leader: leader && nodeOfActor(leader), voters });
  }
  return groups;
}

function truncate(text: string): string {
  return text.slice(0, REPORT_LIMITS.text);
}

/** The latest entries of `SLOWLOG`, without values. */
function slowReportsOf(server: Server): SlowReport[] {
  return server.slowCommands.latest(REPORT_LIMITS.slowCommands).map(({ wallMs, micros, args, address, name }) => ({
    agoMs: Math.max(0, server.wallMs() - wallMs),
    micros,
    call: withoutValues(args),
    address: address.slice(0, REPORT_LIMITS.text),
    clientName: name.slice(0, REPORT_LIMITS.text),
  }));
}

/** `MSET a … b …`: the command's name and keys. Keyspace-wide commands keep their patterns. */
function withoutValues(args: readonly Buffer[]): Buffer<ArrayBuffer> {
  const command = TABLE.lookupCall(args);
  const nameLength = command?.fullName.split('|').length ?? 1;
  const keys = command?.acceptsArgumentCount(args.length) === true ? command.keyIndexes(args) : [];
  const isShown = (at: number): boolean =>
    at < nameLength || keys.includes(at) || command?.definition.scope === 'keyspace';
  const shownArgs = args.flatMap((arg, at) => (isShown(at) ? [arg] : isShown(at - 1) ? [OMITTED] : []));
  const line = Buffer.concat(shownArgs.flatMap(arg => [SPACE, arg]).slice(1));
  if (line.length <= REPORT_LIMITS.text) return line;
  return Buffer.concat([line.subarray(0, REPORT_LIMITS.text - OMITTED.length), OMITTED]);
}
