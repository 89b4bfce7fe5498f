/** Fuzzes the parser and the matcher of subscription filters. */
import { encodeUtf8 } from "@kqueuey/base";
import {
  compileFilter,
  type Filter,
  FilterError,
  FilterInput,
  type FilterScope,
} from "@kqueuey/contract";
import { mutateJson } from "../mutate-json.ts";
import { matchesPlainly } from "../plain-filter.ts";
import { ensure, type Target } from "../target.ts";

const decoder = new TextDecoder();

/** The `filters` fuzz target. Its input is a policy, a line feed and a message body. */
export const filters: Target = {
  name: "filters",
  property: "A filter compiles or fails with a FilterError, and matches what a plain matcher does.",
  smokeInputs: 4_000,
  open: () => ({
    samples: SAMPLES.map((pair) => encodeUtf8(pair.map((part) => JSON.stringify(part)).join("\n"))),
    mutate: (input, mutator) => {
      const parts = decoder.decode(input).split("\n");
      const index = mutator.random.between(0, parts.length - 1);
      const bytes = encodeUtf8(parts[index] ?? "");
      const structured =
        mutator.random.between(0, 1) === 0 ? mutateJson(bytes, mutator) : undefined;
      parts[index] = decoder.decode(structured ?? mutator.bytes(bytes));
      return encodeUtf8(parts.join("\n"));
    },
    run,
  }),
};

function run(bytes: Uint8Array): void {
  const [policy = "", body = ""] = decoder.decode(bytes).split("\n");
  const attributes = ["String.Array", "Number", "String"].map((dataType) => ({
    name: "a",
    dataType,
    value: body,
  }));
  const input = new FilterInput(body, attributes);
  for (const scope of ["attributes", "body"] as const) {
    const filter = compile(policy, scope);
    if (filter === undefined) continue;
    const matches = filter.matches(input);
    ensure(
      matches === (filter.mismatches(input).length === 0),
      "the reasons contradict the result",
    );
    if (scope === "body")
      ensure(matches === matchesPlainly(policy, body), "the plain matcher disagrees");
  }
}

function compile(policy: string, scope: FilterScope): Filter | undefined {
  try {
    return compileFilter(policy, scope);
  } catch (error) {
    if (error instanceof FilterError) return undefined;
    throw error;
  }
}

const CONDITIONS: readonly unknown[] = [
  ...["ab", 1.5, true, null],
  ...[{ prefix: "ab" }, { suffix: "ba" }, { wildcard: "ab*b*ba" }].flatMap((each) => [
    each,
    { "anything-but": each },
  ]),
  { "anything-but": ["ab", 1.5] },
  { "equals-ignore-case": "AB" },
  { numeric: [">", 1, "<=", 5] },
  { numeric: ["<", 1.5] },
  { exists: true },
  { exists: false },
];
const VALUES: readonly unknown[] = [
  "ab",
  "abba",
  ["abbba", "ab"],
  ["aa", "b"],
  1.5,
  [1, [7]],
  5,
  null,
  "",
];

const SAMPLES: readonly (readonly [unknown, unknown])[] = [
  ...CONDITIONS.flatMap((condition) => VALUES.map((a) => [{ a: [condition] }, { a }] as const)),
  [{ a: [{ cidr: "10.0.0.0/23" }] }, { a: "10.0.1.255" }],
  [{ a: [{ cidr: "fd00::/9" }] }, { a: "fd7f:1::10.0.0.1" }],
  [{ a: [{ cidr: "::/0" }] }, { a: "1:2:3:4:5:6:7:8" }],
  [
    { "a.b": { c: [1] }, $or: [{ d: [1] }, { e: { $or: [{ f: [1] }, { g: [2] }] } }] },
    { a: [{ "b.c": 1 }], e: { g: 2 } },
  ],
];
