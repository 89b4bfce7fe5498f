/** Pins the help of every command, so that a change to a flag or its description shows in a review. */
import { expect, test } from "vitest";
import { commandPaths } from "./manual.ts";
import { runCommand } from "./testing/command-line.ts";

const PATHS = [[], ...(await commandPaths())];
const nameOf = (path: readonly string[]): string => path[0] ?? "kqueuey";

test.each([...new Set(PATHS.map(nameOf))])(
  "the help of %s equals the recorded text, which `vitest --update` rewrites",
  async (name) => {
    const pages: string[] = [];
    for (const path of PATHS.filter((each) => nameOf(each) === name)) {
      const { code, out } = await runCommand([...path, "--help"]);
      expect(code).toBe(0);
      pages.push(out);
    }
    await expect(pages.join("\n----\n\n")).toMatchFileSnapshot(`testdata/help/${name}.txt`);
  },
);
