import { groupName } from '../../../commands/ports/replication.ts';
import { sum } from '../../../lib/sum.ts';
import type { Problem, Step } from '../../reporting/views.ts';
import { capitalize, databasesOf, formatCount, listOf, namesOf, percent, verb } from './phrases.ts';
import { outage, type Situation, warning } from './situation.ts';

/** The error rate at which failures count as an outage. */
const MANY_FAILURES = 0.01;

/** All nodes and disks are healthy, but too many nodes have restarted without their data. */
export function checkRebuilding(situation: Situation): Problem | undefined {
  const { nodes, down, away, reporting } = situation;
  const failing = situation.failing.filter(({ policy }) => policy !== 'strong');
  const rebuilding = nodes.filter(({ isRebuilding }) => isRebuilding);
  const hasOtherCause = down.length + away.length > 0 || reporting.some(({ health }) => health.refusal !== undefined);
  if (failing.length === 0 || rebuilding.length === 0 || hasOtherCause) return undefined;
  return {
    ...warning(rebuilding, 'rebuilding', `${namesOf(rebuilding)} ${verb(rebuilding, 'is', 'are')} rebuilding`),
    ...outage({ ...situation, failing }),
    steps: [
      { label: 'Do this', text: 'Wait, and do not stop a node. A key is available again once its slot is rebuilt.' },
    ],
  };
}

/** Voters of a strong keyspace have halted at a log entry that throws. */
export function checkFailedVoters({ groups, command }: Situation): Problem | undefined {
  const group = groups.find(({ voters }) => voters.some(({ state }) => state === 'failed'));
  if (group === undefined) return undefined;
  const { db, voters, hasMajority } = group;
  const failed = voters.filter(({ state }) => state === 'failed').map(({ node }) => ({ name: node }));
  const problem = warning(failed, 'stopped', `The log of database ${db} has a failing entry on ${namesOf(failed)}`);
  const read: Step = {
    label: 'Do this',
    text: `The log of ${failed[0]!.name} names the command and its key. Keep clients from sending it again.`,
  };
  if (hasMajority) {
    const restart: Step = {
      label: 'Then',
      text: 'Restart the node. If it stops again, start it with an empty data-dir.',
    };
    return { ...problem, affected: `No client: the other voters serve database ${db}.`, steps: [read, restart] };
  }
  const skip: Step = {
    label: 'Then',
    text: 'Skip the entry, and check the affected key: it may be partly modified.',
    command: command(`COTERIE GROUPS BOOTSTRAP ${groupName(group)} FORCE`),
  };
  return {
    ...problem,
    level: 'bad',
    headline: `Database ${db} is unavailable`,
    affected: `Clients of database ${db}: commands fail with UNAVAILABLE. The other databases are unaffected.`,
    steps: [read, skip],
  };
}

/** A strong keyspace has no leader, and the cause is not a down node or a failing disk. */
export function checkLeaders({ groups, command }: Situation): Problem | undefined {
  const leaderless = groups.flatMap(({ db, ...group }) =>
    db !== undefined && group.leader === undefined ? [{ db, ...group }] : [],
  );
  const lost = leaderless.filter(
    ({ voters }) => 2 * voters.filter(({ state }) => state === 'lost').length >= voters.length,
  );
  const stopped = lost.length > 0 ? lost : leaderless.filter(({ hasMajority }) => hasMajority);
  if (stopped.length === 0) return undefined;
  const databases = stopped.filter(({ db }, i) => db !== stopped[i - 1]?.db);
  const subject = capitalize(databasesOf(databases));
  const wait: Step = {
    label: 'Do this',
    text: 'An election takes about a second. If this persists, read the logs of the voters.',
  };
  const bootstrap: Step = {
    label: 'Do this',
    text: 'A majority of voters lost their logs. Bootstrap the group from the best replica that is left; writes it lacks are lost.',
    command: command(`COTERIE GROUPS BOOTSTRAP ${groupName(stopped[0]!)}`),
  };
  return {
    level: 'bad',
    headline: `${subject} ${verb(databases, 'is', 'are')} unavailable`,
    title: `${subject} ${verb(databases, 'has', 'have')} ${lost.length > 0 ? 'lost the majority' : 'no leader'}`,
    nodes: [],
    badge: '',
    affected: `Clients of ${databasesOf(databases)}: commands wait, and then fail with UNAVAILABLE.`,
    steps: [lost.length > 0 ? bootstrap : wait],
  };
}

export function checkPlacementGroup({ groups, command }: Situation): Problem | undefined {
  const voters = groups.find(({ db }) => db === undefined)?.voters ?? [];
  const lost = voters.filter(({ state }) => state === 'lost').map(({ node }) => node);
  if (lost.length === 0 || 2 * lost.length < voters.length) return undefined;
  return {
    ...warning([], '', 'The ring can no longer change'),
    affected: `No node can join or leave: the placement group has lost the logs of ${listOf(lost)}.`,
    steps: [
      {
        label: 'Do this',
        text: 'Bootstrap a new placement group. No key is lost.',
        command: command('COTERIE GROUPS BOOTSTRAP PLACEMENT'),
      },
    ],
  };
}

export function checkClocks({ nodes, keyspaces }: Situation): Problem | undefined {
  const off = nodes.filter(({ isClockOff, contact }) => isClockOff && contact !== 'down');
  const [first] = off;
  if (first === undefined) return undefined;
  const names = namesOf(off);
  const offsetMs = off.length === 1 ? first.health?.clockOffsetMs : undefined;
  const how = offsetMs ? `${(Math.abs(offsetMs) / 1000).toFixed(1)} s ${offsetMs > 0 ? 'ahead' : 'behind'}` : 'off';
  const problem = {
    ...warning(off, 'clock off', `The ${verb(off, 'clock', 'clocks')} of ${names} ${verb(off, 'is', 'are')} ${how}`),
    noticedAgoMs: first.clockOffForMs,
    steps: [
      {
        label: 'Do this',
        text: 'Set the clock. It is trusted again within half of max-clock-drift, once none of its timestamps is in the future.',
        command: { where: `on the machine of ${first.name}, with chrony`, line: 'sudo chronyc makestep' },
      },
    ],
  };
  const mirrors = keyspaces.filter(({ policy }) => policy === 'mirror');
  if (mirrors.length === 0)
    return { ...problem, affected: `Writes through ${names} go to other nodes, and take longer.` };
  return {
    ...problem,
    level: 'bad',
    headline: `Writes to ${databasesOf(mirrors)} through ${names} fail`,
    affected: `Clients connected to ${names}: their writes to ${databasesOf(mirrors)} fail with UNAVAILABLE. Other writes go to other nodes.`,
  };
}

export function checkQuarantine({ reporting, command }: Situation): Problem | undefined {
  const nodes = reporting.filter(({ health }) => health.quarantined > 0);
  if (nodes.length === 0) return undefined;
  return {
    ...warning(nodes, 'quarantine', `${namesOf(nodes)} ${verb(nodes, 'has', 'have')} future-dated records`),
    affected: `${formatCount(sum(nodes.map(({ health }) => health.quarantined)), 'record')} will not be served until the clock reaches their timestamps.`,
    steps: [
      {
        label: 'Do this',
        text: 'Find the node that timestamped them, and set its clock. COTERIE QUARANTINE CLEAR deletes them.',
        command: command('COTERIE QUARANTINE LIST', nodes[0]),
      },
    ],
  };
}

/** Counts the errors that clients actually received, to catch what the other checks miss. */
export function checkFailures({ reporting, command }: Situation): Problem | undefined {
  const loads = reporting.flatMap(({ health }) => health.load ?? []);
  const failures = loads.flatMap(load => load.failures);
  if (failures.length === 0) return undefined;
  const nodes = reporting.filter(({ health }) => health.load?.failures.length);
  const failed = sum(failures.map(({ perSecond }) => perSecond));
  const share = failed / Math.max(failed, sum(loads.map(({ commandsPerSecond }) => commandsPerSecond)));
  const codes = listOf([...new Set(failures.map(({ code }) => code))]);
  return {
    level: share >= MANY_FAILURES ? 'bad' : 'warn',
    headline: share >= MANY_FAILURES ? 'Commands are failing' : 'A few commands have failed',
    title: `Clients of ${namesOf(nodes)} received errors`,
    nodes: [],
    badge: '',
    affected: `In the last ten seconds ${percent(share)} of commands failed with ${codes}.`,
    steps: [
      {
        label: 'Do this',
        text: 'Each error message gives the reason: read the client logs. This command counts errors by code.',
        command: command('INFO errorstats', nodes[0]),
      },
    ],
  };
}
