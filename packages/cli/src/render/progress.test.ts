/** Tests the terminal progress line. */
import { describe, expect, it } from "vitest";
import { cliContext } from "../testing/command-line.ts";
import { CLEAR_LINE, formatShortDuration, Progress } from "./progress.ts";

function setUp(
  errIsTerminal: boolean,
  size?: { readonly rows: number; readonly columns: number },
): {
  readonly at: (ms: number, done: number, part?: number) => string;
  readonly end: () => string;
} {
  let nowMs = 0;
  let written = "";
  const err = (text: string): void => {
    written += text;
  };
  const screen = size && { screen: () => size };
  const context = cliContext({ nowMs: () => nowMs, err, errIsTerminal, ...screen });
  const progress = new Progress(context, "sent");
  const take = (): string => {
    const text = written;
    written = "";
    return text;
  };
  return {
    at: (ms, done, fraction) => {
      nowMs = ms;
      progress.show({ done, fraction });
      return take();
    },
    end: () => {
      progress.end();
      return take();
    },
  };
}

describe("progress", () => {
  it("the progress line shows count, rate and remaining time, and is erased at the end", () => {
    const { at, end } = setUp(true);
    expect(at(500, 1_000, 0.01)).toBe("");
    expect(at(2_000, 4_000, 0.04)).toBe(
      `${CLEAR_LINE}sent 4,000 messages, 2,000 per second, 4%, 48s left`,
    );
    expect(at(2_050, 4_100, 0.041)).toBe("");
    expect(at(3_000, 6_000)).toBe(`${CLEAR_LINE}sent 6,000 messages, 2,000 per second`);
    expect([end(), end()]).toEqual([CLEAR_LINE, ""]);
  });

  it("the progress line is truncated to the width of a narrow terminal", () => {
    const { at } = setUp(true, { rows: 24, columns: 30 });
    expect(at(2_000, 4_000, 0.04)).toBe(`${CLEAR_LINE}sent 4,000 messages, 2,000 pe`);
  });

  it("the rate reflects only recent progress", () => {
    const { at } = setUp(true);
    at(10_000, 10_000, 0.5);
    at(20_000, 10_000, 0.5);
    expect(at(30_000, 10_000, 0.5)).toContain("10,000 messages, 0 per second, 50%");
  });

  it("no progress is shown on a pipe or for a quick operation", () => {
    const pipe = setUp(false);
    expect([pipe.at(5_000, 9, 0.5), pipe.end()]).toEqual(["", ""]);
    const quick = setUp(true);
    expect([quick.at(900, 9, 0.9), quick.end()]).toEqual(["", ""]);
  });

  it("durations are formatted in at most two units", () => {
    expect([40_000, 200_000, 7_500_000].map(formatShortDuration)).toEqual([
      "40s",
      "3m 20s",
      "2h 5m",
    ]);
    expect(formatShortDuration(76 * 3_600_000)).toBe("3d 4h");
    expect(formatShortDuration(-5_000)).toBe("0s");
  });
});
