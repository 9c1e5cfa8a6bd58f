/** How close a keyspace is to its memory limit on this node. */
export class Headroom {
  static readonly UNLIMITED = new Headroom(Number.POSITIVE_INFINITY, 0);

  /** Whether what only saves time should give up its memory. */
  readonly isScarce: boolean;
  readonly isExceeded: boolean;
  /** How far the size of a frozen index may lag behind its keys. Admission and eviction go by that size. */
  readonly maxLagBytes: number;

  constructor(limitBytes: number, usedBytes: number) {
    this.isScarce = usedBytes > (7 / 8) * limitBytes;
    this.isExceeded = usedBytes > limitBytes;
    this.maxLagBytes = Math.max((limitBytes - usedBytes) / 2, limitBytes / 32);
  }
}
