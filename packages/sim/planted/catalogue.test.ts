/**
 * Verifies that every planted bug is unique, has a pin, belongs to the checkers of a guarantee and still applies to the
 * source. It also tests patch application.
 */
import { readFile } from "node:fs/promises";
import { describe, expect, test } from "vitest";
import { ENGINE_SUITE } from "./engine-suite.ts";
import { applyPatches, StalePatch } from "./patch.ts";
import { readPins } from "./pins.ts";
import { catalogueErrors } from "./suite.ts";

const GUARANTEES_PAGE = new URL("../../../docs/internals/guarantee-tests.md", import.meta.url);
/** The checks that the run, the nemesis and a scenario perform themselves, and the assertions in the code. */
const BUILT_IN_CHECKS = ["run", "nemesis", "scenario", "assertion"];

/** Returns the names in the paragraphs that list the checkers of a guarantee. */
async function checkersOfGuarantees(): Promise<ReadonlySet<string>> {
  const paragraphs = (await readFile(GUARANTEES_PAGE, "utf8")).split("\n\n");
  const lists = paragraphs.filter((paragraph) => paragraph.startsWith("Checkers:"));
  return new Set(lists.flatMap((list) => list.match(/(?<=`)[a-z-]+(?=`)/g) ?? []));
}

describe("planted bug catalogue", () => {
  test("every planted bug has a unique name, applies to the current source and has a pin", async () => {
    expect(await catalogueErrors(ENGINE_SUITE)).toEqual([]);
  });

  test("every checker that a planted bug expects is listed under a guarantee", async () => {
    const expectedCheckers = new Set(ENGINE_SUITE.bugs.flatMap(({ caughtBy }) => caughtBy));
    const known = new Set([...BUILT_IN_CHECKS, ...(await checkersOfGuarantees())]);
    expect([...expectedCheckers].filter((name) => !known.has(name))).toEqual([]);
  });

  test("every checker of a guarantee catches a planted bug in a pinned run", async () => {
    const pinned = new Set([...readPins(ENGINE_SUITE.pinFile).values()].map((pin) => pin.checker));
    expect([...(await checkersOfGuarantees())].filter((name) => !pinned.has(name))).toEqual([]);
  });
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
