import { SeededRandom } from '../../../src/lib/seeded-random.ts';

/**
 * Kinds of Lua code, each followed by alternatives separated by two spaces. `<kind>` stands for more random code, and the
 * first alternative ends the recursion. A variable's name tells its type, so that most programs run to their end.
 */
const GRAMMAR = String.raw`
N        a  b  c
S        s  z
T        t  u
F        f  g
small    1  0  1  2  2  3  4  5  6  7  8  9  12  16  17  33  -1  -2
literal  1  0.5  -0  1e14  1e15  123456789012345678  0.1  1790000000123  2^31  -2^31  2^53  1e-7  1e20  255  -3.75
number   <N>  <N>  <N>  <small>  <small>  <literal>  (<number> <sign> <number>)  (<number> <sign> <number>)  (- <number>)
number   #<T>  #(<text>)  (tonumber(<any>) or 7)  (<numeral> + <number>)  math.<rounding>(<number>)  (<number> ^ <small>)
number   math.max(<number>, <number>)  math.min(<number>, <numeral>, <number>)  select('#', <values>)  math.random(100)
number   (<test> and <number> or <number>)  bit.bxor(<number>, <small>)  (<number> % 7)  (<number> / 3)  (<number> % <number>)
number   (string.find(<text>, <pattern>) or 0)  table.getn(<T>)  (<text>):len()  math.fmod(<number>, 5)  redis.call(<counting>)
sign     +  -  *  +
rounding floor  ceil  abs
numeral  '10'  '-7'  '0.25'  '1790000000123'  '-0'  '007'  '5.'  '99999999999999999999.99999999999999999999'  ARGV[1]  '0.1'
word     'a'  'b'  'c'  'id'  'name'  'ok'  'x1'  'x2'  'x3'  ''  'a\0b'  '\255\128'  '__proto__'  'constructor'  'nan'  ' 0x1F'
text     <S>  <S>  <word>  <word>  <numeral>  KEYS[1]  ARGV[2]  (<text> .. <text>)  (<text> .. <number> .. <word>)  type(<any>)
text     tostring(<number>)  tostring(<test>)  string.sub(<text>, <small>, <small>)  (<text>):sub(<small>)  (<text>):upper()
text     string.format('%d:%s:%.2f', <number>, <text>, <number>)  (string.gsub(<text>, <pattern>, '%0-'))  (<word>):rep(<small>)
text     cmsgpack.pack(<any>)  cjson.encode(<record>)  table.concat({<text>, <number>, <text>}, <word>)  redis.sha1hex(<text>)
text     (('x'):rep(40) .. <N> .. 'y')  (string.match(<text>, <pattern>) or '')  struct.pack('>i4s', <small>, <word>)
pattern  'a'  '%d+'  '(.)(.)'  '^x'  '.-$'  '[^:]*:'
test     true  false  (<number> <order> <number>)  (<text> <order> <text>)  (<any> == <any>)  (<any> ~= <any>)  (not <any>)
test     (<test> and <test>)  (<test> or <test>)  (<number> <order> <number>)
order    <  <=  >  >=
index    <N>  <small>  <small>  <word>  <word>  <number>  <text>  <test>  #<T> + 1  'k' .. <N>
record   {}  {<number>, <text>}  {id = <number>, name = <text>, x1 = <test>}  {[<word>] = <record>, [<word>] = 1, [<small>] = 2}
table    {}  <record>  {<values>}  {<any>, nil, <any>, [<index>] = <any>}  {a = <any>, [<index>] = 1, [<small>] = 2, <values>}
table    cjson.decode(cjson.encode(<record>))  cmsgpack.unpack(cmsgpack.pack(<table>))  redis.call(<listing>)  {<ten>, <values>}
table    {<ten>, <ten>, <ten>, <ten>, <ten>, <ten>}  cjson.decode('{"a":null,"b":[1,null,2.5],"c":"\\u00e9"}')  {unpack(ARGV)}
ten      1, 2, nil, 4, 5, 6, 7, nil, 9, 10  a, b, c, 1, 2, 3, s, z, nil, nil
any      x  nil  <number>  <number>  <text>  <text>  <test>  <table>  <T>[<index>]  (<any> and <any>)  (<any> or <any>)  (<results>)
results  ...  <F>(<values>)  unpack(<T>)  unpack(<T>, <small>, <small>)  select(2, <values>)  next(<T>)  pcall(<F>, <values>)
results  table.remove(<T>)  table.remove(<T>, <small>)  redis.pcall(<command>)  redis.call(<command>)  assert(1, <values>)
values   x  <any>  <any>, <any>  <results>  <any>, <results>  <any>, <any>, <any>
counting 'incr', 'n'  'hset', 'h', <text>, <number>  'rpush', 'l', <text>, <text>  'ZADD', 'z', <small>, <text>  'sadd', 's', <word>
counting 'del', <key>  'exists', <key>, <key>  'pexpire', <key>, <small>  'append', KEYS[1], <word>  'hdel', 'h', <word>  'xlen', 'x'
listing  'hgetall', 'h'  'lrange', 'l', <small>, <small>  'zrange', 'z', 0, 3, 'withscores'  'hmget', 'h', <word>, <word>  'time'
listing  'smembers', 's'  'xrange', 'x', '-', '+', 'count', 2  'zpopmin', 'z'  'type', <key>  'spop', 's', 1
command  'ping'  <counting>  <counting>  <listing>  'set', KEYS[1], <text>  'get', KEYS[1]  'lpop', 'l'  'zscore', 'z', <word>
command  'xadd', 'x', 'maxlen', 9, '*', 'f', <text>  'publish', 'c', <text>  'select', 0  'select', 1  'rpoplpush', 'l', 'l'
key      'n'  'h'  'l'  'z'  's'  'x'  KEYS[1]
step     <N> = <N> + 1  <N> = <number>  <S> = <text>  <T> = <table>  x = <any>  <T>[<index>] = <any>  <T>[<index>] = <number>
step     <T>[<index>] = nil  table.insert(<T>, (<any>))  table.insert(<T>, <small>, <number>)  note(<values>)  note(<values>)
step     local <N> = <number>  local <S>, <T>, x = <text>, <table>  <N>, <T>[<N>], x = <number>, <values>  a, b = b, a
step     if <any> then <block> end  if <test> then <block> elseif <any> then <block> else <block> end  do <block> end
step     for <N> = <small>, <small> do <body> end  for <N> = 3, '1', -0.5 do <body> end  for a = 1, <small> do <T>[<index>] = a end
step     for k, x in pairs(<table>) do note(k); <body> end  for <N>, x in ipairs(<table>) do <body> end  note(#<T>)
step     for k in next, <T> do if <test> then <T>[k] = <any> end end  do local i = 0 while i < 3 and <any> do i = i + 1; <body> end end
step     do local i = 0 repeat local <N> = i; i = i + 1; <body> until i > 2 or <test> end  <F> = <function>  local <F> = <function>
step     later[#later + 1] = function() <N> = <N> + 1 return a, b, c, s end  redis.call(<command>)  note(redis.pcall(<command>))
step     note(({m = <function>}):m(<values>))  for x in (function(i) return function() i = i + 1 return t[i] end end)(0) do <body> end
step     later[#later + 1] = function() return (function() return a, b, c end)() end  redis.call(<command>)  <rare>
rare     x = nil  redis.setresp(3)  note(getmetatable(t))  error(<text>)  note(<any> + <any>)  redis.call('lpush', <key>, <any>)
rare     note(redis.pcall('incr', <key>))  note(pcall(redis.call, 'incr', <key>))  redis.log(redis.LOG_WARNING, <text>)  y = 1
rare     note(redis.call('copy', 'long', 'copy', 'replace'))  note(pcall(redis.call, 'lpos', 'long', 'none'))  math.floor = math.ceil
rare     note(redis.acl_check_cmd('get', <key>))  for i = 1, 300 do x = s .. i .. ('y'):rep(33) end  note(redis.pcall('nope'))
rare     for i = 1, 100 * <small> do t[i] = i end  x = #table.concat({ARGV[3], ARGV[3]})  note(ARGV[3] < ARGV[3] .. 'a')
rare     for i = 1, 50 do x = {ARGV[3]:sub(i, 200)} end  for i = 1, 1000 * <small> do end  math.randomseed(<small>)
block    <step>;  <step>; <step>;  <step>; <step>; <step>;
body     <block>  <block> if <test> then break end <block>  <block> if <N> == 3 then return <values> end
function function(...) return ... end  function(x, ...) local f, g, _ = note, note, ...; <block> return <values> end
result   {}  <any>  {ok = <text>}  {map = <T>}  {set = <record>}  {double = <number>}  redis.error_reply(<text>)  <T>
`;

const ALTERNATIVES = new Map<string, string[]>();
for (const line of GRAMMAR.trim().split('\n')) {
  const kind = line.split(' ', 1)[0]!;
  ALTERNATIVES.set(kind, [...(ALTERNATIVES.get(kind) ?? []), ...line.slice(kind.length).trim().split(/ {2,}/)]);
}

/** MessagePack shows exact numbers, and the order of a table's keys. */
const PROGRAM = `local a, b, c, s, z, t, u, x = 1, 2, 3, 's', 'z', {}, {1, 2, 3}
local notes, later = {}, {}
local function note(...) notes[#notes + 1] = cmsgpack.pack(0, ...) return ... end
local f, g = note, function() end
note((function(...) local _ = ...; <block> <block> <block> end)(1, nil, 'v'))
for _, each in ipairs(later) do note(each()) end
note(a, b, c, s, z, t, u, #t, #u, x)
-- Some runs are not short, and so are charged by their exact steps.
if <small> == 33 then x = ('x'):rep(1.5e6) end
return {notes, <result>}`;

/** These have no recursion to end. */
const SIMPLE_KINDS: ReadonlySet<string> = new Set('N S T F small literal sign numeral word order key'.split(' '));

/** Makes Lua programs with loops, closures, tables and commands. They take one key and three arguments. */
export class RandomPrograms {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  next(): string {
    return this.#expand(PROGRAM, 3 + (this.#random.uint32() % 6));
  }

  #expand(code: string, depth: number): string {
    return code.replaceAll(/<(\w+)>/g, (_, kind: string) => {
      const alternatives = ALTERNATIVES.get(kind)!;
      const chosen = depth > 0 || SIMPLE_KINDS.has(kind) ? this.#random.uint32() % alternatives.length : 0;
      return this.#expand(alternatives[chosen]!, depth - 1);
    });
  }
}
