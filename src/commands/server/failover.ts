import { parseInteger } from '../../protocol/resp/int64.ts';
import type { ConnectionCommand } from '../core/command.ts';
import type { CommandContext } from '../core/context.ts';
import { FAILOVER_DEFAULTS, type FailoverPorts, failOver, followersOf, haveSuccessors } from '../core/failover.ts';
import { isKeyword, truncatedText } from '../syntax/arguments.ts';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../syntax/errors.ts';

interface FailoverOptions {
  target?: { readonly host: string; readonly port: number };
  timeoutMs?: number;
  isForced?: true;
}

export const FAILOVER: ConnectionCommand<FailoverPorts> = {
  ...FAILOVER_DEFAULTS,
  usage: '[TO (host port [FORCE])] [ABORT] [TIMEOUT milliseconds]',
  summary: 'Make other nodes lead the strong keyspaces and shards that this node leads',
  run(context) {
    const { args, reply, server } = context;
    if (args.length === 2 && isKeyword(args[1]!, 'abort')) return abort(context);
    const options = parseOptions(args);
    if (typeof options === 'string') return reply.error(options);
    const { target, timeoutMs, isForced } = options;
    const all = server.groups();
    const led = all.filter(({ leader }) => leader === server.membership.self.name);
    const nodes = server.membership.nodes(0);
    const to = nodes.find(({ client }) => client.host === target?.host && client.port === target.port)?.name;
    if (all.some(({ isFailingOver }) => isFailingOver)) reply.error('ERR FAILOVER already in progress.');
    else if (led.length === 0 && all.length > 0) reply.error('ERR FAILOVER is not valid when server is a replica.');
    else if (!haveSuccessors(context, led)) reply.error('ERR FAILOVER requires connected replicas.');
    else if (isForced && (target === undefined || timeoutMs === undefined))
      reply.error('ERR FAILOVER with force option requires both a timeout and target HOST and IP.');
    else if (target !== undefined && !led.every(group => to !== undefined && followersOf(group).includes(to)))
      reply.error('ERR FAILOVER target HOST and PORT is not a replica.');
    else if (!haveSuccessors(context, led, to)) reply.error('ERR FAILOVER target replica is not online.');
    else failOver(context, led, to, timeoutMs);
  },
};

/** @returns the options, or an error reply. */
function parseOptions(args: readonly Buffer[]): FailoverOptions | string {
  const options: FailoverOptions = {};
  for (let i = 1; i < args.length; i++) {
    const left = args.length - 1 - i;
    if (isKeyword(args[i]!, 'timeout') && left >= 1 && options.timeoutMs === undefined) {
      const timeoutMs = parseInteger(args[++i]!);
      if (timeoutMs === undefined) return NOT_AN_INTEGER;
      if (timeoutMs <= 0) return 'ERR FAILOVER timeout must be greater than 0';
      options.timeoutMs = timeoutMs;
    } else if (isKeyword(args[i]!, 'to') && left >= 2 && options.target === undefined) {
      const [host, port] = [truncatedText(args[++i]!), parseInteger(args[++i]!)];
      if (port === undefined) return NOT_AN_INTEGER;
      options.target = { host, port };
    } else if (isKeyword(args[i]!, 'force') && !options.isForced) options.isForced = true;
    else return SYNTAX_ERROR;
  }
  return options;
}

function abort({ reply, server }: CommandContext<FailoverPorts>): void {
  if (!server.groups().some(({ isFailingOver }) => isFailingOver)) return reply.error('ERR No failover in progress.');
  server.abortFailovers('ERR FAILOVER was aborted');
  reply.ok();
}
