/** Runs each program in the guides on job control exactly as it is printed, on a cluster of its own. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import * as library from "../src/index.ts";
import { startTestCluster } from "../src/testing/index.ts";
import { runSnippet, snippetsOf } from "./run-snippet.ts";

type Example = readonly [section: string, lines: readonly string[]];

/** The output of each guide's programs, in the order of the page. */
const EXPECTED: Readonly<Record<string, readonly Example[]>> = {
  "retries.md": [
    ["retry policy", ["attempt 3 succeeded after Error: the tax office is offline"]],
    // workers-guide.campaign.test.ts also runs this program on a queue that has a dead letter.
    ["dead letters", []],
  ],
  "rate-limits.md": [
    ["limits", ["delivered order 2", "delivered order 1"]],
    ["pausing and limiting one tenant", []],
    ["token budgets", ["summarised a book", "summarised a note"]],
  ],
  "schedules.md": [["schedules", ["nightly report: sales"]]],
  "fan-in.md": [
    ["a parent", ["read page 1", "read page 2", "read page 3", "document 7 has 3 pages"]],
    ["more work", ["chunk night", "chunk falls", "text night falls", "collection poems"]],
    // This program only exports a function.
    ["several stages", []],
    ["a scheduled flow", ["invoice for acme", "invoice for zeta", "sent 2 invoices"]],
  ],
  "jobs.md": [
    ["cancellation", ["rescheduled", "cancelled", "gone"]],
    ["priorities", ["password reset", "receipt", "newsletter"]],
    ["slots", ["indexed draft 3"]],
    ["results", ["/small/cat.png", 'done {"url":"/small/dog.png"}']],
    ["follow-up messages", ["shipping parcel-7"]],
  ],
};

describe.each(Object.entries(EXPECTED))("%s", (page, examples) => {
  const snippets = snippetsOf(new URL(`../../../docs/guides/${page}`, import.meta.url));

  test("every program in the guide has an expected output", () => {
    expect(snippets).toHaveLength(examples.length);
  });

  test.for(examples.map(([section, lines], at) => ({ section, lines, code: snippets[at] ?? "" })))(
    "the guide's example of $section prints what the guide describes",
    async ({ lines, code }) => {
      // It is ten seconds before the run of the guide's schedule.
      const kq = await startTestCluster({ now: new Date("2030-06-01T02:29:50+02:00") });
      const printed: string[] = [];
      vi.spyOn(console, "log").mockImplementation((...words) => void printed.push(words.join(" ")));
      vi.spyOn(process, "emitWarning").mockImplementation(() => {});
      onTestFinished(async () => {
        await kq.stop();
        vi.restoreAllMocks();
      });
      await kq.client().createQueue("orders", { attributes: { attempts: 5 } });
      await runSnippet(code, {
        "@kqueuey/client": { ...library, createClient: () => kq.client() },
      });
      while (printed.length < lines.length && kq.now() < new Date("2030-06-01T03:00:00+02:00")) {
        await kq.advance("10s");
      }
      expect(printed).toEqual(lines);
    },
  );
});

test("a message can be redriven only after it has used all its attempts", async () => {
  const kq = await startTestCluster();
  onTestFinished(() => kq.stop());
  const client = kq.client();
  await client.ensureQueue("receipts", { attributes: { attempts: 5 } });
  const receipts = client.queue("receipts");
  const { messageId } = await receipts.send({ body: "receipt 6", delayMs: 86_400_000 });
  expect(await receipts.redrive(messageId)).toBe("not_dead_letter");

  const print = () => Promise.reject(new Error("the printer is offline"));
  receipts.work(print, { retryDelayMs: () => 0, onError: () => undefined });
  await expect(receipts.call("receipt 7")).rejects.toMatchObject({ code: "JOB_FAILED" });
  const { messages } = await client.peekMessages("receipts", { state: "dead" });
  expect(messages).toMatchObject([{ text: "receipt 7", attempts: 5 }]);
  await expect(client.redrive("receipts")).resolves.toBeDefined();
});
