import { TABLE } from '../../src/commands/execution/command-lookup.ts';
import { SharedSettings } from '../../src/node/settings/shared-settings.ts';
import { ClusterUsers } from '../../src/node/users/cluster-users.ts';

/** The users of a node that is alone, and has no file and no clients. */
export function usersOfOneNode(password = ''): ClusterUsers {
  const node = { self: 'n1', clock: { wallMs: () => 1, monotonicMs: () => 1 } };
  const settings = new SharedSettings({
    ...node,
    timeoutMs: 500,
    isAwaited: () => false,
    roundTripMs: () => 0,
    overridesConfig: () => false,
    send: () => {},
    changed: entries => users.adopt(entries),
    whenDurable: done => done(),
  });
  const users: ClusterUsers = new ClusterUsers({
    ...node,
    log: { info: () => {}, warn: () => {}, error: () => {} },
    table: TABLE,
    password,
    file: undefined,
    settings,
    refusalOfChanges: () => undefined,
    refusalOfUsers: () => undefined,
    memberCount: () => 1,
    queryFiles: (action, done) => done([users.useFile(action)]),
    changed: () => {},
  });
  return users;
}
