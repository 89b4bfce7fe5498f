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
    if (name === "kqueuey") pages.push((await runCommand(["help", "--all"])).out);
    await expect(pages.join("\n----\n\n")).toMatchFileSnapshot(`testdata/help/${name}.txt`);
  },
);

test.each([
  [["help", "--all"], /^Backup and recovery:\n {2}backup /m],
  [["help", "queue", "purge"], /^Usage: kqueuey queue purge /],
  [["queue", "help", "purge"], /^Usage: kqueuey queue purge /],
  [["help", "serve"], /--config/],
  [["help", "--context", "prod", "send"], /^Usage: kqueuey send /],
])("%j prints that page", async (words, page) => {
  expect(await runCommand(words)).toMatchObject({ code: 0, out: expect.stringMatching(page) });
});

test("help never runs the command that it is asked about, whatever follows its name", async () => {
  for (const path of PATHS.slice(1)) {
    const { code, out } = await runCommand(["help", ...path, "orders", "x", "--json"]);
    expect([path, code, out]).toEqual([path, 0, (await runCommand([...path, "--help"])).out]);
  }
  expect((await runCommand(["help", "qeue"])).code).toBe(2);
});
