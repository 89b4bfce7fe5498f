/** Tests mutant generation, random selection, test ranking and the fixed sample. */
import { describe, expect, test } from "vitest";
import { drawMutants } from "./draw.ts";
import { ImportGraph } from "./import-graph.ts";
import { applyMutant, mutantsOf } from "./mutate.ts";
import { sampleOf } from "./sample.ts";

/** Returns the source text of each mutant of `source`. */
function variants(source: string): string[] {
  return mutantsOf("a.ts", source).map((mutant) => applyMutant(source, mutant));
}

describe("mutantsOf", () => {
  test.each([
    ["f(a < b);", [";", "f(a <= b);"]],
    ["const x = a + 1;", ["const x = a - 1;", "const x = a + (1 + 1);"]],
    ["const x = !a && b;", ["const x = !a || b;", "const x = (a) && b;"]],
    ["if (a) f();", ["if (true) f();", "if (false) f();", "if (a) ;"]],
    ["const x = true;", ["const x = false;"]],
    ["function f(): number { return g(); }", ["function f(): number { return 0; }"]],
    [
      "function f(): A | undefined { return g(); }",
      ["function f(): A | undefined { return undefined; }"],
    ],
  ])("each mutant of `%s` changes exactly one location", (source, expected) => {
    expect(variants(source)).toEqual(expected);
  });

  test.each([
    'import { a } from "a";',
    "type A = 1 | 2;",
    'assert(a > 0, "a");',
    'const x = "a" + b;',
    "throw new Error(a + 1);",
  ])("no mutant is generated for `%s`", (source) => {
    expect(variants(source)).toEqual([]);
  });

  test("a mutant records its line number", () => {
    expect(mutantsOf("a.ts", "f;\n\nconst x = a < b;").at(-1)).toMatchObject({
      line: 3,
      found: "<",
    });
  });
});

test("an index fallback that only satisfies the type checker is not mutated", () => {
  const changed = (source: string): string[] => mutantsOf("a.ts", source).map(({ found }) => found);
  expect(changed("const x = words[at] ?? 0;")).toEqual([]);
  expect(changed("const x = limit ?? 0;")).toEqual(["0"]);
});

test("the same seed draws the same mutants, without duplicates", () => {
  const read = (): string => "export const x = a < 1 && b > 2 && c === 3;";
  const files = ["packages/raft/src/a.ts", "packages/raft/src/a.test.ts"];
  const drawn = drawMutants(files, read, { seed: 7, count: 100 });
  expect(drawn).toEqual(drawMutants(files, read, { seed: 7, count: 100 }));
  expect(new Set(drawn.map((mutant) => mutant.start)).size).toBe(drawn.length);
  expect(drawn).toHaveLength(8);
  expect(drawMutants(files, read, { seed: 8, count: 3 })).toHaveLength(3);
});

test("the tests that import a file are listed closest first", () => {
  const texts: Readonly<Record<string, string>> = {
    "packages/raft/src/log.ts": "",
    "packages/raft/src/index.ts": 'export { a } from "./log.ts";',
    "packages/raft/src/log.test.ts": 'import { b } from "./index.ts";',
    "packages/raft/src/entry.test.ts": 'import { a } from "./log.ts";',
    "packages/raft/test/all.property.test.ts": 'import { a } from "../src/log.ts";',
    "packages/replica/src/node/node.test.ts": 'import { a } from "@kqueuey/raft";',
    "packages/queue/src/other.test.ts": 'import { test } from "vitest";',
  };
  const imports = new ImportGraph(Object.keys(texts), (file) => texts[file] ?? "");
  expect(imports.testsOf("packages/raft/src/log.ts")).toEqual([
    "packages/raft/src/log.test.ts",
    "packages/raft/src/entry.test.ts",
    "packages/raft/test/all.property.test.ts",
    "packages/replica/src/node/node.test.ts",
  ]);
});

test("a sample mutant whose source line has changed causes an error that names the file", () => {
  const name = { file: "a.ts", text: "const x = a < b;", found: "<", replacement: "<=" };
  expect(sampleOf([name], () => "  const x = a < b;")).toHaveLength(1);
  expect(() => sampleOf([name], () => "const x = a > b;")).toThrow("a.ts no longer has the line");
});
