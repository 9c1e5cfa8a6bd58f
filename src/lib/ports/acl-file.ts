/** The file that `aclfile` names. */
export interface AclFile {
  readonly path: string;
  /** Whether the users are the `user` lines of a redis.conf. */
  readonly isDirectives?: boolean;
  /** Returns the file's text as UTF-8, whatever its encoding, or an error. */
  read(): Buffer | { readonly error: string };
  /** Replaces the whole file. @returns an error text on failure. */
  write(text: Buffer): string | undefined;
}
