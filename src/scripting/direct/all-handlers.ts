import type { RegisteredCommand } from '../../commands/core/registered-command.ts';
import { TABLE } from '../../commands/execution/command-lookup.ts';
import type { DirectHandler } from './direct-handler.ts';
import { HASH_HANDLERS } from './hashes.ts';
import { LIST_HANDLERS } from './lists.ts';
import { SET_HANDLERS } from './sets.ts';
import { STREAM_HANDLERS } from './streams.ts';
import { STRING_HANDLERS } from './strings.ts';

const BY_NAME = { ...STRING_HANDLERS, ...HASH_HANDLERS, ...LIST_HANDLERS, ...SET_HANDLERS, ...STREAM_HANDLERS };

export const DIRECT_HANDLERS: ReadonlyMap<RegisteredCommand, DirectHandler> = new Map(
  Object.entries(BY_NAME).map(([name, handler]) => [TABLE.lookup(Buffer.from(name))!, handler]),
);
