import type { BindAddress } from '../config.ts';
import type { Sourced } from '../parse-config.ts';
import type { Directive } from './directive-syntax.ts';
import type { OutputLimits } from './output-limits.ts';

/** Where Redis keeps its data. The names are relative to `dir`. */
export interface RedisFiles {
  dir: string;
  dbfilename: string;
  appenddirname: string;
  appendfilename: string;
  appendonly: boolean;
  /** Whether an append-only file may end in an incomplete command. */
  'aof-load-truncated': boolean;
  /** Whether a new cluster loads these files. */
  'load-redis-files': boolean;
  /** Names a cluster, and the file that replaces its data. Empty for none. */
  restore: string;
}

/** How the process runs. An empty path means none. */
export interface ProcessOptions {
  daemonize: boolean;
  supervised: string;
  pidfile: string;
  logfile: string;
}

/** What the directives so far amount to. Later directives override earlier ones. */
export class Translation {
  /** Coterie's settings, by name. */
  readonly settings = new Map<string, Sourced>();
  readonly files: RedisFiles = {
    dir: '.',
    dbfilename: 'dump.rdb',
    appenddirname: 'appendonlydir',
    appendfilename: 'appendonly.aof',
    appendonly: false,
    'aof-load-truncated': true,
    'load-redis-files': true,
    restore: '',
  };
  readonly process: ProcessOptions = { daemonize: false, supervised: 'no', pidfile: '', logfile: '' };
  /** The directives that the node reads by name, as `CONFIG GET` shows them. */
  readonly values = new Map<string, string>();
  readonly outputLimits: Partial<OutputLimits> = {};
  /** Undefined without a `bind` directive. */
  bind: readonly BindAddress[] | undefined;
  /** Whether a node without `join` and `cluster-secret` accepts other nodes despite its users or protected mode. */
  acceptsNodes = false;
  readonly users: Directive[] = [];
  readonly renames: Directive[] = [];
  readonly tunables = new Map<string, string>();
  /** The names of the directives without effect. */
  readonly ignored = new Set<string>();
  /** By the name of the directive, so that a later value withdraws the objection to an earlier one. */
  readonly objections = new Map<string, { readonly isFatal: boolean; readonly text: string }>();

  /** Whether Redis would write snapshots. */
  get saves(): boolean {
    return this.values.get('save') !== '';
  }

  /** Warns of this value of a directive, or withdraws the warning of an earlier one. */
  warnIf(isDue: boolean, { name, origin }: Directive, text: string): void {
    if (isDue) this.objections.set(name, { isFatal: false, text: `${origin}: ${text}` });
    else this.objections.delete(name);
  }

  /** Sets one of Coterie's settings, or restores its default if the value is undefined. */
  set(name: string, value: string | undefined, { origin }: Pick<Directive, 'origin'>): void {
    if (value === undefined) this.settings.delete(name);
    else this.settings.set(name, { value, origin: () => origin });
  }
}
