/** Runs the manual's example workers and its reader of dead letters as they are printed, in sequence on one cluster. */
import { expect, test, vi } from "vitest";
import * as client from "../src/index.ts";
import { startTestCluster } from "../src/testing/index.ts";
import { runSnippet, snippetsOf } from "./run-snippet.ts";

const DOCS = new URL("../../../docs/", import.meta.url);

test("the example worker in the workers guide processes a valid order and dead-letters an empty order", async () => {
  const kq = await startTestCluster();
  const modules = { "@kqueuey/client": { ...client, createClient: () => kq.client() } };
  const printed: unknown[][] = [];
  const log = vi.spyOn(console, "log").mockImplementation((...args) => void printed.push(args));
  const signals = process.listeners("SIGTERM");
  const [worker = ""] = snippetsOf(new URL("guides/workers.md", DOCS));
  const [functions = ""] = snippetsOf(new URL("specification/workers.md", DOCS));
  const reading = snippetsOf(new URL("guides/retries.md", DOCS)).at(-1) ?? "";
  await runSnippet(worker, modules);
  const stop = process.listeners("SIGTERM").find((listener) => !signals.includes(listener));
  const orders = kq.client().queue("orders");
  await orders.sendBatch(["order 1", " "]);
  await kq.until(
    async () => (await kq.client().peekMessages("orders", { state: "dead" })).messages.length === 1,
  );
  await kq.until(() => printed.length === 1);
  // The example ends its process, which is the test runner's here.
  const exit = vi.spyOn(process, "exit").mockImplementation(vi.fn<typeof process.exit>());
  stop?.("SIGTERM");
  await kq.until(() => exit.mock.calls.length === 1);
  exit.mockRestore();
  await runSnippet(functions, modules);
  await runSnippet(reading, modules);
  log.mockRestore();
  if (stop !== undefined) process.off("SIGTERM", stop);
  expect(printed).toEqual([
    ["shipped", "order 1"],
    [" ", "orders", "an order without a body"],
  ]);
  await kq.stop();
});
