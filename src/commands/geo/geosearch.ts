import { type DatasetCommand, TWO_KEYS } from '../core/command.ts';
import { isKeyword } from '../syntax/arguments.ts';
import { GEO_DEFAULTS } from './geo-command.ts';
import { searchArea } from './search.ts';

const SEARCH_DEFAULTS = { ...GEO_DEFAULTS, flags: ['readonly'], keyFlags: ['RO', 'access'] } as const;

const UNIT = '(M|KM|FT|MI)';
const AREA = `(FROMMEMBER member|FROMLONLAT (longitude latitude)) ((BYRADIUS radius ${UNIT})|(BYBOX width height ${UNIT}))`;

const GEOSEARCH: DatasetCommand = {
  ...SEARCH_DEFAULTS,
  name: 'geosearch',
  usage: `key ${AREA} [ASC|DESC] [COUNT count [ANY]] [WITHCOORD] [WITHDIST] [WITHHASH]`,
  summary: 'Find the members within a circle or a rectangle',
  run: context => searchArea(context, { area: 'options', mayStore: false }),
};

const GEOSEARCHSTORE: DatasetCommand = {
  ...SEARCH_DEFAULTS,
  name: 'geosearchstore',
  usage: `destination source ${AREA} [ASC|DESC] [COUNT count [ANY]] [STOREDIST]`,
  flags: ['write', 'denyoom'],
  keys: TWO_KEYS,
  keyFlags: ['OW', 'update'],
  laterKeyFlags: ['RO', 'access'],
  summary: 'Like GEOSEARCH, but store the result in another key',
  run: context => searchArea(context, { area: 'options', mayStore: true }),
};

const RADIUS_OPTIONS = '[WITHCOORD] [WITHDIST] [WITHHASH] [COUNT count [ANY]] [ASC|DESC]';
const FROM_POINT = `key longitude latitude radius ${UNIT} ${RADIUS_OPTIONS}`;
const FROM_MEMBER = `key member radius ${UNIT} ${RADIUS_OPTIONS}`;

/** For the two GEORADIUS variants with `STORE`. @param from the index of the first option. */
function storing(from: number) {
  const flags = ['OW', 'update'];
  return {
    flags: ['write', 'denyoom', 'movablekeys'],
    laterKeyFlags: flags,
    optionalKeys: ['STORE', 'STOREDIST'].map(keyword => ({ keyword, from, flags })),
    // Redis reports only the first occurrence of each option, but stores to the last. ACLs must check that one too.
    optionalKeyIndexes(args: readonly Buffer[]) {
      const indexes: number[] = [];
      for (let i = from; i < args.length - 1; i++)
        if (isKeyword(args[i]!, 'store') || isKeyword(args[i]!, 'storedist')) indexes.push(++i);
      return indexes;
    },
    event: 'georadiusstore',
  } as const;
}

const GEORADIUS: DatasetCommand = {
  ...SEARCH_DEFAULTS,
  ...storing(6),
  name: 'georadius',
  usage: `${FROM_POINT} [STORE key] [STOREDIST key]`,
  summary: 'Find or store the members within a radius of a point',
  run: context => searchArea(context, { area: 'point', mayStore: true }),
};

const GEORADIUS_RO: DatasetCommand = {
  ...SEARCH_DEFAULTS,
  name: 'georadius_ro',
  usage: FROM_POINT,
  summary: 'Find the members within a radius of a point',
  run: context => searchArea(context, { area: 'point', mayStore: false }),
};

const GEORADIUSBYMEMBER: DatasetCommand = {
  ...SEARCH_DEFAULTS,
  ...storing(5),
  name: 'georadiusbymember',
  usage: `${FROM_MEMBER} [STORE key] [STOREDIST key]`,
  summary: 'Find or store the members within a radius of another member',
  run: context => searchArea(context, { area: 'member', mayStore: true }),
};

const GEORADIUSBYMEMBER_RO: DatasetCommand = {
  ...SEARCH_DEFAULTS,
  name: 'georadiusbymember_ro',
  usage: FROM_MEMBER,
  summary: 'Find the members within a radius of another member',
  run: context => searchArea(context, { area: 'member', mayStore: false }),
};

export const GEOSEARCH_COMMANDS: readonly DatasetCommand[] = [
  GEOSEARCH,
  GEOSEARCHSTORE,
  GEORADIUS,
  GEORADIUS_RO,
  GEORADIUSBYMEMBER,
  GEORADIUSBYMEMBER_RO,
];
