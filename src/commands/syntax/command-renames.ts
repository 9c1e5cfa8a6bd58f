/** Longer than any command's name. */
export const MAX_NAME_BYTES = 1024;

/**
 * The names that `rename-command` has changed. Calls are translated to the original names as they arrive from a client
 * or a script, so everything after that, including ACLs and the Raft log, knows only the originals.
 *
 * All names are in latin1, with ASCII letters in lower case.
 */
export class CommandRenames {
  /** The renames as they travel with a script, so that all replicas resolve its calls alike. */
  readonly text: string;
  /** By original name. Empty for a disabled command. */
  readonly #current: ReadonlyMap<string, string>;
  /** By current name. */
  readonly #originals = new Map<string, Buffer>();

  /** @param current the new name of each renamed command; empty if it is disabled. */
  constructor(current: ReadonlyMap<string, string>) {
    this.#current = current;
    this.text = JSON.stringify([...current]);
    for (const [original, name] of current) if (name !== '') this.#originals.set(name, Buffer.from(original, 'latin1'));
  }

  static parse(text: string): CommandRenames {
    return new CommandRenames(new Map(JSON.parse(text)));
  }

  /** @returns the call with the command's original name; undefined if its name was renamed away. */
  translate(args: readonly Buffer[]): readonly Buffer[] | undefined {
    if (args[0]!.length > MAX_NAME_BYTES) return args;
    const name = foldName(args[0]!);
    const original = this.#originals.get(name);
    if (original !== undefined) return args.with(0, original);
    return this.#current.has(name) ? undefined : args;
  }

  isDisabled(original: string): boolean {
    return this.#current.get(original) === '';
  }
}

export function foldName(name: Buffer): string {
  return name.toString('latin1').replaceAll(/[A-Z]+/g, letters => letters.toLowerCase());
}
