/** Tests of `WireWriter` and `WireReader`: encoding, buffer reuse and rejection of malformed input. */
import { describe, expect, test } from "vitest";
import { KQueueyError } from "../errors.ts";
import { WireReader } from "./reader.ts";
import { WireWriter } from "./writer.ts";

function bytesOf(...values: number[]): Uint8Array {
  return new Uint8Array(values);
}

function codeOf(action: () => unknown): string {
  try {
    action();
  } catch (error) {
    return KQueueyError.is(error) ? error.code : `unexpected error: ${String(error)}`;
  }
  return "nothing thrown";
}

describe("WireWriter", () => {
  test("varints of every length round-trip", () => {
    for (const value of [0, 1, 127, 128, 2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 53 - 1]) {
      const writer = new WireWriter();
      writer.uintField(3, value);
      const reader = new WireReader(writer.take());
      expect(reader.next()).toBe(true);
      expect(reader.uint53()).toBe(value);
    }
  });

  test("a length prefix is corrected when the guess was too short or too long", () => {
    for (const [guess, length] of [
      [0, 300],
      [300, 0],
      [0, 20_000],
      [20_000, 5],
      [127, 127],
    ] as const) {
      const writer = new WireWriter();
      const mark = writer.begin(1, guess);
      writer.raw(new Uint8Array(length).fill(7));
      writer.end(mark);
      writer.uintField(2, 9);
      const reader = new WireReader(writer.take());
      reader.next();
      expect(reader.data()).toEqual(new Uint8Array(length).fill(7));
      reader.next();
      expect(reader.uint32()).toBe(9);
    }
  });

  test("taken frames are not modified by later writes, even across slabs", () => {
    const writer = new WireWriter();
    const taken: Uint8Array[] = [];
    for (let i = 0; i < 300; i++) {
      writer.raw(new Uint8Array(1_000).fill(i & 0xff));
      taken.push(writer.take());
    }
    taken.forEach((bytes, i) => {
      expect(bytes).toEqual(new Uint8Array(1_000).fill(i & 0xff));
    });
  });

  test("a writer that writes little allocates little, and a busy one uses slabs of 64 KiB", () => {
    const writer = new WireWriter();
    const slabs = Array.from({ length: 3_000 }, () => {
      writer.raw(new Uint8Array(100));
      return writer.take().buffer.byteLength;
    });
    expect([slabs[0], slabs.at(-1)]).toEqual([512, 65_536]);
  });

  test("ASCII, non-ASCII and long strings round-trip as UTF-8", () => {
    for (const text of ["", "ascii", "é", `${"x".repeat(127)}é`, "😀".repeat(50_000)]) {
      const writer = new WireWriter();
      writer.textField(1, text);
      const reader = new WireReader(writer.take());
      reader.next();
      expect(reader.text()).toBe(text);
    }
  });

  test("reset discards the frame being written", () => {
    const writer = new WireWriter();
    writer.raw(bytesOf(1, 2, 3));
    writer.reset();
    expect(writer.length).toBe(0);
    writer.raw(bytesOf(4));
    expect(writer.take()).toEqual(bytesOf(4));
  });
});

describe("WireWriter buffer management", () => {
  test("small and large frames keep their bytes when more frames are written", () => {
    const writer = new WireWriter();
    const sizes = [10, 70_000, 20, 200_000, 16_000, 17_000, 1, 500_000, 30];
    const frames = sizes.map((size, i) => {
      writer.raw(bytesOf(i + 1));
      writer.raw(new Uint8Array(size).fill(i + 1));
      return writer.take();
    });
    frames.forEach((frame, i) => {
      expect(frame).toEqual(new Uint8Array((sizes[i] ?? 0) + 1).fill(i + 1));
    });
  });

  test("a large frame reuses the buffer of an earlier one only after that buffer was recycled", () => {
    const writer = new WireWriter();
    const write = (size: number): Uint8Array => {
      writer.raw(bytesOf(7));
      writer.lengthField(1, size);
      writer.raw(new Uint8Array(size));
      return writer.take();
    };
    const [first, small, second] = [write(300_000), write(30), write(300_000)];
    expect(second.buffer).not.toBe(first.buffer);
    expect(small.buffer).not.toBe(first.buffer);
    writer.giveBack(first);
    writer.giveBack(small);
    expect(write(40).buffer).toBe(small.buffer);
    expect(write(250_000).buffer).toBe(first.buffer);
    expect(write(250_000).buffer).not.toBe(first.buffer);
    writer.giveBack(second);
    expect(write(400_000).buffer).toBe(second.buffer);
  });

  test("a discarded large frame does not affect later frames", () => {
    const writer = new WireWriter();
    writer.raw(new Uint8Array(300_000).fill(9));
    writer.reset();
    writer.raw(bytesOf(1, 2));
    const frame = writer.take();
    expect(frame).toEqual(bytesOf(1, 2));
    writer.giveBack(frame);
    writer.raw(bytesOf(3));
    expect(writer.take()).toEqual(bytesOf(3));
    expect(frame).toEqual(bytesOf(1, 2));
  });
});

describe("WireReader", () => {
  const skipAll = (bytes: Uint8Array) => () => {
    const reader = new WireReader(bytes);
    while (reader.next()) reader.skip();
  };

  test.each([
    ["a truncated tag", bytesOf(0x80)],
    ["field number 0", bytesOf(0x00)],
    ["an unterminated varint", new Uint8Array(12).fill(0xff)],
    ["a truncated value", bytesOf(0x08)],
    ["a length past the end", bytesOf(0x0a, 5, 1)],
    ["a length of 4 GiB", bytesOf(0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f)],
    ["wire type 6", bytesOf(0x0e)],
    ["an end-group tag without a start-group tag", bytesOf(0x0c)],
    ["an unterminated group", bytesOf(0x0b, 0x08, 1)],
    ["a mismatched end-group tag", bytesOf(0x0b, 0x14)],
    ["excessively nested groups", new Uint8Array(200).fill(0x0b)],
    ["a truncated fixed64", bytesOf(0x09, 1, 2, 3)],
    ["a truncated fixed32", bytesOf(0x0d, 1)],
  ])("the reader throws MALFORMED_REQUEST for %s", (_title, bytes) => {
    expect(codeOf(skipAll(bytes))).toBe("MALFORMED_REQUEST");
  });

  test("the reader throws MALFORMED_REQUEST for a wrong wire type, an oversized number or invalid UTF-8", () => {
    const read = (bytes: Uint8Array, how: (reader: WireReader) => unknown) => () => {
      const reader = new WireReader(bytes);
      reader.next();
      how(reader);
    };
    expect(codeOf(read(bytesOf(0x0d, 1, 2, 3, 4), (r) => r.uint32()))).toBe("MALFORMED_REQUEST");
    expect(codeOf(read(bytesOf(0x08, 1), (r) => r.text()))).toBe("MALFORMED_REQUEST");
    expect(codeOf(read(bytesOf(0x0a, 1, 0xff), (r) => r.text()))).toBe("MALFORMED_REQUEST");
    expect(codeOf(read(bytesOf(0x0a, 1, 0xff), (r) => r.textAsData()))).toBe("MALFORMED_REQUEST");
    const above = bytesOf(0x08, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10);
    expect(codeOf(read(above, (r) => r.uint53()))).toBe("MALFORMED_REQUEST");
  });

  test("unknown fields of every wire type are skipped", () => {
    const bytes = bytesOf(
      ...[0x08, 0x96, 0x01],
      ...[0x11, 1, 2, 3, 4, 5, 6, 7, 8],
      ...[0x1a, 2, 7, 7],
      ...[0x23, 0x08, 1, 0x2b, 0x2c, 0x24],
      ...[0x35, 1, 2, 3, 4],
      ...[0x38, 42],
    );
    const reader = new WireReader(bytes);
    let last = 0;
    while (reader.next()) {
      if (reader.field === 7) last = reader.uint32();
      else reader.skip();
    }
    expect(last).toBe(42);
  });
});

test("200,000 unpacked repeated values are read without quadratic copying", () => {
  const count = 200_000;
  const writer = new WireWriter();
  for (let i = 0; i < count; i++) writer.uintField(5, i & 0x7f);
  const reader = new WireReader(writer.take());
  let values: Uint32Array = new Uint32Array();
  while (reader.next()) values = reader.uint32s(values);
  expect(values.length).toBe(count);
});
