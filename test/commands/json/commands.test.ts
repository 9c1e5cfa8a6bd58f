import { describe, expect, it } from 'vitest';
import { SLOW } from '../../support/long.ts';
import { ModuleReplica } from '../modules/module-replica.ts';

const DOCUMENT = '{"n":1,"s":"é","t":true,"a":[1,2.0,{"n":2.5}],"o":{}}';

function withDocument(text = DOCUMENT): ModuleReplica {
  const replica = new ModuleReplica();
  expect(replica.call('JSON.SET k $', text)).toBe('+OK');
  return replica;
}

describe('A document', () => {
  it.each([
    [' { "2" : 1, "b":[ ], "1":null }\n', '{"2":1,"b":[],"1":null}'],
    ['[9223372036854775807,-9223372036854775808,18446744073709551615]', undefined],
    [
      '[1,1.0,1.50,1E2,-0,1e16,0.000001,18446744073709551616]',
      '[1,1.0,1.5,100.0,-0.0,1e16,1e-6,1.8446744073709552e19]',
    ],
    [String.raw`"\u00e9\/\ud83d\ude00\u000A\u0001"`, String.raw`"é/😀\n\u0001"`],
    [String.raw`{"a":1,"b":2,"\u0061":[3]}`, '{"a":[3],"b":2}'],
  ])('%s is returned in canonical form', (text, canonical) => {
    expect(withDocument(text).call('JSON.GET k')).toBe(canonical ?? text);
  });

  it('keeps its expiry when the root is replaced, and is deleted with its last member', () => {
    const replica = withDocument();
    const lines = ['EXPIRE k 9', 'JSON.SET k $ {"a":1}', 'TTL k', 'JSON.DEL k $.a', 'EXISTS k'];
    expect(lines.map(line => replica.call(line))).toEqual([':1', '+OK', ':9', ':1', ':0']);
  });

  it('is merged at nested matches', () => {
    const replica = withDocument('{"a":{"a":{"x":1},"x":2}}');
    replica.call('JSON.MERGE k $..a {"x":null,"y":3}');
    expect(replica.call('JSON.GET k')).toBe('{"a":{"a":{"y":3},"y":3}}');
  });
});

it.each(
  [
    ['JSON.GET k $', `[${DOCUMENT}]`],
    ['JSON.GET k $..n', '[1,2.5]'],
    ['JSON.GET k a[-1].n', '2.5'],
    ['JSON.GET k n .s', '{"n":1,".s":"é"}'],
    ['JSON.GET k n $.x', '{"n":[1],"$.x":[]}'],
    ['JSON.GET k $.a[::-2]', '[{"n":2.5},1]'],
    ["JSON.GET k $['t','n']", '[true,1]'],
    ['JSON.GET k $.a[?(@==2||@.n>$.n)]', '[2.0,{"n":2.5}]'],
    ['JSON.GET k $[?@[*]==2][0]', '[1]'],
    ['JSON.GET k $[?@[*]!=2]', '[1,"é",true,{}]'],
    ['JSON.GET k $.a[?@<$..n]', '[1,2.0]'],
    ['JSON.GET k $[?@=~"(?i)É"&&!(length(@)>1)]', '["é"]'],
    ['JSON.GET k INDENT > NEWLINE / SPACE _ $["o","a"]', '[/>{},/>[/>>1,/>>2.0,/>>{/>>>"n":_2.5/>>}/>]/]'],
    ['JSON.GET k .x', '-ERR Path does not exist'],
    ['JSON.GET k FORMAT EXPAND $.a', '-ERR FORMAT argument is not supported on RESP2', '*1 *1 *3 :1 ,2 %1 n ,2.5'],
    ['JSON.GET string', '-Existing key has wrong Redis type'],
    ['JSON.MGET k string missing $.n', '*3 [1] $-1 $-1', '*3 [1] _ _'],
    ['JSON.TYPE k $.a[*]', '*3 integer number object', '*1 *3 integer number object'],
    ['JSON.STRLEN k $["s","n"]', '*2 :2 $-1', '*2 :2 _'],
    ['JSON.ARRLEN k a', ':3'],
    ['JSON.OBJLEN k a', '-WRONGTYPE wrong type of path value - expected object'],
    ['JSON.OBJKEYS k', '*5 n s t a o'],
    ['JSON.ARRINDEX k a 2', ':-1'],
    ['JSON.ARRINDEX k a {"n":2.5} -2', ':2'],
    ['JSON.RESP k a', '*4 +[ :1 2 *3 +{ n 2.5', '*4 +[ :1 ,2 *3 +{ n ,2.5'],
    ['JSON.DEBUG MEMORY k t', ':4'],
    ['JSON.NUMINCRBY k n 0', '1', '*1 :1'],
    ['JSON.NUMINCRBY k $.a[1,0] 9223372036854775807', '-ERR numeric overflow'],
    ['JSON.SET k $.n 2 NX', '$-1', '_'],
    ['JSON.SET k $.x 2 XX', '$-1', '_'],
    ['JSON.SET k $.x.y 2', '$-1', '_'],
    ['JSON.SET k $ [1,', '-ERR EOF while parsing a value at line 1 column 3'],
    ['JSON.SET k $ [65520] FPHA FP16', '-ERR value out of range for F16 at line 1 column 7'],
    ['JSON.MSET k $.n 2 missing $.n 2', '-ERR new objects must be created at the root'],
    ['JSON.ARRINSERT k a 4 0', '-ERR index out of bounds'],
    ['LLEN k', '-WRONGTYPE Operation against a key holding the wrong kind of value'],
    ['TYPE k', '+ReJSON-RL'],
    ['SCAN 0 TYPE ReJSON-RL', '*2 0 *1 k'],
  ].map(([line, resp2, resp3]) => [line!, resp2, resp3 ?? resp2] as const),
)('%s replies %s, and changes nothing', (line, resp2, resp3) => {
  const replica = withDocument();
  replica.call('SET string x');
  expect(replica.call(line)).toBe(resp2);
  replica.protocol = 3;
  expect(replica.call(line)).toBe(resp3);
  expect(replica.call('JSON.GET k')).toBe(DOCUMENT);
});

it.each([
  ['JSON.SET k o.x [0.123456789,1] FPHA FP32', '+OK', 'o', '{"x":[0.12345679,1.0]}'],
  ['JSON.MSET k o.x 1 k o.y 2', '+OK', 'o', '{"x":1,"y":2}'],
  ['JSON.MSET k $.a[?@==1] 222 k $.a[?@<3] 7', '+OK', 'a', '[7,7,{"n":2.5}]'],
  ['JSON.MSET k $ {"a":[{"n":0}],"n":0} k $..n 7', '+OK', '.', '{"a":[{"n":0}],"n":7}'],
  ['JSON.MSET k a [] k a[1] 5 k n 7', '$-1', '$["a","n"]', '[[],7]'],
  ['JSON.MSET k o.x {} k o.x.y 1 k o.x 2', '$-1', 'o', '{"x":{}}'],
  ['JSON.MERGE k a[2] {"n":null,"m":{"x":null,"y":[null]}}', '+OK', 'a[2]', '{"m":{"y":[null]}}'],
  ['JSON.FORGET k $.a..*', ':3', 'a', '[]'],
  ['JSON.CLEAR k $.*', ':2', '$.*', '[0,"é",true,[],{}]'],
  ['JSON.NUMINCRBY k $.a[*] 1', '[2,3.0,null]', '$.a[:2]', '[2,3.0]'],
  ['JSON.NUMMULTBY k ..n 2', '5.0', '$..n', '[2,5.0]'],
  ['JSON.NUMPOWBY k a[1] 5', '32.0', 'a[1]', '32.0'],
  ['JSON.TOGGLE k t', 'false', 't', 'false'],
  ['JSON.STRAPPEND k $.s "\\n"', '*1 :3', 's', '"é\\n"'],
  ['JSON.ARRAPPEND k a 3 4', ':5', '$.a[3:]', '[3,4]'],
  ['JSON.ARRINSERT k a -3 0', ':4', '$.a[:2]', '[0,1]'],
  ['JSON.ARRPOP k a 99', '{"n":2.5}', 'a', '[1,2.0]'],
  ['JSON.ARRTRIM k a 1 -2', ':1', 'a', '[2.0]'],
])('%s replies %s', (line, reply, path, value) => {
  const replica = withDocument();
  expect([replica.call(line), replica.call('JSON.GET k', path)]).toEqual([reply, value]);
});

describe('Limits', () => {
  const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

  it('apply to the result of a change', () => {
    expect(withDocument(nested(128)).call('JSON.ARRAPPEND k $..* []')).toBe('-ERR recursion limit exceeded');
    expect(withDocument().call('JSON.SET k $.n', nested(128))).toBe('-ERR recursion limit exceeded');
    const replica = withDocument(`[${'0,'.repeat(999)}0]`);
    expect(replica.call('JSON.SET k $[*]', `"${'x'.repeat(70_000)}"`)).toMatch('at most 67108864 bytes');
    replica.limitBytes = 100_000;
    expect(replica.call('JSON.STRAPPEND k $[*] "x"')).not.toMatch('OOM');
    expect(replica.call('JSON.SET k $[*]', `"${'x'.repeat(200)}"`)).toMatch(/^-OOM/);
    replica.limitBytes = 1;
    expect(replica.call('JSON.ARRPOP k')).toBe('0');
  });

  it('stop an exponential path, which yields until then', SLOW, () => {
    const replica = withDocument(nested(128));
    expect(replica.call('JSON.DEL k', `$${'..[?@'.repeat(30)}.x${']'.repeat(30)}`)).toMatch(
      /^-ERR the command needs more/,
    );
    expect(replica.slices).toBeGreaterThan(40);
  });

  it.each([
    ['(a+)+$', '[]'],
    ['(', '[]'],
    ['a{900}', 'too complex'],
    ['((a{9}){99}){99}', 'too many repetitions'],
  ])('bound the regular expression %s', (pattern, reply) => {
    expect(withDocument(`["${'a'.repeat(10_000)}b"]`).call(`JSON.GET k $[?@=~"${pattern}"]`)).toContain(reply);
  });
});
