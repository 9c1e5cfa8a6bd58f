import type { ReplicationCounters } from '../../dynamo/keyspace/counters.ts';
import { LeaderlessEngine } from '../../dynamo/leaderless-engine.ts';
import type { Engine } from '../../engine/engine.ts';
import type { EngineHost, ScriptingHost } from '../../engine-host/engine-host.ts';
import type { KeyspacePolicy } from '../../engine-host/policy.ts';
import { MirrorEngine } from '../../mirror/mirror-engine.ts';
import { StrongEngine } from '../../strong/keyspace/strong-engine.ts';
import type { NodeOptions } from '../options/node-options.ts';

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
