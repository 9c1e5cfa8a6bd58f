import { compactScore } from '../../protocol/rdb/value-output.ts';
import { SINCE } from '../../protocol/redis/log-version.ts';
import { printfG } from '../../protocol/redis/printf-g.ts';
import { shortestDouble } from '../../protocol/redis/shortest-double.ts';
import type { DatasetCommand } from '../core/command.ts';
import { parseRandomPairs, visitRandom } from '../core/random-elements.ts';
import { scanCollection } from '../core/scan-options.ts';
import { beginMembers, SORTED_SET_DEFAULTS, writeMember } from './sorted-set-command.ts';

const ZRANDMEMBER: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zrandmember',
  usage: 'key [count [WITHSCORES]]',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Return random members of a sorted set',
  run(context) {
    const { args, keys, reply } = context;
    const options = args.length === 2 ? undefined : parseRandomPairs(args.slice(2), 'withscores');
    const members = keys.open(args[1]!, 'zset');
    if (options === undefined) {
      if (members.size === 0) reply.nullBulk();
      else members.visit(keys.random(members.size), 1, member => reply.bulk(member));
      return;
    }
    const { count, hasPairs } = options;
    visitRandom(
      keys,
      members.size,
      count,
      visited => beginMembers(reply, visited, hasPairs),
      (from, visited) => members.visit(from, visited, (member, score) => writeMember(context, member, score, hasPairs)),
    );
  },
};

const ZSCAN: DatasetCommand = {
  ...SORTED_SET_DEFAULTS,
  name: 'zscan',
  usage: 'key cursor [MATCH pattern] [COUNT count]',
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
  summary: 'Iterate over a sorted set with a cursor',
  run(context) {
    const { args, keys } = context;
    const isCompact = keys.find(args[1]!)?.encoding === 'listpack';
    const compact = keys.logVersion >= SINCE.redis72 ? shortestDouble : compactScore;
    const textOf = (score: number): string => (isCompact ? compact(score) : printfG(score, 17));
    scanCollection(
      context,
      key => keys.open(key, 'zset'),
      (members, cursor, count, found) =>
        members.scan(cursor, count, (member, score) => found.push([member, Buffer.from(textOf(score))])),
    );
  },
};

export const ZRANDMEMBER_ZSCAN_COMMANDS: readonly DatasetCommand[] = [ZRANDMEMBER, ZSCAN];
