/**
 * Verifies that every planted bug is unique, documented and still applies to the source, and tests patch application.
 */
import { readFile } from "node:fs/promises";
import { describe, expect, test } from "vitest";
import { sourceOf } from "./bundle.ts";
import { PLANTED_BUGS } from "./catalogue.ts";
import { applyPatches, StalePatch } from "./patch.ts";

const CHECKERS_PAGE = new URL("../../../docs/internals/checkers.md", import.meta.url);

describe("planted bug catalogue", () => {
  test("every planted bug has a unique name", () => {
    const names = PLANTED_BUGS.map((bug) => bug.name);
    expect(names).toEqual([...new Set(names)]);
  });

  test("every planted bug is listed in docs/internals/checkers.md", async () => {
    const page = await readFile(CHECKERS_PAGE, "utf8");
    const missing = PLANTED_BUGS.filter(({ name }) => !page.includes(`\`${name}\``));
    expect(missing.map(({ name }) => name)).toEqual([]);
  });

  test.each(PLANTED_BUGS.map((bug) => [bug.name, bug] as const))(
    "the patches of %s apply to the current source",
    async (_, { patches }) => {
      for (const file of new Set(patches.map((patch) => patch.file))) {
        const source = await sourceOf(file);
        const own = patches.filter((patch) => patch.file === file);
        expect(applyPatches(source, own)).not.toBe(source);
      }
    },
  );
});

describe("applyPatches", () => {
  const patch = { file: "some/file.ts", find: "right", replace: "wrong" };

  test("a patch replaces the single occurrence of its text", () => {
    expect(applyPatches("all right", [patch])).toBe("all wrong");
  });

  test("a patch whose text is missing is stale", () => {
    expect(() => applyPatches("all well", [patch])).toThrow(StalePatch);
  });

  test("a patch whose text occurs twice is stale", () => {
    expect(() => applyPatches("right, right", [patch])).toThrow(/more than once/);
  });
});
