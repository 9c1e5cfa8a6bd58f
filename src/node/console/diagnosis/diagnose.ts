import type { ClusterView, Diagnosis } from '../../reporting/views.ts';
import { checkDown, checkLinks, checkOutside, checkUnresponsive, lostConnectionOf } from './connectivity-checks.ts';
import { databasesOf, namesOf, verb } from './phrases.ts';
import { checkRegionLag, checkRegionsAway } from './region-checks.ts';
import {
  checkClocks,
  checkFailedVoters,
  checkFailures,
  checkLeaders,
  checkPlacementGroup,
  checkQuarantine,
  checkRebuilding,
} from './replication-checks.ts';
import {
  checkArchives,
  checkCertificates,
  checkDiskSpace,
  checkFailingDisks,
  checkFullDisks,
  checkLoad,
  checkMaxMemory,
  checkMemory,
} from './resource-checks.ts';
import { type Check, type RedisCli, type Situation, situationOf } from './situation.ts';

/** Among problems of the same level, the first provides the headline. */
const CHECKS: readonly Check[] = [
  checkFailedVoters,
  checkRegionsAway,
  checkDown,
  checkFailingDisks,
  checkFullDisks,
  checkRebuilding,
  checkLeaders,
  checkMaxMemory,
  checkClocks,
  checkUnresponsive,
  checkLinks,
  checkRegionLag,
  checkPlacementGroup,
  checkCertificates,
  checkDiskSpace,
  checkArchives,
  checkMemory,
  checkLoad,
  checkQuarantine,
];

/** Reports what is wrong with the cluster, who is affected, and what to do. */
export function diagnose(cluster: ClusterView, redisCli: RedisCli): Diagnosis {
  const situation = situationOf(cluster, redisCli);
  const causes = (cluster.outside === undefined ? CHECKS : [checkOutside]).flatMap(check => check(situation) ?? []);
  // Errors are a symptom. They are reported separately only if no cause explains them.
  const unexplained = causes.some(({ level }) => level === 'bad') ? undefined : checkFailures(situation);
  const problems = [...causes, ...(unexplained ? [unexplained] : [])].toSorted(
    (a, b) => +(b.level === 'bad') - +(a.level === 'bad'),
  );
  return {
    level: problems[0]?.level ?? 'ok',
    headline: problems[0]?.headline ?? ['The cluster is healthy', ...changesOf(cluster)].join(', and '),
    advice: adviceOf(situation),
    problems,
    ifSilent: lostConnectionOf(situation),
  };
}

/** Changes in progress that need no operator action. */
function changesOf({ nodes }: ClusterView): readonly string[] {
  const doing = {
    joining: nodes.filter(({ ring }) => ring === 'joining'),
    leaving: nodes.filter(({ ring }) => ring === 'leaving' || ring === 'departing'),
    rebuilding: nodes.filter(({ isRebuilding }) => isRebuilding),
  };
  return Object.entries(doing).flatMap(([what, some]) =>
    some.length === 0 ? [] : [`${namesOf(some)} ${verb(some, 'is', 'are')} ${what}`],
  );
}

/** Whether it is safe to stop a node now. */
function adviceOf({ outside, nodes, reporting, failing, fragile, ring }: Situation): string {
  if (outside !== undefined) return 'This page has no data on the other nodes.';
  if (nodes.length === 1) return 'This is the only node: while it is stopped, no client is served.';
  if (failing.length > 0) return 'Do not stop a node now.';
  if (fragile.length > 0)
    return `Do not stop a node now: ${databasesOf(fragile)} ${verb(fragile, 'has', 'have')} no replica to spare.`;
  if (nodes.some(({ contact }) => contact !== 'reports')) return 'Do not restart a node until all nodes respond.';
  if (ring?.phase !== 'settled') return 'Do not restart a node until the ring has settled.';
  if (nodes.some(({ isRebuilding }) => isRebuilding) || reporting.some(({ health }) => health.hints > 0))
    return 'Do not restart a node until all replicas have caught up.';
  return 'Every database tolerates the loss of any one node.';
}
