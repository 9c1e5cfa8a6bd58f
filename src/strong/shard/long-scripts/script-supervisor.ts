import type { Peer } from '../../../cluster/peers/peer.ts';
import { busyError, type KillTarget, NOT_BUSY } from '../../../commands/ports/keyspaces.ts';
import { grantRequest } from '../../machine/requests/grants.ts';
import type { RunningScript } from '../../member/applier.ts';
import type { KillRequest } from '../../member/messages.ts';
import type { ShardContext } from '../requests/shard-context.ts';

/** Redis's text, but for the advice: its `SHUTDOWN NOSAVE` would only run the script again. */
const HAS_WRITTEN =
  'UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or stop it with COTERIE KILLSCRIPT, which keeps its writes so far.';

const TOO_OLD =
  'UNKILLABLE The script started before all voters ran 0.6.0. It ends at its script-step-limit at the latest.';

interface Kill extends KillRequest {
  readonly from: Peer;
}

/**
 * On the leader: grants steps to a long script (`grants.ts`), until a client wants it killed. As in Redis, a kill waits
 * until the script has ended, or has run for `busy-reply-threshold`. So it never hits a script of ordinary length.
 */
export class ScriptSupervisor {
  readonly #shard: ShardContext;
  readonly #kills = new Map<string, Kill>();
  /** The term and the pause of the last grant. A leader's entry is committed unless its term ends. */
  #granted = '';

  constructor(shard: ShardContext) {
    this.#shard = shard;
  }

  /** Handles a node's request, which that node repeats until it has the answer. */
  kill(from: Peer, { id, target }: KillRequest): void {
    const key = `${from.name} ${id}`;
    if (!this.#shard.group.leads || this.#kills.has(key)) return;
    this.#kills.set(key, { from, id, target });
    // Once the committed entries have been applied, their scripts have ended.
    this.#shard.group.whenUpToDate(isUpToDate => (isUpToDate ? this.#answer(key, NOT_BUSY) : this.#kills.delete(key)));
  }

  /** Call this when a script needs a grant, and at each tick. */
  check(): void {
    const { leads, raft } = this.#shard.group;
    const { script } = this.#shard.group.applier;
    if (script === undefined || !leads) return;
    const isBusy = script.ms >= this.#shard.host.longScripts().busyAfterMs;
    for (const [key, { target }] of isBusy ? this.#kills : []) {
      const refusal = refusalOf(script, target);
      if (refusal !== undefined) this.#answer(key, refusal);
    }
    const { awaited } = script;
    if (awaited === undefined) return;
    const granted = `${raft!.term} ${awaited.index} ${awaited.number}`;
    if (granted === this.#granted) return;
    this.#granted = granted;
    this.#shard.group.propose([grantRequest(awaited, isBusy && this.#kills.size > 0)], ({ status }) => {
      if (status === 'not-applied' && granted === this.#granted) this.#granted = '';
    });
  }

  /** This member has read a grant that kills the script, perhaps from an earlier leader. */
  killed(script: RunningScript): void {
    for (const [key, { target }] of this.#kills)
      if (refusalOf(script, target) === undefined) this.#answer(key, undefined);
  }

  #answer(key: string, error: string | undefined): void {
    const kill = this.#kills.get(key);
    this.#kills.delete(key);
    if (kill !== undefined)
      this.#shard.deliver(kill.from, { type: 'killed', id: kill.id, ...(error !== undefined && { error }) });
  }
}

/** In the order of Redis's checks (script.c, `scriptKill`). */
function refusalOf({ kind, takesGrants, hasWritten }: RunningScript, target: KillTarget): string | undefined {
  if (!takesGrants) return TOO_OLD;
  if (target === 'any') return undefined;
  if (hasWritten) return HAS_WRITTEN;
  return target === kind ? undefined : busyError(kind);
}
