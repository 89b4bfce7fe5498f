/** Tests flushing standard output to slow readers and full disks. */
import { Writable } from "node:stream";
import { expect, test } from "vitest";
import { fileOutput, outputTaken } from "./output.ts";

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

test("output is taken when its reader has the last piece", async () => {
  const { output, take } = slowReader();
  expect(await outputTaken(output, never)).toBe(true);
  output.write("one");
  output.write("two");
  let isTaken = false;
  const taken = outputTaken(output, never).then((is) => {
    isTaken = is;
  });
  for (let piece = 0; piece < 3; piece++) {
    expect(isTaken).toBe(false);
    take();
    await new Promise((resolve) => setImmediate(resolve));
  }
  await taken;
  expect(isTaken).toBe(true);
});

test("output is not taken when its reader goes away, or Ctrl-C comes first", async () => {
  const gone = slowReader();
  gone.output.write("one");
  const taken = outputTaken(gone.output, never);
  gone.take(new Error("EPIPE"));
  expect(await taken).toBe(false);
  expect(await outputTaken(gone.output, never)).toBe(false);
  const paused = slowReader();
  paused.output.write("one");
  const interrupt = new AbortController();
  const waiting = outputTaken(paused.output, interrupt.signal);
  interrupt.abort("SIGINT");
  expect([await waiting, await outputTaken(paused.output, interrupt.signal)]).toEqual([
    false,
    false,
  ]);
});

test("output in a file is whole, or not taken: a full disk has room for a part", async () => {
  let room = 7;
  let file = "";
  const output = fileOutput((bytes, from) => {
    if (room === 0) throw new Error("ENOSPC");
    const some = bytes.subarray(from, from + Math.min(room, 4));
    room -= some.length;
    file += Buffer.from(some).toString();
    return some.length;
  });
  output.on("error", () => undefined);
  output.write("hello\n");
  expect(await outputTaken(output, never)).toBe(true);
  expect(file).toBe("hello\n");
  output.write("again\n");
  expect(await outputTaken(output, never)).toBe(false);
});
