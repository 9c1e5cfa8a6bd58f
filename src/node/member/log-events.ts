import type { BootstrapEvent } from '../../cluster/bootstrap/bootstrap.ts';
import type { ClockVerdict } from '../../cluster/failure-detector/clock-skew.ts';
import type { MembershipEvent } from '../../cluster/failure-detector/member.ts';
import { allMembers, isMember, type Topology, targetOf } from '../../cluster/topology/topology.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { NodeName } from '../../lib/ports/outbox.ts';

/** How this node was admitted to its cluster. */
interface Admission {
  /** Whether it was a member before and has lost its data. */
  readonly returning: boolean;
  /** The member that it was told to replace. */
  readonly replaces: NodeName | undefined;
}

/** Logs how this node bootstraps or joins its cluster. */
export function logBootstrap(log: Log, event: BootstrapEvent, admission?: Admission): void {
  if (event.type === 'refused') return log.error('rejected by the cluster', { by: event.by, reason: event.reason });
  if (event.type === 'other-keyspaces') {
    const { by, difference } = event;
    return log.error('cannot bootstrap a cluster with a node that has other keyspaces: give all nodes the same ones', {
      node: by,
      difference,
    });
  }
  if (event.type === 'other-datasets') {
    return log.error(
      'cannot bootstrap a cluster of nodes with different Redis files: set load-redis-files to no on all but the node with the current data. With restore, all need the same value, and one the file',
      { nodes: event.nodes },
    );
  }
  if (event.type === 'region-conflict') return log.error(`cannot form or join a cluster: ${event.reason}`);
  if (event.type === 'joining') return log.info('waiting to join the cluster', { by: event.by });
  const { id, topology } = event.cluster;
  const fields = { cluster: id, epoch: topology.epoch, members: allMembers(topology).map(member => member.name) };
  if (event.type === 'bootstrapped') log.info('bootstrapped the cluster', fields);
  else log.info('joined the cluster', { ...fields, returning: admission?.returning === true });
  if (admission?.replaces !== undefined) logReplacement(log, topology, admission.returning, admission.replaces);
}

/** Warns if `--replace` had no effect. A member that is being replaced is still a member, but not in the new ring. */
function logReplacement(log: Log, topology: Topology, returning: boolean, replaces: NodeName): void {
  const ignored = `--replace ${replaces} ignored`;
  if (targetOf(topology).some(({ name }) => name === replaces))
    log.warn(`${ignored}: this node is already a member. To remove ${replaces} run COTERIE NODE FORGET ${replaces}`);
  else if (!returning && !isMember(topology, replaces)) log.warn(`${ignored}: ${replaces} is not a member`);
}

/** Logs a change of another member's status. */
export function logMembership(log: Log, { type, member: { name, status, actor } }: MembershipEvent): void {
  const fields = { node: name, status, actor };
  if (type === 'suspect' || type === 'dead') log.warn(`node is ${type}`, fields);
  else if (type !== 'changed') log.info(type === 'restarted' ? 'node has restarted' : `node is ${type}`, fields);
}

/** Logs when this node's clock skew crosses the limit, in either direction. */
export function logClock(log: Log, before: ClockVerdict, { state, offsetMs }: ClockVerdict): void {
  if ((state === 'off') === (before.state === 'off')) return;
  if (state === 'off')
    log.error('the clock of this node is off, so it cannot timestamp writes: set the clock', { offsetMs });
  else log.info('the clock of this node is back in sync', { offsetMs });
}
