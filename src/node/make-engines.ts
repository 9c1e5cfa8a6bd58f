import type { Engine } from '../keyspaces/engine.ts';
import type { EngineHost, ScriptingHost } from '../keyspaces/engine-host.ts';
import type { ReplicationCounters } from '../keyspaces/leaderless/keyspace/counters.ts';
import { LeaderlessEngine } from '../keyspaces/leaderless/leaderless-engine.ts';
import { MirrorEngine } from '../keyspaces/mirror/mirror-engine.ts';
import type { KeyspacePolicy } from '../keyspaces/policy.ts';
import { StrongEngine } from '../keyspaces/strong/strong-engine.ts';
import type { NodeOptions } from './node-options.ts';

/** Creates a node's engines. Together they cover all configured keyspaces. */
export type EngineFactory = (
  options: NodeOptions,
  host: EngineHost & ScriptingHost,
  counters: ReplicationCounters,
) => readonly Engine[];

/** The engines of this release. */
export const makeEngines: EngineFactory = (options, host, counters) => {
  const { keyspaces, replication, conflictJournalBytes, mirrorStagingBytes, mirrorSliceUnits } = options;
  const of = (...policies: KeyspacePolicy['policy'][]) => keyspaces.filter(({ policy }) => policies.includes(policy));
  return [
    new LeaderlessEngine({ ...options, keyspaces: of('eventual', 'quorum') }, host, counters),
    new MirrorEngine(of('mirror'), host, {
      ...replication,
      conflictJournalBytes,
      mirrorStagingBytes,
      mirrorSliceUnits,
    }),
    new StrongEngine(of('strong'), host, replication.requestTimeoutMs),
  ];
};
