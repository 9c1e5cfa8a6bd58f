import { SeededRandom } from '../../src/lib/seeded-random.ts';

/**
 * Kinds of Lua expressions, each followed by alternatives separated by two spaces. `<kind>` stands for another random
 * expression. The first alternative of a kind ends the recursion.
 */
const GRAMMAR = String.raw`
integer      0  1  2  3  -1  -2  5  7  31  32  255  300
large        2^31 - 1  2^31  2^31 + 1  2^32 - 1  2^32  2^32 + 2  2^53 - 1  2^53  2^62  2^63  2^64  1e14  1e15  1e16  1e21
large        1e100  123456789012  1790000000123  99999999999999  12345678901234567890
odd          0.5  -0  1.5  2.5  -0.5  -2.5  0.1  1/3  -2/3  1e-5  1e-7  1.00006103515625  3.99  0/0  1/0  -1/0  math.pi
odd          5e-324  123456.789  0.30000000000000004  1e-10  33.3  1.7976931348623157e308  2^-14 + 1  1.00000762939453125
number       1  <integer>  <integer>  <large>  -(<large>)  <odd>  <odd>  <large> / <integer>  <odd> * <large>
text         ''  'a'  'abc'  'hello world'  'a,b,,c'  'key = value'  'ABC def'  'Straße 日本 😀'  '\0a\255'  'a\0b'  '%d %s'
text         '\127\128\159\r\n\t'  '(x) [y] {z}'  ('xyz'):rep(<integer>)  <text> .. <text>  <numeral>  tostring(<number>)
numeral      '10'  '-7'  ' 12 '  '0x1F'  '1e3'  '1 2'  'inf'  'nan'  '.5'  '5.'  '1e'  '+3'  '1\0'  '0x1p4'  '-0'  'ff'
numeral      '4294967296'  '9223372036854775808'  'ffffffffffffffffff'  '\t7\n'  '--1'  '- 1'  '0b1'  '1e400'  '01'  '7z'
table        {}  {1, 2, 3}  {'b', 'a', 'c'}  {a = 1}  {a = <any>, b = <any>}  {<any>, <any>, <any>}  {1, nil, 3}  {[1.5] = 1}
table        {[0] = 1}  {[-1] = 1}  {[12] = 1}  {[5] = 1, [3] = 2}  {{}, {{}}}  {[true] = 1}  {[<number>] = <any>}
table        {<number>, <number>, <number>, <number>}  {<text>, <text>, <text>}  {[2^31] = 1}  {1, 2, [2^32 + 3] = 3}
any          nil  true  false  cjson.null  <number>  <number>  <text>  <text>  <table>  <call>  function() return 1 end
pattern      'a'  '.'  '%a+'  '%d*'  '(%w+)'  '(%w+) = (%w+)'  '^%s*(.-)%s*$'  '[^,]*'  '%b()'  '%f[%w]%w+'  '()'  '(.)%1'
pattern      '[a-c]'  '%z'  '[\128-\255]+'  '%'  '[a'  '(a'  'a)'  '%1'  ''  '.-$'  '%c'  '%p'  '%u%l*'  '%x+'  '[%]]'  '[]]'
pattern      '^'  '$'  '%bx'  '%f'  'a?b?c?'  '[%a_][%w_]*'  '[^%s]+'  '(()(a))'  'l+'  '%S-l'  '[a-]'  '[^]'  'b*'
replacement  'x'  '%0%0'  '%1'  '%2'  '<%1>'  '%%'  '%'  ''  {a = 'A', b = 2, c = false}  string.upper  5  {}
replacement  function(a) return a .. a end  function() end  function() return {} end  function(a, b) return b end
format       '<item>'  '<item>'  '<item> <item>'  '<item>|%%|<item>'  <text>
item         %d  %<flags><width><precision><letter>
flags        -  +  #  0  -0  +0  #0  ------
precision    .  .0  .1  .3  .14  .17  .20  .99  .100
width        1  5  12  25  99  100
letter       d  d  d  i  u  o  x  X  c  e  E  f  f  g  g  G  q  s  s  s  a  l  z
layout       'i'  '<order><field>'  '<order><field><field>'  '<order><field> <order><field><field>'
order        <  >  !  !4  !8  !3  =
field        i  b  B  h  H  l  L  T  f  d  x  s  I  i3  I8  i7  I16  c  c0  c3  Bc0  z
json         '1'  '<value>'  '<value>'  '[<value>,<value>]'  '{"<name>":<value>,"<name>":<value>}'  ' [ <value> ] '  ''
json         '<value> <value>'  '[<value>'  '[<value>,]'  '{"a" <value>}'  '{<value>:1}'  '<value>]'  ('['):rep(<integer>)
value        0  -0  1.5  1e3  1E+2  -1.25e-3  01  +1  1.  .5  -  1e  0x1F  -0x1f  0x1.8p1  0x  inf  -inf  Infinity  nan
value        infinit  9007199254740993  1e400  123456789012345678901234567890  true  false  null  tru  nul  True  ""  "a"
value        "<name>"  "<escape>"  "<escape><escape>"  [<value>]  {"a":<value>}  [1,2,3]  "  x  \0  "\0"  "a\nb"  \n1  \v1  {}
name         a  b  id  1  ä  日本
escape       \\n  \\/  \\"  \\\\  \\b\\f\\r\\t  \\u0041  \\u00e9  \\u20AC  \\u0000  \\x  \\ud83d\\ude00  \\ud83d  \\ude00
escape       \\ud83dx  \\ud83d\\u0041  \\u12  \\uzzzz  \\U0041  \\uDBFF\\uDFFF  \\
packed       cmsgpack.pack(1)  cmsgpack.pack(<any>)  cmsgpack.pack(<any>, <any>)  cmsgpack.pack(<table>)  '<byte>'
packed       '<byte><byte><byte>'  '<byte><byte>' .. cmsgpack.pack(<any>)  cmsgpack.pack(<table>):sub(1, -2)
packed       struct.pack(<layout>, <any>, <any>)
byte         \0  \1  \127  \128  \129  \130  \144  \145  \147  \160  \163  \192  \193  \194  \195  \196  \199  \202  \203  \204
byte         \205  \206  \207  \208  \209  \210  \211  \217  \218  \219  \220  \222  \224  \255
order_of     nil  function(a, b) return a > b end  function(a, b) return type(a) < type(b) end
command      'get'  'SET'  'incr'  'ping'
base         2  8  10  16  36  1  37
operator     +  -  *  /  %  ^  ..  ==  ~=  <  <=  >  >=  and  or
operation    1 + 1  <any> <operator> <any>  <number> <operator> <number>  <text> <operator> <text>  -<any>  #<any>  not <any>
call         tostring(1)  <function>  <function>  <function>  <function>  <operation>  <block>
block        (function(t) table.sort(t, <order_of>) return t end)(<table>)
block        (function(t) table.insert(t, <integer>, <any>) return t end)(<table>)
block        (function(t) for a, b in string.gmatch(<text>, <pattern>) do t[#t + 1] = {a, b} end return t end)({})
block        (function(t) for i, each in ipairs(t) do t[i] = type(each) end return t end)(<table>)
block        (function(t) for i = <integer>, 9, <odd> do t[#t + 1] = i if i > 99 or #t > 9 then break end end return t end)({})
block        (function(...) return select('#', ...), ... end)(<call>)
block        coroutine.wrap(function(...) local a = coroutine.yield(...) return a, <call> end)(<any>, <any>)
block        (function(...) math.randomseed(<number>) return math.random(...), math.random() end)(<number>, <number>)
block        (function() math.randomseed(<integer>) return math.random(<any>), math.random(<number>, <number>, 1) end)()
block        xpcall(function() return <call> end, function(e) return type(e), type(e) == 'table' and e.err or e end)
block        (function() redis.setresp(3) return redis.pcall(<command>, <any>), <call> end)()
block        (function(x) return x.a.b end)(<any>)  (function(x) return x() end)(<any>)  (function(x) x[<any>] = 1 return x end)(<any>)
block        (function(x, y) return x:rep(2), y:upper(), x:sub(y) end)(<any>, <any>)  pcall(<any>, <any>)  assert(pcall(<any>))
block        load((function(n) return function() n = n + 1 return ({'return ', <text>})[n] end end)(0))
block        loadstring(<text>)  loadstring('return ' .. <text>)  setmetatable({}, {__index = function(_, k) return k end})[<any>]
reply        {ok = <text>}  {err = <text>}  {double = <number>}  {big_number = <text>}  {map = <table>}  {set = <table>}
reply        {verbatim_string = {format = <text>, string = <text>}}  {<reply>, <any>}  {ok = <any>}  <number>  <table>
`;

/** Functions with the kinds of their arguments. A `!` marks functions that always get arguments of those kinds. */
const FUNCTIONS = `
string.byte text number number
string.char integer integer
string.char number
string.find text pattern number any
string.find text pattern
string.format format any any
string.format format number number
string.format format text number
string.gsub text pattern replacement number
string.gsub text pattern replacement
string.len text
string.lower text
string.match text pattern number
string.match text pattern
string.rep text! integer!
string.reverse text
string.sub text number number
string.upper text
table.concat table text number number
table.concat table text
table.getn table
table.maxn table
table.remove table number
tonumber numeral base
tonumber text
tonumber numeral
tostring number!
type any
select number any any any
unpack table number number
rawequal any any
rawget table any
next table
ipairs table!
assert any text
error text! integer
math.abs number
math.ceil number
math.floor number
math.fmod number! number!
math.frexp integer!
math.ldexp number! integer
math.max number number number
math.min number number
math.modf number
math.sqrt number
math.exp number
math.pow number! number!
math.deg number
math.rad number
table.foreachi table any
table.setn table number
string.gfind text pattern
collectgarbage text
getmetatable any
rawset table! any any
cjson.encode any
cjson.encode table
cjson.decode json
cjson.encode_sparse_array any number number
cjson.encode_max_depth number
cjson.decode_max_depth number
cjson.encode_number_precision number
cjson.encode_invalid_numbers any
cjson.decode_invalid_numbers any
cjson.encode_keep_buffer any
cmsgpack.pack any any
cmsgpack.pack table
cmsgpack.unpack packed
cmsgpack.unpack_one packed number
cmsgpack.unpack_limit packed number number
struct.pack layout any any any
struct.pack layout number number number
struct.unpack layout packed number
struct.size layout
bit.tobit number
bit.bnot number
bit.band number number number
bit.bor number number
bit.bxor number number
bit.lshift number number
bit.rshift number number
bit.arshift number number
bit.rol number number
bit.ror number number
bit.bswap number
bit.tohex number! integer!
redis.sha1hex any
redis.error_reply text
redis.status_reply text
redis.setresp number
redis.log number text
redis.set_repl number
redis.acl_check_cmd command! any
redis.call command any any
redis.call command any
redis.pcall command any
redis.pcall text! any
`;

/** In Redis these settings hold for all scripts that follow. */
const RESET = `cjson.encode_max_depth(1000) cjson.decode_max_depth(1000) cjson.encode_number_precision(14)
cjson.encode_sparse_array(false, 2, 10) cjson.encode_invalid_numbers(false) cjson.decode_invalid_numbers(true)
cjson.encode_keep_buffer(true)
`;

/** Writes all that the expression returns, or its error, as text. */
const SHOW = `local function show(v)
  if type(v) == 'number' then return ('%.17g'):format(v) end
  if type(v) ~= 'table' then return type(v) == 'function' and 'function' or tostring(v) end
  local t = {}
  for k, w in pairs(v) do t[#t + 1] = show(k) .. '=' .. show(w) end
  return '{' .. table.concat(t, ' ') .. '}'
end
local function showAll(...)
  local t = {}
  for i = 1, select('#', ...) do t[i] = show((select(i, ...))) end
  return t
end
`;

const MAX_DEPTH = 5;

const ALTERNATIVES = new Map<string, string[]>();
for (const line of GRAMMAR.trim().split('\n')) {
  const [kind, ...alternatives] = line.split(/ {2,}/);
  ALTERNATIVES.set(kind!, [...(ALTERNATIVES.get(kind!) ?? []), ...alternatives]);
}

const CALLS = FUNCTIONS.trim()
  .split('\n')
  .map(line => line.split(' ') as [string, ...string[]]);

/** Makes small scripts from one seed. */
export class RandomScripts {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  next(): string {
    if (this.#below(5) === 0) return `${RESET}return ${this.#expression('reply', 0)}`;
    const expression = this.#expression('call', 0);
    // Redis 7.2 sends the line break in an uncaught error as it is, which breaks the protocol.
    if (this.#below(5) === 0 && !expression.includes('\\r\\n')) return `${RESET}return ${expression}`;
    return `${RESET}${SHOW}return showAll(pcall(function() return ${expression} end))`;
  }

  #expression(kind: string, depth: number): string {
    if (kind === 'function') return this.#call(depth);
    // These may be missing.
    if (['flags', 'width', 'precision', 'order'].includes(kind) && this.#below(2) === 0) return '';
    const alternatives = ALTERNATIVES.get(kind)!;
    const chosen = depth > MAX_DEPTH ? alternatives[0]! : this.#pick(alternatives);
    return chosen.replaceAll(/<(\w+)>/g, (whole, name: string) =>
      name === 'function' || ALTERNATIVES.has(name) ? this.#expression(name, depth + 1) : whole,
    );
  }

  /** A call, a quarter of them with an argument too few, too many, or of another type. */
  #call(depth: number): string {
    const [name, ...kinds] = this.#pick(CALLS);
    const args = kinds.map(kind => this.#expression(kind.replace('!', ''), depth + 1));
    const at = this.#below(kinds.length);
    const isFree = !kinds.some(kind => kind.endsWith('!'));
    if (isFree && this.#below(4) === 0) {
      const fault = this.#below(3);
      if (fault === 0) args.length = at;
      else if (fault === 1) args[at] = this.#expression('any', depth + 1);
      else args.push(this.#expression('any', depth + 1));
    }
    return `${name}(${args.join(', ')})`;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#below(items.length)]!;
  }

  #below(limit: number): number {
    return this.#random.uint32() % limit;
  }
}
