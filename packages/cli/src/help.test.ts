/** Pins the help of every command, so that a change to a flag or its description shows in a review. */
import { expect, test } from "vitest";
import { commandPaths } from "./manual.ts";
import { setUp } from "./testing/command-line.ts";

test("the help of every command equals the recorded text, which `vitest --update` rewrites", async () => {
  const pages: string[] = [];
  for (const path of [[], ...(await commandPaths())]) {
    const { code, out } = await setUp().run(...path, "--help");
    expect(code).toBe(0);
    pages.push(out);
  }
  await expect(pages.join("\n----\n\n")).toMatchFileSnapshot("testdata/help.txt");
});
