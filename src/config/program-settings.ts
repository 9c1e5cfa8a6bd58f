import type { z } from 'zod';
import type { BusAddress } from '../lib/ports/outbox.ts';
import type { keyspaceSchema } from './keyspace.ts';
import type { Settings } from './schema.ts';

/** The values that an application may pass for a setting of type `T`: the same as in the file. */
type Written<T> = T extends boolean
  ? boolean | 'yes' | 'no'
  : T extends number
    ? number | string
    : T extends readonly BusAddress[]
      ? string | readonly string[]
      : T;

type WrittenAll<T> = { readonly [Name in keyof T]?: Written<T[Name]> | undefined };

type Keyspace = z.output<typeof keyspaceSchema>;

/** A keyspace, as in the configuration file. */
export type KeyspaceSettings = WrittenAll<Omit<Keyspace, 'db'>> & {
  readonly db: number | `${number}-${number}`;
  readonly name: string;
  readonly policy: Keyspace['policy'];
};

/**
 * The settings of a node, by their names in `config/coterie.yaml`, which explains each. Durations and sizes are text,
 * such as `'500ms'` and `'64mb'`.
 */
export type NodeSettings = WrittenAll<Omit<Settings, 'keyspaces'>> & {
  readonly keyspaces?: readonly KeyspaceSettings[] | undefined;
};
