import { clientLine } from '../core/client-line.ts';
import {
  CLIENT_TYPES,
  type ClientFilter,
  type ClientQuery,
  type ClientsPort,
  type ClientType,
} from '../ports/clients.ts';
import type { Connection } from '../ports/connection.ts';
import type { ServerBase } from '../ports/server.ts';
import { isKeyword, keywordIn } from '../syntax/arguments.ts';
import { matchesGlobExactly } from '../syntax/glob.ts';

/** One node's full response. Texts are produced lazily; undefined marks an item that did not match. */
export type LocalResponse = { readonly counts: readonly number[] } | { readonly texts: Iterable<string | undefined> };

type QueriedServer = Pick<
  ServerBase & ClientsPort,
  'connections' | 'disconnect' | 'idleSeconds' | 'monotonicMs' | 'users'
> & {
  readonly channels: Pick<ClientsPort['channels'], 'names' | 'subscribersOf'>;
};

/** The node with only the clients of the same port as this connection. */
export function endpointWith({ replicaPort }: Connection, server: QueriedServer): QueriedServer {
  const connections = [...server.connections()].filter(each => each.replicaPort === replicaPort);
  const subscribed = connections.flatMap(({ subscriptions }) => subscriptions ?? []);
  return {
    ...server,
    connections: () => connections,
    channels: {
      names: kind => subscribed.values().flatMap(each => each.namesOf(kind)),
      subscribersOf: (space, channel) => subscribed.filter(each => each.namesOf(space).has(channel)).length,
    },
  };
}

/** Runs a query against the clients of this node. */
export function runLocalQuery(
  query: Exclude<ClientQuery, { about: 'flush' | 'scripts' }>,
  server: QueriedServer,
): LocalResponse {
  switch (query.about) {
    case 'subscribers': {
      const { space, channels } = query;
      return { counts: channels.map(channel => server.channels.subscribersOf(space, channel)) };
    }
    case 'names':
      return { texts: namesOf(server.channels.names(query.kind), query.matching) };
    case 'clients':
      return { texts: linesOf(server, query.filter) };
    case 'kill': {
      const killed = clientsOf(server, query.filter);
      for (const connection of killed) server.disconnect(connection);
      return { counts: [killed.length] };
    }
    case 'idle':
      return { counts: [server.idleSeconds(Buffer.from(query.key, 'latin1'))] };
    case 'aclfile':
      return { texts: [server.users.useFile(query.action)] };
    case 'unblock': {
      const [client] = clientsOf(server, { ids: [query.id] });
      return { counts: [client?.blocked?.unblock(query.error) ? 1 : 0] };
    }
  }
}

function* namesOf(names: Iterable<string>, pattern: string | undefined): Iterable<string | undefined> {
  for (const name of names) yield pattern === undefined || matchesGlobExactly(name, pattern) ? name : undefined;
}

function* linesOf(server: QueriedServer, filter: ClientFilter): Iterable<string | undefined> {
  for (const connection of server.connections())
    yield matchesFilter(connection, filter, server.monotonicMs())
      ? clientLine(connection, server.monotonicMs())
      : undefined;
}

function clientsOf(server: QueriedServer, filter: ClientFilter): readonly Connection[] {
  return [...server.connections()].filter(connection => matchesFilter(connection, filter, server.monotonicMs()));
}

/** Whether the connection matches every field of the filter. */
export function matchesFilter(connection: Connection, filter: ClientFilter, monotonicMs: number): boolean {
  const { ids, type, address, localAddress, user, minAgeSeconds, exceptId } = filter;
  return (
    connection.id !== exceptId &&
    (ids === undefined || ids.includes(connection.id)) &&
    (type === undefined || type === typeOf(connection)) &&
    (address === undefined || address === connection.address) &&
    (localAddress === undefined || localAddress === connection.localAddress) &&
    (minAgeSeconds === undefined || monotonicMs - connection.openedMs >= 1000 * minAgeSeconds) &&
    (user === undefined || (connection.authenticated && user === connection.user.name))
  );
}

export function parseClientType(argument: Buffer): ClientType | undefined {
  return isKeyword(argument, 'slave') ? 'replica' : keywordIn(argument, CLIENT_TYPES);
}

export function typeOf({ subscriptions }: Connection): ClientType {
  return subscriptions?.isSubscribed === true ? 'pubsub' : 'normal';
}
