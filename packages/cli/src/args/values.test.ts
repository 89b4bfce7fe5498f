/** Tests the parsers of option values, and the matching formatters. */
import { describe, expect, it } from "vitest";
import { Latencies } from "../commands/tools/latencies.ts";
import { escapeControls, formatBytes, formatDuration } from "../render/table.ts";
import { setUp } from "../testing/command-line.ts";
import { collectPair, countParser, parseDuration, parseEndpoints, parseSize } from "./values.ts";

describe("durations", () => {
  it.each([
    ["0", 0],
    ["500ms", 500],
    ["30s", 30_000],
    ["1.5s", 1_500],
    ["5m", 300_000],
    ["8.2m", 492_000],
    ["1.1h", 3_960_000],
    ["2h", 7_200_000],
    ["4d", 345_600_000],
    ["1w", 604_800_000],
    ["1h30m", 5_400_000],
    ["2h 5m", 7_500_000],
    ["1m5ms", 60_005],
  ])("the duration %s is parsed as %i ms", (text, ms) => {
    expect(parseDuration(text)).toBe(ms);
  });

  it.each(["5", "s", "-1s", "1 s", "1.2345s", "", "1h30", "1m2d", "1h1h", "9999999999999d"])(
    "the invalid duration '%s' is rejected",
    (text) => {
      expect(() => parseDuration(text)).toThrow(/must/);
    },
  );

  it.each(["0", "30d"])("--timeout %s is rejected as out of range", async (time) => {
    const words = ["--timeout", time, "--endpoint", "127.0.0.1:1"];
    for (const command of ["key", "queue"]) {
      expect(await setUp().run(command, "list", ...words)).toMatchObject({
        code: 2,
        err: expect.stringContaining(`--timeout ${time}: it must be from 1ms to 24d`),
      });
    }
  });

  it("a duration is formatted in the largest unit that divides it", () => {
    expect([0, 1_500, 90_000, 345_600_000, 3_600_000].map(formatDuration)).toEqual([
      "0s",
      "1500ms",
      "90s",
      "4d",
      "1h",
    ]);
  });
});

describe("sizes and counts", () => {
  it("sizes are parsed and formatted in binary units", () => {
    expect([parseSize("1024"), parseSize("256KiB"), parseSize("1MiB")]).toEqual([
      1_024, 262_144, 1_048_576,
    ]);
    for (const text of ["1MB", "-1", "x", ""]) expect(() => parseSize(text)).toThrow(/must/);
    expect([formatBytes(1_000), formatBytes(2_048), formatBytes(1_048_576)]).toEqual([
      "1000B",
      "2KiB",
      "1MiB",
    ]);
  });

  it("a count must be an integer within its range", () => {
    const parse = countParser(1, 10);
    expect(parse("10")).toBe(10);
    for (const text of ["0", "11", "1.5", "x", ""])
      expect(() => parse(text)).toThrow("from 1 to 10");
  });

  it("a name=value pair is split at its first equals sign", () => {
    expect(collectPair("a=b=c", { x: "y" })).toEqual({ x: "y", a: "b=c" });
    expect(() => collectPair("=b", undefined)).toThrow("name=value");
  });
});

describe("endpoints", () => {
  it("a bare port reuses the host of the previous endpoint", () => {
    expect(parseEndpoints("127.0.0.1:9324,9334, 9344")).toEqual([
      "127.0.0.1:9324",
      "127.0.0.1:9334",
      "127.0.0.1:9344",
    ]);
    expect(parseEndpoints("http://[::1]:1,2")).toEqual(["http://[::1]:1", "http://[::1]:2"]);
    expect(parseEndpoints("https://a.example:443/")).toEqual(["https://a.example:443/"]);
  });

  it("an endpoint may have the path prefix of a proxy, and a URL needs no port", () => {
    expect(parseEndpoints("h:1/mq,2,https://a.example/x/y/")).toEqual([
      "h:1/mq",
      "h:2/mq",
      "https://a.example/x/y/",
    ]);
  });

  it("an endpoint without a scheme inherits a preceding https://", () => {
    expect(parseEndpoints("a:1,https://b:1,c:1,2,[::1]:1,http://d:1,e:1")).toEqual([
      "a:1",
      "https://b:1",
      "https://c:1",
      "https://c:2",
      "https://[::1]:1",
      "http://d:1",
      "e:1",
    ]);
  });

  it.each(["", ",", "9324", "host", "host:", "ftp://h:1", "h:1/a?b", "h:99999"])(
    "the invalid endpoint list '%s' is rejected",
    (text) => {
      expect(() => parseEndpoints(text)).toThrow(/must/);
    },
  );
});

describe("escapeControls", () => {
  it("control characters in untrusted text are escaped", () => {
    expect(escapeControls("a\n\t\u001b[2J\u0085é")).toBe("a\\n\\t\\u001b[2J\\u0085é");
  });
});

describe("latencies", () => {
  it("latency percentiles use the nearest rank", () => {
    const latencies = new Latencies();
    expect(latencies.percentile(50)).toBe(0);
    for (let ms = 3_000; ms >= 1; ms--) latencies.record(ms);
    expect([50, 99, 100].map((percent) => latencies.percentile(percent))).toEqual([
      1_500, 2_970, 3_000,
    ]);
  });
});
