import type { BusAddress } from '../lib/ports/outbox.ts';
import type { KeyspaceConfig } from './keyspace.ts';
import type { Requirement } from './kinds.ts';
import type { OutputLimits } from './redis/output-limits.ts';
import type { Settings } from './schema.ts';

/** The settings that `derive.ts` replaces with the derived fields of `Config`. */
type Derived =
  | `${'tls' | 'announce' | 'http'}-${string}`
  | 'sentinel-port'
  | 'replica-ports'
  | 'bus-bind'
  | 'bus-port'
  | 'expect-nodes'
  | 'cluster-secret'
  | 'notify-keyspace-events'
  | 'conflict-journal-bytes'
  | 'port'
  | 'join'
  | 'keyspaces';

/**
 * The complete, validated configuration of a node. Settings that need no derivation keep their names from `schema.ts`,
 * which documents them. Times are in milliseconds, sizes in bytes.
 */
export interface Config extends Readonly<Omit<Settings, Derived>> {
  readonly name: string;

  /** The plaintext client port. 0 for any free port; undefined for none, in which case `tlsPort` or `unixsocket` is set. */
  readonly port: number | undefined;
  /** The TLS client port. 0 for any free port; undefined for none. It may equal `port`. */
  readonly tlsPort: number | undefined;
  readonly busBind: string;
  /** 0 for any free port. */
  readonly busPort: number;
  readonly announceHost: string;
  /** 0 for the actual client port, preferring the TLS port. */
  readonly announcePort: number;
  readonly announceBusHost: string;
  /** 0 for the actual bus port. */
  readonly announceBusPort: number;
  /** Undefined for no HTTP port. Port 0 is any free one. */
  readonly http: BusAddress | undefined;
  /** The port on `bind` for Sentinel clients. 0 for any free port; undefined for none. */
  readonly sentinelPort: number | undefined;
  /** Empty in the default `cluster-view`. 0 is any free port. */
  readonly replicaPorts: readonly number[];
  /** Undefined if no port uses TLS. */
  readonly tls: TlsConfig | undefined;

  /** Seed bus addresses or DNS names, possibly including this node. Empty if the node bootstraps a cluster alone. */
  readonly join: readonly BusAddress[];
  /** The number of nodes, including this one, that are needed to bootstrap the cluster. */
  readonly expectNodes: number;
  /** Empty for none. */
  readonly clusterSecret: string;
  /** False if `clusterSecret` is empty or comes from a password. */
  readonly hasClusterSecret: boolean;
  /** Whether `clusterSecret` is random, on the assumption that a node without `join` has no other members. */
  readonly isBusClosed?: boolean;

  /** Empty for none. */
  readonly password: string;
  /** As `parseEventSelection` returns it. */
  readonly notifyKeyspaceEvents: string;

  readonly conflictJournalBytes: number;

  /** At least one, sorted by `db`. Each `db` and each name occurs once. */
  readonly keyspaces: readonly KeyspaceConfig[];

  /** Undefined unless a directive or `CONFIG SET` has set `client-output-buffer-limit`. */
  readonly outputLimits?: OutputLimits;
  /** Undefined unless the node was configured with Redis's directives. */
  readonly redisConf?: RedisConf;
}

/** An address to listen on. An optional one is skipped if the machine does not have it. */
export interface BindAddress {
  readonly host: string;
  readonly isOptional: boolean;
}

/** What Redis's directives can configure, but Coterie's own settings cannot. */
export interface RedisConf {
  /** The absolute path of the redis.conf; undefined if there is none. */
  readonly file: string | undefined;
  /** The directives for Redis's files and its process, such as `save` and `dir`, as `CONFIG GET` shows them. */
  readonly values: ReadonlyMap<string, string>;
  /** Client addresses in addition to `bind`. */
  readonly alsoBind: readonly BindAddress[];
  /** The `user` directives, as the text of an ACL file. Undefined if there are none. */
  readonly users: string | undefined;
  /** The configured password, even if a `user default` line overrides it, without trailing line breaks. Empty for none. */
  readonly requirepass: string;
  /** The password of a variable or the YAML file, which applies unless `requirepass` does. Empty for none. */
  readonly passwordVariable: string;
  /** Whether `requirepass` is an option, which overrides the file. */
  readonly hasPasswordOption: boolean;
  /** Whether the bus has a random secret, because nothing else would protect it like the client port. */
  readonly acceptsNoNodes?: boolean;
  /** What a rewrite cannot remove, by `keyOf`: the directives of options, and the users and passwords of included files. */
  readonly elsewhere: ReadonlySet<string>;
  /** The `rename-command` directives, as `CommandRenames.text`. Undefined if there are none. */
  readonly renames?: string | undefined;
  /** Values of `RUNTIME_NUMBERS` and `REDIS_TUNING`. */
  readonly tunables: ReadonlyMap<string, string>;
}

/** The paths of a node's certificates, by the names of their settings. */
export interface TlsFiles {
  readonly 'tls-cert-file': string;
  readonly 'tls-key-file': string;
  /** Undefined only if no certificate of a client or another node is checked. */
  readonly 'tls-ca-cert-file': string | undefined;
}

export interface TlsConfig {
  readonly files: TlsFiles;
  readonly keyPass: string | undefined;
  readonly authClients: Requirement;
  readonly cluster: Requirement;
  readonly http: boolean;
  /** One or two versions with a space between them, the older one first. */
  readonly protocols: string;
  /** Undefined for the defaults of Node.js. */
  readonly ciphers: string | undefined;
  readonly ciphersuites: string | undefined;
}

/** Facts about the machine that defaults depend on. */
export interface Machine {
  readonly hostname: string;
  /** The machine's non-loopback addresses, the most likely to be reachable first. */
  readonly addresses: readonly string[];
}

/** An invalid configuration. Each problem names the location, the error and the allowed values, but never a secret. */
export class ConfigError {
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    this.problems = problems;
  }
}

/** Reports a conflict between settings: the path of one of them, and a sentence that ends in "expected …". */
export type ReportProblem = (path: readonly PropertyKey[], sentence: string) => void;
