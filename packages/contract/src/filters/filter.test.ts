/** Tests the filter language by example. The fuzz target `filters` compares the matcher with a plain one. */
import { expect, test } from "vitest";
import { compileFilter } from "./filter.ts";
import { FilterError } from "./filter-error.ts";
import { FilterInput } from "./filter-input.ts";

const onBody = (policy: unknown) => compileFilter(JSON.stringify(policy), "body");
const inputOf = (body: unknown) => new FilterInput(JSON.stringify(body), []);
const matches = (policy: unknown, body: unknown) => onBody(policy).matches(inputOf(body));
const times = <T>(length: number, make: (i: number) => T) =>
  Array.from({ length }, (_, i) => make(i));
const keys = (count: number, name = "k") =>
  Object.fromEntries(times(count, (i) => [`${name}${i}`, [1]]));

test.each<[unknown, unknown[], unknown[]]>([
  ["a", ["a", ["b", ["a"]]], ["A", undefined, [], { a: "a" }]],
  [1.5, [1.5, 1.500001], ["1.5", 1.50001]],
  [false, [false], ["false", 0, null]],
  [null, [null], [undefined, "null"]],
  [{ prefix: "ab" }, ["ab", ["aa", "abc", "b"]], ["a", ["aa", "b"], 1]],
  [{ suffix: ".png" }, ["a.png"], ["a.png.gz", "gnp."]],
  [{ "equals-ignore-case": "Müller" }, ["MÜLLER"], ["Müllers"]],
  [{ wildcard: "ab*b*ba" }, ["abbba", "ab-b-ba"], ["abba", "aba", 1]],
  [{ wildcard: "a.c" }, ["a.c"], ["abc", "a.cd"]],
  [{ "anything-but": ["a", 1] }, ["b", "1", ["a", "b"]], ["a", ["a", 1], undefined]],
  [{ "anything-but": { prefix: "a" } }, ["b", ["a", "b"], 1], [["a", "ab"], undefined]],
  [{ "anything-but": { suffix: "ab" } }, ["ba"], ["cab"]],
  [{ "anything-but": { wildcard: "a*" } }, ["ba"], ["ab", undefined]],
  [{ numeric: [">", 0, "<=", 5] }, [5, [-1, 3, 10]], [0, "3", [-1, 10]]],
  [{ numeric: ["<", 0] }, [-1e12], [0, null]],
  [{ numeric: ["=", 3] }, [3], [3.1]],
  [{ cidr: "10.0.0.0/23" }, ["10.0.1.255"], ["10.0.2.0", "10.0.0", "a00::", "10.0.0.256"]],
  [
    { cidr: "2001:db8::/32" },
    ["2001:DB8::1", "2001:db8::1.2.3.4"],
    ["2001:db9::", "2001:db8::1::"],
  ],
  [{ exists: true }, [0, false, "a"], [undefined, null, "", [], { a: 1 }]],
  [{ exists: false }, [undefined, [], { a: 1 }], [0, null]],
])("%j matches %j but not %j", (condition, accepted, rejected) => {
  const matching = [...accepted, ...rejected].filter((key) =>
    matches({ key: [condition] }, { key, other: 1 }),
  );
  expect(matching).toEqual(accepted);
});

test("dots equal nesting on either side, and the keys under an array match independently", () => {
  expect(matches({ "a.b": { c: [1] } }, { a: [{ "b.c": 1 }] })).toBe(true);
  expect(matches({ a: { x: [1], y: [2] } }, { a: [{ x: 1 }, { y: 2 }] })).toBe(true);
  expect(matches({ constructor: { name: ["Object"] } }, { a: 1 })).toBe(false);
});

test("$or needs one alternative besides its siblings, and may nest", () => {
  const policy = { a: [1], $or: [{ b: [1] }, { c: { $or: [{ d: [1] }, { e: [1] }] } }] };
  const bodies = [{ a: 1, b: 1 }, { a: 1, c: { e: 1 } }, { a: 1, e: 1 }, { b: 1 }];
  expect(bodies.map((body) => matches(policy, body))).toEqual([true, true, false, false]);
});

test("only the empty filter matches a body that is empty or not an object", () => {
  for (const body of [{}, [{ b: 1 }], "text"]) {
    expect([matches({}, body), matches({ a: [{ exists: false }] }, body)]).toEqual([true, false]);
  }
});

test.each([
  ["String", "5", "5", true],
  ["String", "5", 5, false],
  ["Number.java.lang.Long", "0.5e1", 5, true],
  ["String.Array", '["a", 5]', 5, true],
  ["String.Array", "true", true, true],
  ["String.Array", "[", "[", false],
  ["Binary", "a", { exists: true }, false],
])("a %s attribute %s against %j gives %s", (dataType, text, condition, expected) => {
  const filter = compileFilter(JSON.stringify({ "a.b": [condition] }), "attributes");
  for (const value of [text, new TextEncoder().encode(text)]) {
    expect(filter.matches(new FilterInput("", [{ name: "a.b", dataType, value }]))).toBe(expected);
  }
});

test("a mismatch names the key, its value and the conditions", () => {
  const filter = onBody({ a: [1], b: [2], $or: [{ c: ["x"] }, { d: ["y"] }] });
  expect(filter.mismatches(inputOf({ a: "1", b: 2, d: { e: 1 } }))).toEqual([
    'the property "a" is "1", but must match [1]',
    'no alternative of "$or" matches (the property "c" is missing, but must match ["x"]; ' +
      'the property "d" is an object, but must match ["y"])',
  ]);
});

test.each([
  "[]",
  "{",
  '{"a":"b"}',
  '{"a":[]}',
  '{"a":{}}',
  '{"a":[[1]]}',
  '{"a":[{}]}',
  '{"a":[1e10]}',
  '{"a":[{"toString":1}]}',
  '{"a":[{"prefix":"a","suffix":"b"}]}',
  '{"a":[{"prefix":["a"]}]}',
  '{"a":[{"exists":"true"}]}',
  '{"a":[{"cidr":"10.0.0.0"}]}',
  '{"a":[{"cidr":"10.0.0.0/33"}]}',
  '{"a":[{"anything-but":[]}]}',
  '{"a":[{"anything-but":null}]}',
  '{"a":[{"numeric":[">","1"]}]}',
  '{"a":[{"numeric":["<",5,">",0]}]}',
  '{"a":[{"numeric":[">=",1,"<=",1]}]}',
  '{"$or":[{"a":[1]}]}',
])("%s is refused", (policy) => {
  expect(() => compileFilter(policy, "body")).toThrow(FilterError);
});

test("a filter on attributes cannot be nested", () => {
  expect(() => compileFilter('{"a":{"b":[1]}}', "attributes")).toThrow("nested");
});

test.each<[string, number, (n: number) => unknown]>([
  ["keys", 5, keys],
  ["keys", 4, (n) => ({ a: [1], $or: [keys(4, "x"), keys(n)] })],
  ["combinations", 25, (n) => ({ a: [1, 2, 3], b: { c: times(n, String) } })],
  ["combinations", 150, (n) => ({ $or: times(n, (i) => ({ a: [i] })) })],
  ["points", 10, (n) => ({ a: times(n, (i) => ({ wildcard: `${i}*` })) })],
  ["stars", 3, (n) => ({ a: [{ wildcard: "a*".repeat(n) }] })],
  ["bytes", 131_067, (n) => ({ a: ["ü".repeat(n)] })],
])("the limit on %s is exact (%i)", (what, limit, policyOf) => {
  expect(() => onBody(policyOf(limit))).not.toThrow();
  expect(() => onBody(policyOf(limit + 1))).toThrow(what);
});

test("deep nesting does not overflow the stack", () => {
  const arrays = `{"a":${"[".repeat(50_000)}1${"]".repeat(50_000)}}`;
  expect(onBody({ a: [1] }).matches(new FilterInput(arrays, []))).toBe(true);
  for (const policy of [arrays, `${'{"a":'.repeat(30_000)}[1]${"}".repeat(30_000)}`]) {
    expect(() => compileFilter(policy, "body")).toThrow(FilterError);
  }
});

test("a wildcard matches a long array exactly if it matches one of its elements", () => {
  const a = [7, null, "x😀", ...times(200, (i) => `x${i * 7}y`)];
  const parts = ["", "x", "x14", "4y", "99", "x7y", "😀"];
  const pairs = parts.flatMap((start) => parts.map((end) => [start, end]));
  const [whole, elements] = [inputOf({ a }), a.map((each) => inputOf({ a: each }))];
  for (const wildcard of pairs.flatMap((pair) =>
    ["", "*", "*13*"].map((star) => pair.join(star)),
  )) {
    const filter = onBody({ a: [{ wildcard }] });
    expect(filter.matches(whole), wildcard).toBe(elements.some((each) => filter.matches(each)));
  }
});
