import { SINCE } from '../../protocol/redis/log-version.ts';
import { type DatasetCommand, SECOND_ARGUMENT } from '../core/command.ts';

/**
 * A transaction goes on after an error, which only its reply reports. This command records the failure in the data, for
 * a client that may lose the reply, such as `coterie import --follow`.
 */
export const DEL_IF_FAILED: DatasetCommand = {
  name: 'deliffailed',
  scope: 'dataset',
  logVersion: SINCE.migration,
  usage: 'key',
  flags: ['write', 'noscript', 'fast'],
  keys: SECOND_ARGUMENT,
  keyFlags: ['RM', 'delete'],
  event: 'del',
  since: '7.0.0',
  group: 'coterie',
  summary: 'Delete a key if an earlier write of this transaction has failed',
  complexity: 'O(1)',
  run({ args, keys, reply, request }) {
    reply.integer(request?.hasFailedWrite && keys.remove(args[2]!) ? 1 : 0);
  },
};
