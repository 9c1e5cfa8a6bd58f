import { NO_STAMP } from '../cluster/clocks/hybrid-clock.ts';
import { encodeCauses, NO_CAUSES } from '../engine-host/causes.ts';
import type { EngineHost } from '../engine-host/engine-host.ts';
import type { SessionState } from '../engine-host/session-state.ts';
import { readerOf } from '../lib/byte-reader.ts';
import { ByteWriter } from '../lib/byte-writer.ts';
import { nodeOfActor } from '../lib/identifier.ts';
import type { MirrorMessages } from './messages.ts';
import type { MirrorKeyspace } from './mirror-keyspace.ts';
import { SummaryVector } from './summary-vector.ts';
import type { WaitingTokens } from './waiting-tokens.ts';

/**
 * Session state for a mirror keyspace. A replica is monotonic and causally consistent, so a session needs no state
 * until it presents a token from another node. This node must then catch up with that token.
 */
export class MirrorSession implements SessionState {
  readonly #keyspace: MirrorKeyspace;
  readonly #host: EngineHost;
  readonly #messages: MirrorMessages;
  readonly #tokens: WaitingTokens;
  #awaited: SummaryVector | undefined;
  #hasToken = false;

  constructor(keyspace: MirrorKeyspace, host: EngineHost, messages: MirrorMessages, tokens: WaitingTokens) {
    this.#tokens = tokens;
    this.#keyspace = keyspace;
    this.#host = host;
    this.#messages = messages;
  }

  /** Whether this node has everything that the session has seen. */
  get isSatisfied(): boolean {
    if (this.#awaited !== undefined && this.#keyspace.summary.includes(this.#awaited)) this.#awaited = undefined;
    return this.#awaited === undefined;
  }

  /** Ends a wait of a session that is not satisfied. @returns the missing writes, for an error message. */
  giveUp(): string {
    const { summary } = this.#keyspace;
    this.#tokens.timedOut(this.#awaited!);
    const late = [...this.#awaited!.entries].filter(([actor, stamp]) => !summary.has({ actor, stamp }));
    const nodes = new Set(late.map(([actor]) => nodeOfActor(this.#host.actors.nameOf(actor))));
    const whose = nodes.size === 0 ? '' : ` of ${[...nodes].toSorted().join(', ')}`;
    return `${this.#host.self.name} lacks writes${whose} that this session has seen`;
  }

  catchUp(done: (missing: string | undefined) => void): void {
    this.#tokens.until(
      () => this.isSatisfied,
      () => done(this.isSatisfied ? undefined : this.giveUp()),
    );
  }

  save(done: (part: Uint8Array | undefined) => void): void {
    const seen = this.#seen();
    this.#tokens.untilHeld(seen, () => done(this.#encode(seen)));
  }

  /** A node that has this one's last write has all that preceded it here. */
  causesFor(): Buffer {
    const { summary, policy } = this.#keyspace;
    if (this.#hasToken) return encodeCauses(policy.db, this.#encode(this.#seen()));
    const self = this.#host.actors.intern(this.#host.actor);
    const stamp = summary.entries.get(self);
    if (stamp === undefined) return NO_CAUSES;
    return encodeCauses(policy.db, this.#encode(new SummaryVector(NO_STAMP, [[self, stamp]])));
  }

  #seen(): SummaryVector {
    const seen = this.#keyspace.summary.copy();
    if (this.#awaited !== undefined) seen.join(this.#awaited);
    return seen;
  }

  #encode(summary: SummaryVector): Uint8Array {
    const out = new ByteWriter(256);
    this.#messages.writeSummary(out, summary);
    return out.view();
  }

  restore(part: Buffer): void {
    const seen = this.#messages.readSummary(readerOf(part));
    // This node may timestamp the session's next write, which must supersede all that the session has seen (invariant
    // 2).
    if (!this.#host.clock.isTooFarAhead(seen.greatest)) this.#host.stamps.observe(seen.greatest);
    this.#hasToken = true;
    this.#awaited ??= new SummaryVector();
    this.#awaited.join(seen);
  }
}
