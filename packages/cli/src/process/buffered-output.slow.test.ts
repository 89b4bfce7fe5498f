/** Tests the worker's output with slow, stalled and failing destinations. */
import { expect, onTestFinished, test, vi } from "vitest";
import { BufferedOutput } from "./buffered-output.ts";

const MIB = 1_048_576;

/** The destination takes `bytesPerWrite` after 100 ms, or fails with `code`. */
function setUp(bytesPerWrite: number, code?: string) {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const destination = { code, text: "" };
  const reports: string[] = [];
  const output = new BufferedOutput("the output", {
    report: (text) => reports.push(text),
    write: (bytes, done) =>
      setTimeout(() => {
        const { code } = destination;
        const taken = bytes.subarray(0, code === undefined ? bytesPerWrite : 0);
        destination.text += Buffer.from(taken).toString();
        done(code === undefined ? null : Object.assign(new Error(code), { code }), taken.length);
      }, 100),
  });
  return { output, destination, reports };
}

test("a slow reader gets all output in order, and writers wait for as long as it reads", async () => {
  const { output, destination, reports } = setUp(5_000);
  const parts = ["a".repeat(MIB), "b", "c"];
  for (const part of parts) output.write(Buffer.from(part));
  const flushed = output.flushed.then(() => destination.text === parts.join(""));
  await vi.advanceTimersByTimeAsync(10_000);
  expect(output.isBusy).toBe(true);
  await vi.runAllTimersAsync();
  expect([await flushed, output.isBusy, reports]).toEqual([true, false, []]);
});

test("a stalled reader releases the writers, and loses only what exceeds 16 MiB", async () => {
  const { output, destination, reports } = setUp(16 * MIB, "EAGAIN");
  for (const bytes of [16 * MIB, 1, 2]) output.write(Buffer.alloc(bytes));
  await vi.advanceTimersByTimeAsync(5_000);
  await output.flushed;
  expect(output.isBusy).toBe(false);
  destination.code = undefined;
  await vi.runAllTimersAsync();
  expect(destination.text.length).toBe(16 * MIB);
  expect(reports).toEqual([
    "jobs continue, but the output is being dropped: its reader is too slow",
    "3 bytes of the output were dropped",
  ]);
});

test("output continues when a full disk has space again", async () => {
  const { output, destination, reports } = setUp(MIB, "ENOSPC");
  for (const text of ["one", "two"]) output.write(Buffer.from(text));
  await vi.runAllTimersAsync();
  destination.code = undefined;
  output.write(Buffer.from("three"));
  await vi.runAllTimersAsync();
  expect([destination.text, ...reports]).toEqual([
    "three",
    "jobs continue, but the output is being dropped: ENOSPC",
    "6 bytes of the output were dropped",
  ]);
});
