import type { InitialDataset } from '../../cluster/topology/topology.ts';
import type { Log } from '../../lib/ports/log.ts';
import type { SharedSettings } from './shared-settings.ts';

/** The shared setting that holds the dataset's token once it is loaded. */
const LOADED = 'initial-dataset';
/** The shared setting that holds the token if the dataset is a snapshot, which can be loaded into shards. */
const DIVISIBLE = 'initial-dataset-divisible';

/**
 * Keeps clients out of a new cluster until one of its nodes has loaded the files of a Redis server.
 *
 * The bootstrap names that node in the cluster's identity, so no member can know the cluster without knowing about the
 * load, and a cluster that exists never accepts another one. The loader announces the end in a shared setting.
 * The keyspace has one shard until then, unless the loader allows more.
 */
export class InitialLoad {
  /**
   * Whether clients get `LOADING`. No memory limit applies meanwhile, as in Redis: a full server must be able to load its
   * own files, and the commands of an append-only file assume that no key is evicted between them.
   */
  isPending = false;
  /** Undefined if the cluster began empty, or is not known yet. */
  dataset: InitialDataset | undefined;
  readonly #settings: SharedSettings;
  readonly #log: Log;

  constructor(settings: SharedSettings, log: Log) {
    this.#settings = settings;
    this.#log = log;
  }

  /** Called when this node learns its cluster. */
  joined(dataset: InitialDataset | undefined): void {
    this.dataset = dataset;
    this.update();
    if (!this.isPending) return;
    this.#log.info('clients get LOADING until a node has loaded the files of Redis', { node: dataset!.node });
  }

  /** Called when a shared setting has changed. */
  update(): void {
    const { entries } = this.#settings;
    this.isPending = this.dataset !== undefined && entries.get(LOADED)?.value !== this.dataset.token;
  }

  /** Whether the keyspace may be divided. The commands of an append-only file cross slots. */
  get allowsShards(): boolean {
    return !this.isPending || this.#settings.entries.get(DIVISIBLE)?.value === this.dataset!.token;
  }

  /** Only the loader calls this. */
  allowShards(): void {
    if (!this.allowsShards) this.#settings.set(new Map([[DIVISIBLE, this.dataset!.token]]), () => {});
  }

  /** Opens the cluster to clients. Only the loader calls this, and it must never load again afterwards. */
  complete(): void {
    if (this.isPending) this.#settings.set(new Map([[LOADED, this.dataset!.token]]), () => {});
  }
}
