import { z } from 'zod';
import { type Kind, type KindSchema, kinds } from './kinds.ts';

/** The description of a setting in `--help`, in the default file and in error messages. */
export interface Setting extends Kind {
  /** Help text of one or more sentences, without the default. */
  readonly help: string;
  /** The default as text. Undefined if there is none, or if it depends on something else. */
  readonly defaultText: string | undefined;
  /** The default in words, if there is no `defaultText`. */
  readonly defaultRule: string | undefined;
  /**
   * Secrets are never printed, and have no flag, because every user of a machine can read the flags of its processes.
   */
  readonly secret: boolean;
  /** Whether `CONFIG SET` can change it. Code must then read it from `LiveConfig.current` on each use. */
  readonly mutable?: true;
  /** Undefined if Redis has no such setting. */
  readonly redis?: InRedis | undefined;
}

/** How Redis writes a setting, in a redis.conf and in `CONFIG`. */
export interface InRedis {
  /** Redis's names, if they differ. `CONFIG REWRITE` writes these. */
  readonly names?: readonly string[];
  /** Set if Redis ignores the value's letter case. Maps Redis's keywords to Coterie's. */
  readonly keywords?: Readonly<Record<string, string>>;
  readonly zeroIsDefault?: true;
  /** A larger size in a redis.conf is lowered to this one, with a warning. */
  readonly clampedTo?: string;
  /** Redis does not start with a lower value. */
  readonly min?: number;
}

/** The description of each setting, by its schema. */
export const settings = z.registry<Setting>();

function describe(kind: z.ZodType, own: Partial<Setting> & { readonly help: string }): Setting {
  return { ...kinds.get(kind)!, defaultText: undefined, defaultRule: undefined, secret: false, ...own };
}

/** A setting with a fixed default, written as in the file. */
export function setting<T>(kind: KindSchema<T>, defaultText: string, help: string, redis?: InRedis) {
  return kind.prefault(defaultText).register(settings, describe(kind, { help, redis, defaultText }));
}

/** Like `setting`, but `CONFIG SET` can change it. */
export function mutable<T>(kind: KindSchema<T>, defaultText: string, help: string, redis?: InRedis) {
  return kind.prefault(defaultText).register(settings, describe(kind, { help, redis, defaultText, mutable: true }));
}

/** A setting whose default depends on something else. It is undefined unless set. */
export function derived<T>(kind: KindSchema<T>, defaultRule: string, help: string, redis?: InRedis) {
  return kind.optional().register(settings, describe(kind, { help, redis, defaultRule }));
}

/** A setting that must be in the file. */
export function required<T>(kind: KindSchema<T>, help: string) {
  return kind.register(settings, describe(kind, { help }));
}

/** A secret. It is undefined unless set. */
export function hidden<T>(kind: KindSchema<T>, defaultRule: string, help: string, redis?: InRedis) {
  return kind.optional().register(settings, describe(kind, { help, redis, defaultRule, secret: true }));
}
