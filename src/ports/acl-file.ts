/** The file that `aclfile` names. */
export interface AclFile {
  readonly path: string;
  /** Its text in UTF-8, however it was saved; or why there is none. */
  read(): Buffer | { readonly error: string };
  /** Replaces the file as a whole. @returns why that failed. */
  write(text: Buffer): string | undefined;
}
