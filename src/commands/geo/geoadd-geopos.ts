import { CommandError } from '../../protocol/resp/command-error.ts';
import {
  cellAt,
  decodePoint,
  distanceBetween,
  type GeoPoint,
  geohashOf,
  MAX_STEPS,
  scoreOf,
} from '../../types/geo/geohash.ts';
import type { DatasetCommand } from '../core/command.ts';
import type { DatasetContext } from '../core/context.ts';
import { replyForEach } from '../core/replies.ts';
import { ScoreUpdate, setScores } from '../sorted-sets/zadd.ts';
import { SYNTAX_ERROR } from '../syntax/errors.ts';
import { distanceText, GEO_DEFAULTS, parsePoint, unitFrom, writePoint } from './geo-command.ts';

const GEOADD: DatasetCommand = {
  ...GEO_DEFAULTS,
  name: 'geoadd',
  usage: 'key [NX|XX] [CH] (longitude latitude member)...',
  flags: ['write', 'denyoom'],
  keyFlags: ['RW', 'update'],
  event: 'zadd',
  summary: 'Add points to a sorted set by longitude and latitude',
  run(context) {
    const { args, keys } = context;
    const update = new ScoreUpdate(args, ['nx', 'xx', 'ch'], 3);
    const { first, scores } = update;
    const count = (args.length - first) / 3;
    if (count === 0 || !Number.isInteger(count) || (update.nx && update.xx)) throw new CommandError(SYNTAX_ERROR);
    const parse = (from: number, to: number): void => {
      for (let i = from; i < to; i++) {
        const point = parsePoint(args[first + 3 * i]!, args[first + 3 * i + 1]!, keys.logVersion);
        scores[i] = scoreOf(cellAt(point, MAX_STEPS));
      }
    };
    keys.inSlices(count, parse, () => setScores(context, update));
  },
};

const READ_DEFAULTS = { ...GEO_DEFAULTS, flags: ['readonly'], keyFlags: ['RO', 'access'] } as const;

const GEOPOS: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'geopos',
  usage: 'key [member]...',
  summary: 'Return the coordinates of members',
  run: context =>
    replyPoints(context, point => (point === undefined ? context.reply.nullArray() : writePoint(context.reply, point))),
};

const GEOHASH: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'geohash',
  usage: 'key [member]...',
  summary: 'Return the geohash strings of members',
  run: context =>
    replyPoints(context, point => {
      if (point === undefined) context.reply.nullBulk();
      else context.reply.bulkString(geohashOf(point));
    }),
};

function replyPoints(context: DatasetContext, write: (point: GeoPoint | undefined) => void): void {
  const members = context.keys.open(context.args[1]!, 'zset');
  replyForEach(context, member => {
    const score = members.score(member);
    write(score === undefined ? undefined : decodePoint(score));
  });
}

const GEODIST: DatasetCommand = {
  ...READ_DEFAULTS,
  name: 'geodist',
  usage: 'key member1 member2 [M|KM|FT|MI]',
  summary: 'Return the distance from one member to another',
  run({ args, keys, reply }) {
    if (args.length > 5) throw new CommandError(SYNTAX_ERROR);
    const unit = args.length === 5 ? unitFrom(args[4]!) : 1;
    const members = keys.open(args[1]!, 'zset');
    const [from, to] = [members.score(args[2]!), members.score(args[3]!)];
    if (from === undefined || to === undefined) reply.nullBulk();
    else reply.bulkString(distanceText(distanceBetween(decodePoint(from), decodePoint(to)) / unit));
  },
};

export const GEOADD_GEOPOS_COMMANDS: readonly DatasetCommand[] = [GEOADD, GEOPOS, GEOHASH, GEODIST];
