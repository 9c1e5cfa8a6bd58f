import { isNameTaken } from '../bus/name-taken.ts';

/**
 * How long a node retries after peers say that its name is taken. When a machine loses power, links to its former
 * process look alive until the failure is detected, which takes 6 s at most; until then a restarted node is refused as
 * well.
 */
const RETRY_FOR_MS = 15_000;

/** A refused node is refused again about every 2 s. An older refusal says nothing about the present. */
const REFUSAL_VALID_MS = 5_000;

/**
 * Tracks whether peers accept this node's name. The name is lost after 15 s of rejections less than 5 s apart. Times
 * are monotonic milliseconds.
 */
export class NameClaim {
  #reason = '';
  /** The first and the last refusal of the current series. */
  #firstMs = Number.POSITIVE_INFINITY;
  #lastMs = Number.NEGATIVE_INFINITY;

  /** Call this for every refusal; refusals for other reasons are ignored. */
  refused(reason: string, nowMs: number): void {
    if (!isNameTaken(reason)) return;
    this.#reason = reason;
    if (nowMs - this.#lastMs >= REFUSAL_VALID_MS) this.#firstMs = nowMs;
    this.#lastMs = nowMs;
  }

  /** A peer accepted this node under its name. */
  accepted(): void {
    this.#lastMs = Number.NEGATIVE_INFINITY;
  }

  /** Why this node cannot have its name, or undefined while it still may. */
  lostBecause(nowMs: number): string | undefined {
    const isRefused = nowMs - this.#lastMs < REFUSAL_VALID_MS;
    return isRefused && nowMs - this.#firstMs >= RETRY_FOR_MS ? this.#reason : undefined;
  }
}
