import type { Mutation } from '../../storage/operations/mutation.ts';
import { NEVER } from '../../storage/records/record.ts';

/**
 * The keyspace events by class, which is the letter that selects them in `notify-keyspace-events`. A command
 * whose event is missing here publishes none.
 */
export const EVENTS_OF_CLASS = {
  g: ['del', 'expire', 'persist', 'rename_from', 'rename_to', 'move_from', 'move_to', 'copy_to', 'restore'],
  $: ['set', 'setrange', 'append', 'incrby', 'incrbyfloat', 'setbit', 'pfadd'],
  l: ['lpush', 'rpush', 'lpop', 'rpop', 'linsert', 'lset', 'lrem', 'ltrim', 'sortstore'],
  s: ['sadd', 'srem', 'spop', 'sinterstore', 'sunionstore', 'sdiffstore'],
  h: ['hset', 'hincrby', 'hincrbyfloat', 'hdel', 'hexpire', 'hpersist', 'hexpired'],
  z: [
    'zadd',
    'zincr',
    'zrem',
    'zremrangebyrank',
    'zremrangebyscore',
    'zremrangebylex',
    'zpopmin',
    'zpopmax',
    'zunionstore',
    'zinterstore',
    'zdiffstore',
    'zrangestore',
    'geosearchstore',
    'georadiusstore',
  ],
  x: ['expired'],
  e: ['evicted'],
  t: [
    'xadd',
    'xtrim',
    'xdel',
    'xsetid',
    'xgroup-create',
    'xgroup-createconsumer',
    'xgroup-delconsumer',
    'xgroup-destroy',
    'xgroup-setid',
  ],
  d: [
    'json.set',
    'json.mset',
    'json.merge',
    'json.del',
    'json.clear',
    'json.toggle',
    'json.numincrby',
    'json.nummultby',
    'json.numpowby',
    'json.strappend',
    'json.arrappend',
    'json.arrinsert',
    'json.arrpop',
    'json.arrtrim',
  ],
  n: ['new'],
  m: ['keymiss'],
} as const;

export type EventClass = keyof typeof EVENTS_OF_CLASS;
export type KeyEvent = (typeof EVENTS_OF_CLASS)[EventClass][number];

const EVENTS: ReadonlySet<string> = new Set(Object.values(EVENTS_OF_CLASS).flat());

export function isKeyEvent(name: string): name is KeyEvent {
  return EVENTS.has(name);
}

/** The events of an applied mutation, in order. */
export function eventsOf(mutation: Mutation, nowMs: number): readonly KeyEvent[] {
  switch (mutation.kind) {
    case 'set':
      return mutation.expiry === NEVER || mutation.expiry === 'keep' ? ['set'] : ['set', 'expire'];
    case 'delete':
      return ['del'];
    case 'add':
      return [mutation.isInteger ? 'incrby' : 'incrbyfloat'];
    case 'raise':
      return ['pfadd'];
    case 'expire':
      if (mutation.atMs === NEVER) return ['persist'];
      return [mutation.atMs <= nowMs ? 'del' : 'expire'];
  }
}
