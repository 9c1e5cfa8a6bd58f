// What scripts send to set up a Redis Cluster. Here `join` forms the cluster, and it has all slots from the start.

import { SINCE } from '../../protocol/redis/log-version.ts';
import { SLOT_COUNT } from '../../protocol/redis/slots.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { replyOutcome } from '../core/replies.ts';
import { wrongArity } from '../syntax/errors.ts';
import { CLUSTER_DEFAULTS, type ClusterCommand, type ClusterContext } from './cluster-command.ts';

const SETUP_DEFAULTS = {
  ...CLUSTER_DEFAULTS,
  flags: ['admin', 'stale', 'no_async_loading'],
  logVersion: SINCE.clusterView,
} as const;

const USE_JOIN =
  'ERR these nodes are separate clusters and cannot meet: start each with an empty directory and --join host:busport,... (all nodes) --shards N --cluster-view redis, and skip this step';

const ADDSLOTS: ClusterCommand = {
  ...SETUP_DEFAULTS,
  name: 'addslots',
  usage: 'slot...',
  summary: 'Reply OK on a single node, which already has all slots',
  run: context => replyOutcome(context.reply, errorInSlots(context, slotsIn(context.args))),
};

const ADDSLOTSRANGE: ClusterCommand = {
  ...SETUP_DEFAULTS,
  name: 'addslotsrange',
  usage: '(start-slot end-slot)...',
  summary: 'Like ADDSLOTS, for ranges of slots',
  run(context) {
    const { args, reply } = context;
    if (args.length % 2 === 1) return reply.error(wrongArity('cluster|addslotsrange'));
    const slots = slotsIn(args);
    const at = slots.findIndex((slot, i) => i % 2 === 0 && slot > slots[i + 1]!);
    const reversed = `ERR start slot number ${slots[at]} is greater than end slot number ${slots[at + 1]}`;
    replyOutcome(reply, errorInSlots(context, slots) ?? (at < 0 ? undefined : reversed));
  },
};

function slotsIn(args: readonly Buffer[]): readonly number[] {
  return args.slice(2).map(arg => parseInteger(arg) ?? -1);
}

function errorInSlots({ server }: ClusterContext, slots: readonly number[]): string | undefined {
  if (slots.some(slot => slot < 0 || slot >= SLOT_COUNT)) return 'ERR Invalid or out of range slot';
  return (server.membership.cluster?.size ?? 1) > 1 ? `ERR Slot ${slots[0]} is already busy` : undefined;
}

const MEET: ClusterCommand = {
  ...SETUP_DEFAULTS,
  name: 'meet',
  usage: 'ip port [cluster-bus-port]',
  summary: 'Fail, and explain how nodes form a cluster',
  run: ({ reply }) => reply.error(USE_JOIN),
};

const SAVECONFIG: ClusterCommand = {
  ...SETUP_DEFAULTS,
  name: 'saveconfig',
  summary: 'Reply OK: a node with a data directory stores each change of the cluster',
  run: ({ reply }) => reply.ok(),
};

export const SETUP_SUBCOMMANDS: readonly ClusterCommand[] = [ADDSLOTS, ADDSLOTSRANGE, MEET, SAVECONFIG];
