import type { Request, RequestSource, StrongRequest } from '../../strong-request.ts';
import type { BatchDone } from './batch.ts';

/** A voter that serves `READONLY` connections with whatever it has applied, even without a leader. */
export interface StaleReader {
  /** False while its keys are incomplete, being changed, or frozen by a full disk. */
  readonly canReadStale: boolean;
  /** @returns false if one of the requests needs the log. Then `done` is not called. */
  readStale(requests: readonly Request[], done: (replies: readonly Buffer[]) => void): boolean;
}

/** Takes the place of a reply if the read has to be linearizable after all. Compare it by identity. */
const NEEDS_LEADER = Buffer.from('needs a leader');
const NOT_RUN = Buffer.alloc(0);

/** Runs a batch of `READONLY` reads, as `BatchRunner.read` does. */
export function readStale(voter: StaleReader, requests: readonly Request[], done: BatchDone): true {
  const end = (replies: readonly Buffer[]): void =>
    done({ status: 'applied', replies: requests.map((_, i) => replies[i] ?? NOT_RUN) });
  if (!voter.canReadStale) end(requests.map(() => NEEDS_LEADER));
  else if (!voter.readStale(requests, end)) {
    // Which request needs the log is unknown, so the batch ends after its first.
    if (requests.length === 1 || !voter.readStale(requests.slice(0, 1), end)) end([NEEDS_LEADER]);
  }
  return true;
}

/** Where the reads go that need the leader. */
export interface Diversion {
  read(request: StrongRequest): void;
  /** A connection's other reads can continue. */
  resume(): void;
}

/** A `READONLY` connection. Its reads pause while an earlier one needs the leader, or their replies would pile up. */
export class StaleSource implements RequestSource {
  readonly #client: RequestSource;
  readonly #diversion: Diversion;
  /** The reads that wait for the leader. */
  #diverted = 0;
  /** The reply to the last of them that has timed out. */
  #lastTimeout: Buffer | undefined;

  constructor(client: RequestSource, diversion: Diversion) {
    this.#client = client;
    this.#diversion = diversion;
  }

  get isCongested(): boolean {
    return this.#diverted > 0 || this.#client.isCongested;
  }

  /** The request to pass to `readStale`. */
  wrap(request: StrongRequest): StrongRequest {
    const earlierTimeout = this.#lastTimeout;
    const complete = (reply: Buffer): void => {
      if (reply !== NEEDS_LEADER) request.complete(reply);
      // It has already waited through a timeout, like all other reads of its pipeline.
      else if (this.#lastTimeout !== earlierTimeout) request.complete(this.#lastTimeout!);
      else this.#divert(request);
    };
    return { ...request, source: this, complete };
  }

  #divert(request: StrongRequest): void {
    this.#diverted++;
    const complete = (reply: Buffer, hasTimedOut?: boolean): void => {
      if (hasTimedOut) this.#lastTimeout = reply;
      request.complete(reply);
      if (--this.#diverted === 0) this.#diversion.resume();
    };
    this.#diversion.read({ ...request, complete });
  }
}
