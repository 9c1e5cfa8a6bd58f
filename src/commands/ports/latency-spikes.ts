/** The sources of spikes: a command, a constant-time command, and an event-loop iteration. */
export type LatencyEvent = 'command' | 'fast-command' | 'event-loop';

export interface Spike {
  /** Unix seconds. */
  readonly second: number;
  /** The maximum within that second. */
  ms: number;
}

export interface SpikeHistory {
  /** Oldest first. */
  readonly spikes: Spike[];
  maxMs: number;
}

/** As in Redis. */
const MAX_SPIKES = 160;

/** The data of `LATENCY`: recent events that took at least `latency-monitor-threshold`. */
export class LatencySpikes {
  /** 0 disables monitoring. */
  thresholdMs = 0;
  readonly byEvent = new Map<string, SpikeHistory>();

  add(event: LatencyEvent, exactMs: number, wallMs: number): void {
    if (this.thresholdMs === 0 || exactMs < this.thresholdMs) return;
    const [ms, second] = [Math.floor(exactMs), Math.floor(wallMs / 1000)];
    const history = this.byEvent.get(event) ?? { spikes: [], maxMs: 0 };
    this.byEvent.set(event, history);
    history.maxMs = Math.max(history.maxMs, ms);
    const last = history.spikes.at(-1);
    if (last?.second === second) last.ms = Math.max(last.ms, ms);
    else if (history.spikes.push({ second, ms }) > MAX_SPIKES) history.spikes.shift();
  }
}
