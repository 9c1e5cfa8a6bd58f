import { SINCE } from '../../protocol/redis/log-version.ts';
import { SLOT_COUNT, slotOf } from '../../protocol/redis/slots.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import { type ScanPosition, scanPositionOf, slotAt } from '../../storage/operations/key-page.ts';
import { NOT_AN_INTEGER, notBootstrapped } from '../syntax/errors.ts';
import { writeData } from '../syntax/reply-map.ts';
import { CLUSTER_DEFAULTS, type ClusterCommand, type ClusterContext } from './cluster-command.ts';

/** Keys examined per event-loop iteration. */
const PAGE_KEYS = 256;

export const COUNTKEYSINSLOT: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'countkeysinslot',
  usage: 'slot',
  summary: 'Count the keys that this node stores in a slot',
  run(context) {
    const { args, connection, reply, server } = context;
    const slot = parseInteger(args[2]!);
    if (slot === undefined) reply.error(NOT_AN_INTEGER);
    else if (slot < 0 || slot >= SLOT_COUNT) reply.error('ERR Invalid slot');
    else reply.integer(isShown(context, slot) ? server.keysInSlot(connection.db, slot) : 0);
  },
};

export const GETKEYSINSLOT: ClusterCommand = {
  ...CLUSTER_DEFAULTS,
  name: 'getkeysinslot',
  logVersion: SINCE.clusterView,
  usage: 'slot count',
  isBarrier: true,
  summary: 'List keys of a slot',
  run(context) {
    const { args, connection, reply, server } = context;
    const [slot, count] = [parseInteger(args[2]!), parseInteger(args[3]!)];
    if (slot === undefined || count === undefined) return reply.error(NOT_AN_INTEGER);
    if (slot < 0 || slot >= SLOT_COUNT || count < 0) return reply.error('ERR Invalid slot or number of keys');
    if (server.membership.cluster === undefined) return reply.error(notBootstrapped(server.membership));
    if (count === 0 || !isShown(context, slot)) return reply.array(0);
    const fill = server.deferReply(connection);
    const fail = (error: string): void => fill(later => later.error(error));
    const found: Buffer[] = [];
    let bytes = 0;
    const readFrom = (position: ScanPosition): void =>
      server.listKeys(connection.db, position, Math.min(PAGE_KEYS, count - found.length), page => {
        if ('unavailable' in page) return fail(`UNAVAILABLE ${page.unavailable}`);
        for (const key of page.keys.filter(each => slotOf(each) === slot).slice(0, count - found.length)) {
          found.push(key);
          bytes += key.length;
        }
        if (bytes > server.maxReplyBytes) fail(`ERR one reply has at most ${server.maxReplyBytes} bytes of keys`);
        else if (found.length === count || slotAt(page.next) > slot) fill(later => writeData(later, found));
        else server.runLater(connection, () => readFrom(page.next));
      });
    readFrom(scanPositionOf(slot, 0));
  },
};

function isShown({ connection, server }: ClusterContext, slot: number): boolean {
  return (
    server.clusterView.endpointOf(connection)?.slots.some(({ first, last }) => first <= slot && slot <= last) ?? true
  );
}
