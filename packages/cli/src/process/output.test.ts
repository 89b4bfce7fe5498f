/** Tests flushing standard output to slow readers and full disks. */
import { Writable } from "node:stream";
import { expect, test } from "vitest";
import { fileOutput, outputFlushed } from "./output.ts";

/** A stream that consumes one write each time `take` is called. */
function slowReader(): { readonly output: Writable; readonly take: (error?: Error) => void } {
  const waiting: ((error?: Error) => void)[] = [];
  const output = new Writable({
    write: (_chunk, _encoding, done) => {
      waiting.push(done);
    },
  });
  output.on("error", () => undefined);
  return { output, take: (error) => waiting.shift()?.(error) };
}

const never = new AbortController().signal;

test("output counts as flushed only after the reader has consumed the last write", async () => {
  const { output, take } = slowReader();
  expect(await outputFlushed(output, never)).toBe(true);
  output.write("one");
  output.write("two");
  let isFlushed = false;
  const flushed = outputFlushed(output, never).then((is) => {
    isFlushed = is;
  });
  for (let piece = 0; piece < 3; piece++) {
    expect(isFlushed).toBe(false);
    take();
    await new Promise((resolve) => setImmediate(resolve));
  }
  await flushed;
  expect(isFlushed).toBe(true);
});

test("output is not flushed if the reader closes the pipe or Ctrl-C comes first", async () => {
  const gone = slowReader();
  gone.output.write("one");
  const flushed = outputFlushed(gone.output, never);
  gone.take(new Error("EPIPE"));
  expect(await flushed).toBe(false);
  expect(await outputFlushed(gone.output, never)).toBe(false);
  const paused = slowReader();
  paused.output.write("one");
  const interrupt = new AbortController();
  const waiting = outputFlushed(paused.output, interrupt.signal);
  interrupt.abort("SIGINT");
  expect([await waiting, await outputFlushed(paused.output, interrupt.signal)]).toEqual([
    false,
    false,
  ]);
});

test("file output completes partial writes and reports failure when the disk is full", async () => {
  let freeBytes = 7;
  let file = "";
  const output = fileOutput((bytes, from) => {
    if (freeBytes === 0) throw new Error("ENOSPC");
    const some = bytes.subarray(from, from + Math.min(freeBytes, 4));
    freeBytes -= some.length;
    file += Buffer.from(some).toString();
    return some.length;
  });
  output.on("error", () => undefined);
  output.write("hello\n");
  expect(await outputFlushed(output, never)).toBe(true);
  expect(file).toBe("hello\n");
  output.write("again\n");
  expect(await outputFlushed(output, never)).toBe(false);
});
