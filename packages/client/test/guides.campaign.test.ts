/** Runs the snippets of the shorter guides exactly as they are printed. */
import { expect, onTestFinished, test, vi } from "vitest";
import * as library from "../src/index.ts";
import { startTestCluster } from "../src/testing/index.ts";
import { runSnippet, snippetsOf } from "./run-snippet.ts";

/** Runs a page's snippets against one cluster, and returns their output once it has `lines` lines. */
async function printedBy(page: string, lines: number): Promise<string[]> {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const printed: string[] = [];
  const log = vi.spyOn(console, "log").mockImplementation((...words) => {
    printed.push(words.join(" "));
  });
  onTestFinished(() => log.mockRestore());
  const modules = { "@kqueuey/client": { ...library, createClient: () => kq.client() } };
  for (const snippet of snippetsOf(new URL(`../../../docs/${page}`, import.meta.url))) {
    await runSnippet(snippet, modules);
  }
  await kq.until(() => printed.length >= lines);
  return printed;
}

test("the FIFO guide's example keeps each group in order and deduplicates by key", async () => {
  const printed = await printedBy("guides/fifo.md", 3);
  expect(printed.filter((line) => line.startsWith("account-7"))).toEqual([
    "account-7 open",
    "account-7 pay 100",
  ]);
  expect(printed).toHaveLength(3);
});

test("the idempotency guide's example stores a repeated send only once", async () => {
  expect(await printedBy("guides/effects-once.md", 1)).toEqual(["true"]);
});

test("the topic guide's subscriber gets the order that matches its filter", async () => {
  expect(await printedBy("guides/topics.md", 1)).toEqual(["120"]);
});
