import { LIBRARY_PAYLOADS, PAYLOADS } from '../protocol/rdb/payloads.ts';
import { FUNCTIONS, LIBRARIES } from './scripts.ts';

/** Arguments of each kind, most of them valid or nearly so. Few keys and channels, so that commands interact. */

const INTEGERS = [
  ...['0', '1', '2', '-1', '-2', '10', '100', '3', '5'],
  ...['-0', '+1', '01', ' 1', '1 ', '', 'x', '1.0', '1e3', '0x10', '1\0', '--1', '-'],
  ...['2147483647', '2147483648', '-2147483649', '4294967296', '999999999999'],
  ...['9223372036854775807', '9223372036854775808', '-9223372036854775808', '-9223372036854775809'],
  ...['18446744073709551615', '18446744073709551616', '99999999999999999999999999'],
];

const DECIMALS = [
  ...['1', '0.1', '-0.3', '2.5', '100', '-7', '0', '-0', '-0.0', '3.0', '10.50', '0.30000000000000004'],
  ...['.5', '5.', '+1.5', ' 1', '1 ', '', 'x', '1,5', '0x10', '1.5x', '1\0'],
  ...['1e3', '5.0e3', '1E-3', '1e-17', '1e17', '1e18', '1e-20', '1e100', '-1e100', '1e', 'e1'],
  ...['inf', '-inf', '+Infinity', 'nan', '1e5000', '1e-5000'],
  ...['9223372036854775807', '18446744073709551616', '123456789012345678901234567890', '0.12345678901234567890'],
];

/** No relative time that ends while a test runs. */
const DURATIONS = ['100', '5000', '1000000', '100000000', '0', '-1', ...INTEGERS.filter(text => text.length > 5)];
const TIMES = ['33177117420', '33177117420000', '1', '0', '-1', '1000', 'x', '', ...INTEGERS.slice(-9)];

const KEYS = ['a', 'b', 'c', 'k', 'k', 'n', 'n', 'Key:1', '', '\0\xff', '{t}1', '__proto__'];
const VALUES = [...DECIMALS, ...INTEGERS, 'v', 'Hello World', 'a\r\nb', '\x80\0\xff', 'x'.repeat(150), 'OK'];
/** Few, so that a list has some of them twice. */
const ELEMENTS = ['1', '1', '2', '3', '10', '-1.5', 'a', 'b', 'k', '', '\x80\0\xff', 'x'.repeat(300)];

/** Fields of hashes and members of sets. */
const MEMBERS = ['a', 'b', 'c', '1', '2', '-3', '01', '', 'Hello World', '\x80\0\xff', 'x'.repeat(70)];
/** Range bounds for ranks, scores and members. */
const BOUNDS = [
  ...['0', '-1', '1', '2', '-2', '-inf', '+inf', '-inf', '+inf', '(1', '(2.5', '(', '((1', '(inf'],
  ...['0x10', ' 1', '1 ', '', 'x', 'nan', '1e5000', '1\0', '1e-400'],
  ...['-', '+', '-', '+', '-', '+', '[a', '(a', '[b', '(c', '[', '[\x80', '[1', '-x', '+\0', 'a'],
];
const PATTERNS = [
  ...['*', 'a*', '?', 'k', '[a-c]', '[^a]', '[c-a]', '[', '[a', '[]', 'a[', '**', '*:?', 'K*', '\\*', '\\', 'k\\'],
  ...['', '[^', '[a-', '[\\a]', '?*?', '#', '*->a', '*->'],
];
const WORDS = [
  ...['NX', 'XX', 'GT', 'LT', 'GET', 'EX', 'PX', 'EXAT', 'PXAT', 'KEEPTTL', 'PERSIST', 'MATCH', 'COUNT', 'TYPE'],
  ...['REPLACE', 'DB', 'ASYNC', 'SYNC', 'HELP', 'WITHCODE', 'AUTH', 'SETNAME', 'string', 'list', 'get', 'FOO', '*'],
];

/** IDs of entries and of ranges. Few, so that commands interact. */
const ENTRY_IDS = ['1-1', '1-2', '2', '2-0', '3-1', '5-5', '7', '7-0', '1', '0', '0-0', '0-1', '9-9', '10-0', '20-1'];
const IDS = [
  ...ENTRY_IDS,
  ...['1-*', '2-*', '10-*', '$', '>', '>', '>', '-', '+', '(1-1', '(2', '(', '1-1-1', 'x', '', '01-01', ' 3-0', '1-x'],
  ...['18446744073709551615-18446744073709551615', '18446744073709551616', '100-18446744073709551615', '-1', '3-+4'],
];
const GROUPS = ['g', 'g', 'g', 'g', 'g', 'g', 'h', '', '\x80\0\xff'];
const CONSUMERS = ['alice', 'alice', 'alice', 'bob', 'bob', ''];
/** Avoids idle times that only some of the pending entries have reached. */
const IDLE_TIMES = ['0', '0', '0', '0', '0', '0', '0', '-1', '100000000000', 'x', ''];

/** Candidate values, by argument name in a command's syntax. */
const BY_NAME: Readonly<Record<string, readonly string[]>> = {
  key: KEYS,
  source: KEYS,
  sourcekey: KEYS,
  destination: KEYS,
  destkey: KEYS,
  key1: KEYS,
  key2: KEYS,
  newkey: KEYS,
  value: VALUES,
  field: MEMBERS,
  member: MEMBERS,
  message: VALUES,
  increment: DECIMALS,
  decrement: INTEGERS,
  offset: INTEGERS,
  // Few, so that a string is not longer than some kilobytes.
  'bit-offset': [
    '0',
    '1',
    '7',
    '8',
    '9',
    '13',
    '63',
    '64',
    '100',
    '2000',
    '#0',
    '#1',
    '#3',
    '99999999999',
    '-1',
    'x',
    '',
  ],
  bit: ['0', '1', '0', '1', '0', '1', '2', '-1', 'x', ''],
  encoding: ['u1', 'i1', 'u2', 'i5', 'u8', 'i8', 'u16', 'i32', 'u63', 'i64', 'u64', 'i65', 'i0', 'u', 'U8', 'u08', ''],
  amount: ['0', '1', '-1', '3', '100', '-128', '255', '-9223372036854775808', ...INTEGERS],
  operation: ['AND', 'OR', 'XOR', 'NOT', 'and', 'Or', 'nand'],
  longitude: [
    '13.361389',
    '15.087269',
    '2.5',
    '-73.99',
    '179.9',
    '-179.9',
    '0',
    '13.4',
    '180',
    '-180',
    '181',
    '1e300',
    'x',
  ],
  latitude: [
    '38.115556',
    '37.502669',
    '48.8',
    '40.7',
    '-33.9',
    '0',
    '0.01',
    '70',
    '85',
    '85.05112878',
    '-85.05112878',
    '90',
    '',
  ],
  radius: ['0', '1', '100', '200', '500', '2000', '6000', '20000', '1e9', '-1', '0.5', 'x', 'inf'],
  width: ['0', '1', '100', '400', '3000', '9000', '40000', '-1', 'x'],
  height: ['0', '1', '100', '400', '3000', '9000', '40000', '-1', 'x'],
  member1: MEMBERS,
  member2: MEMBERS,
  start: INTEGERS,
  end: INTEGERS,
  stop: INTEGERS,
  index: INTEGERS,
  rank: ['1', '2', '-1', '-2', ...INTEGERS],
  len: INTEGERS,
  'num-matches': INTEGERS,
  element: ELEMENTS,
  pivot: ELEMENTS,
  score: DECIMALS,
  weight: ['1', '1', '2', '-1', '0', ...DECIMALS],
  min: BOUNDS,
  max: BOUNDS,
  dst: KEYS,
  src: KEYS,
  count: ['10', '100', '1000', ...INTEGERS],
  numkeys: ['1', '2', '3', '1', '2', '3', '0', '-1', 'x', '4', '9223372036854775807'],
  limit: ['0', '1', '2', ...INTEGERS],
  cursor: ['0', '0', '0', '0', 'x', '', '-1', ' 0', '0x', '18446744073709551616', '+0'],
  type: ['string', 'STRING', 'list', 'none', ''],
  ttl: ['0', '0', '0', ...DURATIONS.slice(2)],
  'serialized-value': [...PAYLOADS, ...PAYLOADS, '', 'x', PAYLOADS[0]!.slice(2)],
  frequency: ['0', '255', '256', ...INTEGERS],
  seconds: DURATIONS,
  // A client that blocks forever would hang the test.
  timeout: ['0.001', '0.01', '0.02', '1e-3', '0x.01', '-1', '-0.1', 'x', '', 'nan', 'inf', ' 1', '1e16', '1e100'],
  milliseconds: ['100000', '5000000', '33177117420000', ...DURATIONS.slice(4)],
  'unix-time-seconds': TIMES,
  'unix-time-milliseconds': TIMES,
  'destination-db': ['0', '15', '16', ...INTEGERS],
  pattern: PATTERNS,
  channel: ['a', 'b', 'news', '', '\0\xff'],
  shardchannel: ['a', 'b', '{a}1'],
  protover: ['2', '3', '3', '1', '4', '02', 'x', ''],
  username: ['default', 'default', 'Default', 'other', ''],
  password: ['x', '', 'pass'],
  clientname: ['me', 'you', '', 'a b', 'a\nb'],
  'connection-name': ['me', 'you', '', 'a b', 'a\nb', '\x7f', '!~'],
  'command-name': ['get', 'SET', 'client|id', 'client', 'nosuch', '', 'mget', 'expire'],
  category: ['string', 'READ', 'nosuch', 'fast'],
  'module-name': ['x'],
  parameter: ['maxmemory', 'MAXMEMORY', 'nosuch', 'save', 'appendonly'],
  sha1: ['e0e1f9fabfc9d4800c877a703b823ac0578ff8db', 'E0E1F9FABFC9D4800C877A703B823AC0578FF8DB', 'x', ''],
  'client-id': INTEGERS,
  id: [...ENTRY_IDS, ...ENTRY_IDS, ...ENTRY_IDS, ...IDS],
  ID: IDS,
  'last-id': IDS,
  'new-id': [...Array.from({ length: 30 }, (_, i) => `${i + 4}-${i % 3}`), '30-*', ...IDS],
  'unread-id': ['>', '>', '>', '0', ...IDS],
  max_deleted_entry_id: IDS,
  group: GROUPS,
  groupname: GROUPS,
  consumer: CONSUMERS,
  consumername: CONSUMERS,
  threshold: ['0', '1', '2', '3', ...INTEGERS],
  entries_added: ['5', '10', '100', ...INTEGERS],
  entries_read: INTEGERS,
  'min-idle-time': IDLE_TIMES,
  ms: IDLE_TIMES,
  function: FUNCTIONS,
  'function-code': LIBRARIES,
  'library-name': FUNCTIONS,
  libraries: [...LIBRARY_PAYLOADS, ...LIBRARY_PAYLOADS, PAYLOADS[0]!, ''],
  'library-name-pattern': ['c*', '*', 'Call', ...PATTERNS],
};

/** Any argument, for a position where it does not belong. */
export const ANY_ARGUMENT: readonly string[] = [...WORDS, ...INTEGERS, ...DECIMALS, ...KEYS, ...PATTERNS];

export function argumentsNamed(name: string): readonly string[] {
  return BY_NAME[name] ?? VALUES;
}
