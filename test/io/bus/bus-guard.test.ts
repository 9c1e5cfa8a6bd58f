import { expect, it } from 'vitest';
import { TABLE } from '../../../src/commands/execution/command-lookup.ts';
import { UserRules } from '../../../src/commands/permissions/user-rules.ts';
import { BusGuard } from '../../../src/io/bus/bus-guard.ts';

const ignore = (): void => {};

it.each([
  { rules: 'off', isOptional: false, hasPeers: true, outcome: 'exits' },
  { rules: 'off', isOptional: true, hasPeers: true, outcome: 'creates one' },
  { rules: 'off', isOptional: false, hasPeers: false, outcome: 'creates one' },
  { rules: 'on >p', isOptional: true, hasPeers: true, outcome: 'waits' },
])('a node without a member key $outcome: default user $rules, optional $isOptional, peers $hasPeers', each => {
  let hasKey = false;
  const guard = new BusGuard(
    {
      clusterSecret: 'p',
      hasClusterSecret: false,
      password: 'p',
      'cluster-secret-optional': each.isOptional,
    },
    {
      access: () => ({ defaultUser: UserRules.read(`${each.rules} ~* &* +@all`, TABLE), needsPassword: true }),
      configuredDefault: () => UserRules.read('on >p ~* &* +@all', TABLE),
      settings: () => ({
        entries: new Map(),
        set() {
          hasKey = true;
        },
      }),
      needsPeers: () => each.hasPeers,
      hasCluster: () => true,
    },
    { info: ignore, warn: ignore, error: ignore },
  );
  const reason = guard.check();
  expect(reason?.includes('cluster-secret') ? 'exits' : hasKey ? 'creates one' : 'waits').toBe(each.outcome);
});
