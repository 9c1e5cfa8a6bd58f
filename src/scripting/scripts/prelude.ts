import { type LogVersion, SINCE } from '../../protocol/redis/log-version.ts';

/**
 * Runs once, before the first script. Removes what Redis scripts cannot use, and makes errors and globals behave as in
 * Redis.
 */
export function preludeOf(version: LogVersion): string {
  // The version 1 text must never change, because it also determines the memory addresses of tables.
  if (version < SINCE.redisLua) return BEGINNING + errorHandler('err', '', 2) + PCALL_IN_1 + END;
  // The script runs in a coroutine so that it can pause. Its error is handled after the coroutine has ended.
  return BEGINNING + errorHandler('err, coroutine', 'coroutine, ', 0) + END;
}

const BEGINNING = `
local getinfo, rawpcall, rawload, type, tostring, error = debug.getinfo, pcall, loadstring, type, tostring, error
local byte, concat = string.byte, table.concat

for _, name in ipairs{
  'debug', 'dofile', 'getfenv', 'io', 'loadfile', 'module', 'newproxy', 'os', 'package', 'print', 'require', 'setfenv',
} do
  _G[name] = nil
end

-- An error becomes a table with the place in the script, also if a function of the host, or of this file, has raised it.
`;

/** @param level the stack level of the function that raised the error. */
function errorHandler(parameters: string, coroutine: string, level: number): string {
  return `function __redis__err__handler(${parameters})
  local level = ${level}
  local at = getinfo(${coroutine}level, 'Sl')
  while at and (at.what == 'C' or at.source == '@prelude') do
    level = level + 1
    at = getinfo(${coroutine}level, 'Sl')
  end
  if type(err) ~= 'table' then err = {err = 'ERR ' .. tostring(err)} end
  if at then
    err.source = at.source
    err.line = at.currentline
  end
  return err
end

`;
}

const PCALL_IN_1 = `-- Scripts expect text, not the table that redis.call raises.
local function withText(ok, err, ...)
  if not ok and type(err) == 'table' and type(err.err) == 'string' then err = err.err end
  return ok, err, ...
end

function pcall(f, ...)
  return withText(rawpcall(f, ...))
end

`;

const END = `-- Compiled code can do what no source can.
function loadstring(source, name)
  if type(source) == 'string' and byte(source) == 27 then return nil, 'bytecode is not allowed' end
  return rawload(source, name)
end

function load(next, name)
  local pieces = {}
  for piece in next do
    if piece == '' then break end
    pieces[#pieces + 1] = piece
  end
  return loadstring(concat(pieces), name or '=(load)')
end

setmetatable(_G, {
  __index = function(_, name)
    error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
  end,
  __newindex = function()
    error('Attempt to modify a readonly table', 2)
  end,
})
`;
