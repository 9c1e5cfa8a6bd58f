import { nodeOfActor } from '../../lib/identifier.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { Group } from '../member/group.ts';

const LOST_ENTRIES =
  'the disk has lost log entries that it had reported as durable: replace it, or switch its write cache off. The leader sends them again';

const UNSAVED =
  'the last writes are only in the log, because their keys do not fit on the disk: enlarge its volume, delete the large ones, or flush';

/**
 * Logs when this node gains or loses leadership, when it receives a snapshot, and when its disk has no space for applied
 * entries or has lost some that it had reported as durable.
 */
export class GroupLogger {
  readonly #group: Group;
  readonly #db: number;
  readonly #log: Log;
  /** The term in which this node leads. */
  #term: number | undefined;
  #hasHadGap = false;
  #isInstalling = false;
  #owes = false;

  constructor(group: Group, db: number, log: Log) {
    this.#group = group;
    this.#db = db;
    this.#log = log;
  }

  /** Call this at each tick of the group. */
  tick(): void {
    const { leads, raft } = this.#group;
    const term = leads ? raft!.term : undefined;
    if (term !== this.#term) {
      if (this.#term !== undefined)
        this.#log.info('no longer leads a strong keyspace', { db: this.#db, term: this.#term, reason: this.#reason() });
      this.#term = term;
      if (term !== undefined) this.#log.info('leads a strong keyspace', { db: this.#db, term });
    }
    const { hasDiscardedKeys } = this.#group;
    if (hasDiscardedKeys && !this.#isInstalling)
      this.#log.info('receives a snapshot of a strong keyspace, and forwards its commands meanwhile', { db: this.#db });
    else if (this.#isInstalling && !hasDiscardedKeys && raft !== undefined)
      this.#log.info('has received a snapshot of a strong keyspace', { db: this.#db, index: raft.log.snapshot.index });
    this.#isInstalling = hasDiscardedKeys;
    const gate = this.#group.keys.disk?.gate;
    if (gate?.state === 'owed' && !this.#owes) this.#log.error(UNSAVED, { db: this.#db, bytes: gate.unsavedBytes });
    this.#owes = gate?.state === 'owed';
    const hasHadGap = raft?.log.hasHadGap === true;
    if (hasHadGap && !this.#hasHadGap) this.#log.error(LOST_ENTRIES, { db: this.#db });
    this.#hasHadGap = hasHadGap;
  }

  #reason(): string {
    const { raft, leader, isVoter } = this.#group;
    if (raft === undefined || !isVoter) return 'this node is no longer a voter';
    if (raft.term === this.#term) return 'a majority of the voters did not answer';
    return leader === undefined ? 'there is an election' : `${nodeOfActor(leader)} was elected in term ${raft.term}`;
  }
}
