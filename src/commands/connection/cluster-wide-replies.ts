import type { ReplyWriter } from '../../protocol/resp/reply-writer.ts';
import type { CommandContext } from '../core/context.ts';
import type { ClientQuery, ClientQueryResponse, ClientsPort } from '../ports/clients.ts';

type QueryContext = Pick<CommandContext<ClientsPort>, 'connection' | 'server'>;

/** Cluster clients send these queries to every endpoint, and add the replies up. */
const PER_ENDPOINT: readonly ClientQuery['about'][] = ['names', 'subscribers', 'clients', 'kill'];

/** Like `queryAllNodes`, except that under `cluster-view: redis` an endpoint has only its own clients. */
export function queryNodes(
  { connection, server }: QueryContext,
  query: ClientQuery,
  take: (response: ClientQueryResponse) => void,
  done: (error?: string) => void,
): void {
  const isLocal = PER_ENDPOINT.includes(query.about) && server.clusterView.endpointOf(connection) !== undefined;
  server.queryAllNodes(query, take, done, isLocal ? connection : undefined);
}

/** Queries all nodes for texts. `take` receives one chunk per event-loop iteration; `write` replies after the last. */
export function replyWithTexts(
  { connection, server }: QueryContext,
  query: ClientQuery,
  take: (texts: readonly string[]) => void,
  write: (reply: ReplyWriter) => void,
): void {
  const { maxReplyBytes } = server;
  const fill = server.deferReply(connection);
  let bytes = 0;
  queryNodes(
    { connection, server },
    query,
    ({ texts }) => {
      for (const { length } of texts) bytes += length;
      if (bytes <= maxReplyBytes) take(texts);
    },
    error =>
      fill(reply => {
        if (error !== undefined) reply.error(error);
        else if (bytes > maxReplyBytes) reply.error(`ERR one reply has at most ${maxReplyBytes} bytes`);
        else write(reply);
      }),
  );
}

/** Queries all nodes for one number each, and passes the sum to `write`. */
export function replyWithSum(
  { connection, server }: QueryContext,
  query: ClientQuery,
  write: (reply: ReplyWriter, sum: number) => void,
): void {
  const fill = server.deferReply(connection);
  let sum = 0;
  queryNodes(
    { connection, server },
    query,
    ({ counts }) => {
      sum += counts[0] ?? 0;
    },
    error => fill(reply => (error === undefined ? write(reply, sum) : reply.error(error))),
  );
}
