import { isAbsentEventClass } from '../../protocol/redis/absent-names.ts';
import { KEYSPACE_EVENTS, parseEventSelection } from '../../protocol/redis/keyspace-event-flags.ts';
import { isSearchNumber, SEARCH_NUMBERS } from '../../protocol/redis/search-settings.ts';
import { REDIS_TUNING } from '../../protocol/redis/tuning-settings.ts';
import { parseInteger } from '../../protocol/resp/int64.ts';
import type { CommandContext } from '../core/context.ts';
import { type ConfigPorts, NUMBER_SETTINGS, setTunable, settingsOf, tuningOf } from '../core/redis-tunables.ts';
import { UserRules } from '../permissions/user-rules.ts';
import { DEFAULT_USER } from '../permissions/users.ts';
import type { Connection } from '../ports/connection.ts';
import type { SettingProblem } from '../ports/settings.ts';
import { echo, SYNTAX_ERROR } from '../syntax/errors.ts';

/** Longer than any value: a path, or a password. */
const MAX_VALUE_BYTES = 4096;

/** With these, a client could make a save overwrite any file. */
const PROTECTED = ['dir', 'dbfilename'];

/** A validated change. `done` is called once, possibly later, with an error reply on failure. */
type Change = (done: (error?: string) => void) => void;

/** `CONFIG SET`: changes all of the settings or none. Tools often set immutable ones to their current value. */
export function changeSettings({
  args,
  reply,
  server,
  connection,
}: Pick<CommandContext<ConfigPorts>, 'args' | 'reply' | 'server' | 'connection'>): void {
  if (args.length % 2 === 1) return reply.error(SYNTAX_ERROR);
  const refuse = (name: string, reason: string): void =>
    reply.errorBytes(`ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`);
  const present = settingsOf(server);
  const named = new Set<string>();
  const changes: Change[] = [];
  const ofProcess = new Map<string, string>();
  for (let i = 2; i < args.length; i += 2) {
    const [shown, value] = [echo(args[i]!), args[i + 1]!];
    const name = shown.toLowerCase();
    if (!present.has(name))
      return reply.errorBytes(`ERR Unknown option or number of arguments for CONFIG SET - '${shown}'`);
    if (named.has(name)) return refuse(shown, 'duplicate parameter');
    if (value.length > MAX_VALUE_BYTES) return refuse(shown, `argument has more than ${MAX_VALUE_BYTES} bytes`);
    if (PROTECTED.includes(name) && value.toString() !== present.get(name) && !maySetProtected(present, connection))
      return refuse(shown, "can't set protected config");
    const refusal = server.refusalOfSetting(name);
    if (refusal !== undefined) return reply.error(refusal);
    named.add(name);
    const change = changeOf(server, name, value);
    if (typeof change === 'string') return refuse(shown, change);
    if (change === undefined) ofProcess.set(name, value.toString());
    else changes.push(change);
  }
  const problem = server.reconfigure(ofProcess);
  if (problem !== undefined) return refuse(problem.name, Buffer.from(problem.reason).toString('latin1'));
  // First, so that no other change can delay it or fail while only this node has the new values.
  changes.unshift(done => server.shareSettings([...ofProcess.keys()], () => done()));
  const fill = server.deferReply(connection);
  const changeFrom = (index: number, error?: string): void => {
    if (error !== undefined) fill(later => later.errorBytes(error));
    else if (index === changes.length) fill(later => later.ok());
    else changes[index]!(failure => changeFrom(index + 1, failure));
  };
  changeFrom(0);
}

function maySetProtected(settings: ReadonlyMap<string, string>, { address }: Connection): boolean {
  const allowed = settings.get('enable-protected-configs');
  // The address of a Unix socket is its path.
  return allowed === 'yes' || (allowed === 'local' && /^(127\.0\.0\.1:|\[?::1\]?:|\/)/.test(address));
}

/** Returns the change, or why the value is rejected; undefined for a startup setting, which `reconfigure` handles. */
function changeOf(server: ConfigPorts, name: string, value: Buffer): Change | string | undefined {
  if (name === KEYSPACE_EVENTS) {
    const letters = value.toString('latin1');
    const absent = [...letters].find(isAbsentEventClass);
    if (absent !== undefined) return `the event class '${absent}' is not supported`;
    const events = parseEventSelection(letters);
    if (events === undefined) return "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.";
    return done => server.selectKeyspaceEvents(events, () => done());
  }
  if (name === 'requirepass') return changeOfPassword(server, Buffer.from(value));
  if (isSearchNumber(name)) {
    const number = parseNumber(SEARCH_NUMBERS[name], value);
    return typeof number === 'object' ? number.reason : undefined;
  }
  const tuning = REDIS_TUNING.get(name);
  if (tuning?.isImmutable && value.toString() !== tuningOf(server, name)) return IMMUTABLE;
  const parsed = tuning?.parse(value.toString()) ?? parseNumber(NUMBER_SETTINGS.get(name), value);
  if (typeof parsed !== 'string') return parsed?.reason;
  return done => {
    setTunable(server, name, parsed);
    done();
  };
}

/** Undefined for a setting without a range. */
function parseNumber(
  setting: { readonly min: number; readonly max?: number } | undefined,
  value: Buffer,
): string | { readonly reason: string } | undefined {
  if (setting === undefined) return undefined;
  const { min, max = Number.MAX_SAFE_INTEGER } = setting;
  const number = parseInteger(value);
  if (number === undefined) return { reason: "argument couldn't be parsed into an integer" };
  if (number < min || number > max) return { reason: `argument must be between ${min} and ${max} inclusive` };
  return String(number);
}

function changeOfPassword(server: ConfigPorts, bytes: Buffer): Change | string {
  const { users } = server;
  const password = bytes.toString('latin1');
  const before = users.get(DEFAULT_USER)!.rules;
  const rules = before.with(password === '' ? ['nopass'] : ['resetpass', `>${password}`]);
  if (!(rules instanceof UserRules)) return rules.reason;
  const remembered =
    (change: Change): Change =>
    done => {
      server.rememberPassword(bytes);
      change(done);
    };
  if (rules.text === before.text) return remembered(done => done());
  // `CONFIG GET` shows an empty password, and a tool that writes that back must not remove the real one.
  if (password === '') return 'to remove the password, run ACL SETUSER default nopass';
  const changes = new Map([[DEFAULT_USER, rules]]);
  return users.changeError(changes) ?? remembered(done => users.change(changes, done));
}

export const IMMUTABLE = "can't set immutable config";

/** Rejects the first value that differs from the current one, for nodes whose settings are all immutable. */
export function changeOfImmutable(
  values: ReadonlyMap<string, string>,
  present: ReadonlyMap<string, string>,
): SettingProblem | undefined {
  const [name] = [...values].find(([name, value]) => value !== present.get(name)) ?? [];
  return name === undefined ? undefined : { name, reason: IMMUTABLE };
}
