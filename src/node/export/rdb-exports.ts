import { TABLE } from '../../commands/execution/command-lookup.ts';
import type { Connection } from '../../commands/ports/connection.ts';
import type { RdbRequest } from '../../commands/ports/saves.ts';
import { randomHex } from '../../lib/random.ts';
import type { NodeStatus } from '../member/node-status.ts';
import type { NodePorts } from '../options/node-options.ts';
import type { Clients } from '../sessions/clients.ts';
import { missingReplica } from './rdb-snapshot.ts';
import { RdbTransfer } from './rdb-transfer.ts';

const SYNC = [Buffer.from('sync')];
const DELIMITER_BYTES = 20;

/** Serves `SYNC`. There is one transfer at a time, which bounds the memory of snapshots. */
export class RdbExports {
  readonly #node: NodeStatus & { readonly clients: Clients };
  readonly #ports: Pick<NodePorts, 'clock' | 'log' | 'random'>;
  #transfer: RdbTransfer | undefined;

  constructor(node: NodeStatus & { readonly clients: Clients }, ports: Pick<NodePorts, 'clock' | 'log' | 'random'>) {
    this.#node = node;
    this.#ports = ports;
  }

  /** As `RdbExportPort.sendRdb`. */
  begin(connection: Connection, request: RdbRequest): string | undefined {
    const { cluster, unavailableReason } = this.#node.member;
    const { clients } = this.#node;
    const { clock, log, random } = this.#ports;
    if (cluster === undefined || unavailableReason !== undefined)
      return `UNAVAILABLE ${unavailableReason ?? 'the cluster is not bootstrapped yet'}`;
    const databases = [...request.databases.keys()];
    const { permissions } = connection.user.rules;
    const denied = databases.find(db => !permissions.mayObserve(db, TABLE.lookupCall(SYNC)!, SYNC));
    if (denied !== undefined) return `NOPERM this user has no permission to run 'sync' in database ${denied}`;
    const keyspaces = [...new Set(databases.map(db => cluster.databaseOf(db)!))];
    const refusal = missingReplica(keyspaces);
    if (refusal !== undefined) return refusal;
    this.tick(clock.monotonicMs());
    if (this.#transfer !== undefined) return 'ERR this node is sending an RDB file to another client: try again later';
    const session = clients.sessions.get(connection.id)!;
    const disconnect = (): void => session.context.server.disconnect(connection);
    const delimiter = randomHex(random, DELIMITER_BYTES);
    this.#transfer = new RdbTransfer(session, request, keyspaces, { clock, log, delimiter, disconnect });
    return undefined;
  }

  tick(nowMs: number): void {
    if (this.#transfer?.isOver === false) this.#transfer.tick(nowMs);
    if (this.#transfer?.isOver) this.#transfer = undefined;
  }
}
