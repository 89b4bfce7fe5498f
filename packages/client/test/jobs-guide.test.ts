/** Runs each program in docs/guides/jobs.md exactly as it is printed, on a cluster of its own. */
import { expect, onTestFinished, test, vi } from "vitest";
import * as library from "../src/index.ts";
import { startTestCluster } from "../src/testing/index.ts";
import { runSnippet, snippetsOf } from "./run-snippet.ts";

const snippets = snippetsOf(new URL("../../../docs/guides/jobs.md", import.meta.url));

/** The output of each program, in the order of the page. */
const EXPECTED: readonly (readonly [section: string, lines: readonly string[]])[] = [
  ["attempts", ["gave up", "receipt 7 failed 5 times"]],
  ["retry policy", ["attempt 3 succeeded after Error: the tax office is offline"]],
  ["postponing", ["export 7 1 false"]],
  ["limits", ["delivered order 2", "delivered order 1"]],
  ["schedules", ["nightly report: sales"]],
  ["cancellation", ["rescheduled", "not_dead_letter", "cancelled", "gone"]],
  ["slots", ["indexed draft 3"]],
  ["priorities", ["password reset", "receipt", "newsletter"]],
  ["maximum length", ["QUEUE_FULL"]],
  ["results", ["/small/cat.png", 'done {"url":"/small/dog.png"}']],
  ["follow-up messages", ["shipping parcel-7"]],
];

test("every program in the job control guide has an expected output", () => {
  expect(snippets).toHaveLength(EXPECTED.length);
});

test.for(EXPECTED.map(([section, lines], at) => ({ section, lines, code: snippets[at] ?? "" })))(
  "the job control guide's example of $section prints what the guide describes",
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
    await runSnippet(code, { "@kqueuey/client": { ...library, createClient: () => kq.client() } });
    while (printed.length < lines.length && kq.now() < new Date("2030-06-01T03:00:00+02:00")) {
      await kq.advance("10s");
    }
    expect(printed).toEqual(lines);
  },
);
