/** Tests the log sink with slow, blocked and failing readers. */
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { LogOutput } from "./log-output.ts";

/** A generous timeout, because a loaded machine may stall the test for seconds. */
const BUSY = { timeout: 30_000 };

/** A simulated reader of the log output. */
class Reader {
  text = "";
  /** How writes are handled. A number means that this many bytes are accepted, and then writes fail with EAGAIN. */
  mode: "reads" | "ENOSPC" | number = "reads";
  readonly lostCounts: number[] = [];
  readonly output = new LogOutput(
    (bytes, done) => {
      queueMicrotask(() => {
        if (this.mode === "ENOSPC") return done(errorOf("ENOSPC"), 0);
        if (this.mode === 0) return done(errorOf("EAGAIN"), 0);
        const taken = this.mode === "reads" ? bytes.length : Math.min(this.mode, bytes.length);
        if (typeof this.mode === "number") this.mode -= taken;
        this.text += Buffer.from(bytes.subarray(0, taken)).toString("utf8");
        done(null, taken);
      });
    },
    (lost) => this.lostCounts.push(lost),
  );

  constructor() {
    // A blocked output retries forever, and its timers would run during the later tests in this process.
    onTestFinished(() => {
      this.mode = "reads";
    });
  }
}

function errorOf(code: string): NodeJS.ErrnoException {
  return Object.assign(new Error(code), { code });
}

describe("LogOutput", () => {
  it("lines are written in order, even with partial writes", async () => {
    const reader = new Reader();
    reader.mode = 5;
    for (const line of ["one\n", "two\n", "three\n"]) reader.output.write(line);
    await expect.poll(() => reader.text, BUSY).toBe("one\nt");
    reader.mode = "reads";
    await reader.output.flush(10_000);
    expect(reader.text).toBe("one\ntwo\nthree\n");
    expect(reader.lostCounts).toEqual([]);
  });

  it("with a paused reader, lines beyond the buffer are dropped and their count is reported", async () => {
    const reader = new Reader();
    reader.mode = 0;
    const line = `${"x".repeat(1_023)}\n`;
    for (let i = 0; i < 3_000; i++) reader.output.write(line);
    await reader.output.flush(20);
    await expect.poll(() => reader.output.isBlocked, BUSY).toBe(true);
    reader.mode = "reads";
    await reader.output.flush(10_000);
    const lost = 3_000 - reader.text.length / line.length;
    expect(lost).toBeGreaterThan(1_900);
    expect(reader.lostCounts).toEqual([lost]);
    expect(reader.output.isBlocked).toBe(false);
  });

  it("a slow reader that makes progress is not reported as blocked", async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const reader = new Reader();
    reader.mode = 1;
    reader.output.write("slow but steady\n");
    for (let attempt = 0; attempt < 14; attempt++) {
      await vi.advanceTimersByTimeAsync(100);
      expect(reader.output.isBlocked).toBe(false);
      reader.mode = 1;
    }
    reader.mode = 0;
    await vi.advanceTimersByTimeAsync(2_000);
    expect(reader.output.isBlocked).toBe(true);
  });

  it("recovery from a full disk is detected even if nothing more is logged", async () => {
    const reader = new Reader();
    reader.mode = "ENOSPC";
    reader.output.write("lost\n");
    await expect.poll(() => reader.output.isBlocked, BUSY).toBe(true);
    reader.mode = "reads";
    await expect.poll(() => reader.output.isBlocked, BUSY).toBe(false);
    expect(reader.lostCounts).toEqual([1]);
  });

  it("flush returns promptly while the disk is full", async () => {
    const reader = new Reader();
    reader.mode = "ENOSPC";
    reader.output.write("lost\n");
    await reader.output.flush(Number.POSITIVE_INFINITY);
    expect(reader.text).toBe("");
  });

  it("output resumes on a new line after a failed write", async () => {
    const reader = new Reader();
    reader.mode = "ENOSPC";
    reader.output.write("lost\n");
    await reader.output.flush(20);
    reader.mode = "reads";
    reader.output.write("kept\n");
    await reader.output.flush(10_000);
    expect(reader.text).toBe("\nkept\n");
    expect(reader.lostCounts).toEqual([1]);
  });
});
