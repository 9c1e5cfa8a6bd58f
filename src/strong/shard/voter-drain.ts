import type { MemberId } from '../../raft/configuration.ts';
import type { Report } from '../member/messages.ts';

/** A voter that has not drained by then is removed anyway. */
const TIMEOUT_MS = 5_000;

/**
 * On the leader: delays the removal of a live voter. A removed voter gets no further entries, so it could not tell its
 * clients the outcome of their writes. The polls therefore name it first. It then forwards new requests to other voters,
 * and reports when it has no proposal left.
 */
export class VoterDrain {
  readonly member: MemberId;
  readonly #untilMs: number;
  #isDrained = false;

  constructor(member: MemberId, nowMs: number) {
    this.member = member;
    this.#untilMs = nowMs + TIMEOUT_MS;
  }

  reported({ member, isDrained }: Report): void {
    if (member === this.member) this.#isDrained = isDrained === true;
  }

  isOver(nowMs: number): boolean {
    return this.#isDrained || nowMs >= this.#untilMs;
  }
}
