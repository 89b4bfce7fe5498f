/** Tests which calls are logged and how suppressed lines are reported. */
import { nodeId } from "@kqueuey/base";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { CallAborter } from "../broker/call-signal.ts";
import { CallLog } from "./call-log.ts";
import { createLogger } from "./log.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

function setUp() {
  const lines: string[] = [];
  const write = (line: string) => lines.push(line.slice(line.indexOf(" ") + 1).trimEnd());
  const logger = createLogger({ level: "info", format: "text", fields: {}, write });
  const log = new CallLog({ logger, all: false, monotonicMs: () => performance.now() });
  const complete = (operation: string, tookMs: number, code?: string): void => {
    const context = { principal: "shop", from: "10.0.0.1", signal: new CallAborter() };
    log.completed({ operation, args: [context, "orders"], tookMs, ...(code && { code }) });
  };
  return { complete, lines, log };
}

test("a receive that fails on the server side is logged, but a long wait or a cancellation is not", () => {
  const { complete, lines } = setUp();
  complete("receive", 20_000);
  complete("receive", 20_000, "CANCELLED");
  expect(lines).toEqual([]);
  complete("receive", 10_002, "UNAVAILABLE");
  expect(lines).toEqual([
    "WARN  call operation=receive queue=orders who=shop from=10.0.0.1 tookMs=10002 answer=UNAVAILABLE",
  ]);
});

test("a forwarded call is slow only if it does not wait by design", () => {
  const { log, lines } = setUp();
  for (const requestKind of ["receive", "watch", "result", "command"] as const)
    log.served({ callId: "a", from: nodeId(2), requestKind, durationMs: 2_500, result: "done" });
  expect(lines).toEqual([expect.stringContaining("asked=command")]);
});

test("the number of suppressed lines is logged at the end of the window, even without further failures", () => {
  const { complete, lines } = setUp();
  for (let i = 0; i < 50; i++) complete("send", 5, "UNAVAILABLE");
  expect(lines).toHaveLength(20);
  vi.advanceTimersByTime(10_000);
  expect(lines.slice(20)).toEqual(["WARN  call.suppressed calls=30"]);
  complete("send", 5, "UNAVAILABLE");
  vi.advanceTimersByTime(60_000);
  expect(lines).toHaveLength(22);
});
