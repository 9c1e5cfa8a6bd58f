import { isKeyword } from './arguments.ts';

const REDACTED = Buffer.from('(redacted)');
/** Redis settings that hold credentials. */
const SECRET_SETTINGS = ['requirepass', 'masterauth', 'masteruser', 'tls-key-file-pass'];

/** By command: whether the argument at an index is a credential. */
const SECRETS = new Map<string, (args: readonly Buffer[], at: number) => boolean>([
  ['auth', (_, at) => at > 0],
  ['hello', (args, at) => follows('auth', args, at) || follows('auth', args, at - 1)],
  ['acl|setuser', (_, at) => at > 1],
  ['config|set', (args, at) => SECRET_SETTINGS.some(name => follows(name, args, at))],
]);

/** Redacts usernames and passwords from a command before other clients see it, as in Redis. */
export function redact(command: string, args: readonly Buffer[]): readonly Buffer[] {
  const isSecret = SECRETS.get(command);
  return isSecret === undefined ? args : args.map((arg, at) => (isSecret(args, at) ? REDACTED : arg));
}

function follows(keyword: string, args: readonly Buffer[], at: number): boolean {
  return at > 0 && isKeyword(args[at - 1]!, keyword);
}
