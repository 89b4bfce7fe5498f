/**
 * Tests the in-flight limit of a receive, delays of up to a year, and extensions of a lease that has already expired.
 */
import { describe, expect, it } from "vitest";
import { queueId, SETTLED, validateCommand } from "../src/index.ts";
import { encodeCommand, type TestCommand } from "./commands.ts";
import { Driver, resumed } from "./driver.ts";

const one = { size: 0 };
const YEAR_MS = 31_536_000_000;

function filled(count: number, delayMs?: number): Driver {
  const driver = new Driver();
  driver.run([{ op: "create", queue: 1, attributes: { retentionMs: 2 * YEAR_MS } }], 1_000);
  driver.run([{ op: "send", queue: 1, messages: Array(count).fill({ ...one, delayMs }) }]);
  return driver;
}

function counters(driver: Driver): unknown {
  const { available, inFlight, delayed } = driver.machine.describe(queueId(1)) ?? {};
  return { available, inFlight, delayed };
}

describe("the in-flight limit of a receive", () => {
  const receive = { op: "receive", queue: 1, limit: 10, inFlightMax: 13 } as const;

  it("a receive takes messages up to the in-flight limit, and the next one is rejected", () => {
    const driver = filled(40);
    driver.run([receive]);
    const [rest] = driver.run([receive]);
    expect(rest).toMatchObject({ kind: "granted", count: 3 });
    const [rejected] = driver.run([receive]);
    expect(rejected).toEqual({ kind: "rejected", reason: "in-flight-limit" });
    expect(counters(driver)).toEqual({ available: 27, inFlight: 13, delayed: 0 });
  });

  it("a receive without an in-flight limit is not restricted by earlier ones", () => {
    const driver = filled(40);
    driver.run([receive, receive]);
    const [granted] = driver.run([{ op: "receive", queue: 1, limit: 20 }]);
    expect(granted).toMatchObject({ kind: "granted", count: 20 });
  });

  it("a receive succeeds again after leases expire", () => {
    const driver = filled(40);
    driver.run([{ ...receive, visibilityMs: 500 }, receive]);
    expect(driver.run([receive])[0]).toMatchObject({ kind: "rejected" });
    driver.run([], driver.timeMs + 500);
    expect(driver.run([receive])[0]).toMatchObject({ kind: "granted", count: 10 });
  });

  it("a receive rejected at the in-flight limit can succeed later with the same request id", () => {
    const driver = filled(40);
    driver.run([{ ...receive, visibilityMs: 500 }, receive]);
    const retried: TestCommand = { ...receive, id: "a" };
    expect(driver.run([retried])[0]).toMatchObject({ kind: "rejected" });
    driver.run([], driver.timeMs + 500);
    expect(driver.run([retried])[0]).toMatchObject({ kind: "granted", count: 10 });
  });
});

describe("long delays", () => {
  it.each([2 ** 31 - 1, 2 ** 31, YEAR_MS])(
    "a delay of %d ms ends at the expected millisecond",
    (delayMs) => {
      const driver = filled(1, delayMs);
      expect(counters(driver)).toEqual({ available: 0, inFlight: 0, delayed: 1 });
      // From 2^31 ms on, a delay is rounded up to whole seconds.
      const endMs = delayMs < 2 ** 31 ? delayMs : Math.ceil(delayMs / 1_000) * 1_000;
      driver.run([], driver.timeMs + endMs - 1);
      expect(counters(driver)).toEqual({ available: 0, inFlight: 0, delayed: 1 });
      driver.run([], driver.timeMs + 1);
      expect(counters(driver)).toEqual({ available: 1, inFlight: 0, delayed: 0 });
    },
  );

  it("a delay of one year is preserved by a restore", () => {
    const driver = filled(3, YEAR_MS);
    const other = resumed(driver);
    expect(other.machine.stateHash()).toBe(driver.machine.stateHash());
    other.run([], other.timeMs + YEAR_MS - 1);
    expect(counters(other)).toEqual({ available: 0, inFlight: 0, delayed: 3 });
    other.run([], other.timeMs + 1);
    expect(counters(other)).toEqual({ available: 3, inFlight: 0, delayed: 0 });
  });

  it("a queue can have a default delay of one year", () => {
    const driver = filled(1);
    const attributes = { delayMs: YEAR_MS, retentionMs: 2 * YEAR_MS };
    driver.run([{ op: "create", queue: 2, attributes }]);
    expect(driver.machine.describe(queueId(2))?.attributes).toMatchObject(attributes);
  });

  it("a send with a delay over one year is malformed", () => {
    const send = (delayMs: number): Uint8Array =>
      encodeCommand({ op: "send", queue: 1, messages: [{ size: 0, delayMs }] });
    expect(validateCommand(send(YEAR_MS))).toMatchObject({ ok: true, kind: "send" });
    expect(validateCommand(send(YEAR_MS + 1))).toMatchObject({ ok: false });
  });
});

describe("extending an expired lease", () => {
  const receive = { op: "receive", queue: 1, limit: 1, visibilityMs: 500 } as const;

  function withExpiredLease(): { driver: Driver; extend: (ms: number) => TestCommand } {
    const driver = filled(1);
    driver.run([receive]);
    driver.run([], driver.timeMs + 500);
    expect(counters(driver)).toEqual({ available: 1, inFlight: 0, delayed: 0 });
    return {
      driver,
      extend: (ms) => ({ op: "extend", queue: 1, leases: [[1, 1, ms]], revives: true }),
    };
  }

  it("extending an expired lease puts the message in flight again only if the command sets `revives`", () => {
    const { driver, extend } = withExpiredLease();
    const plain = { ...extend(1_000), revives: false };
    expect(driver.run([plain])[0]).toMatchObject({ results: [SETTLED.notInFlight] });
    expect(driver.run([extend(1_000)])[0]).toMatchObject({ results: [SETTLED.ok] });
    expect(counters(driver)).toEqual({ available: 0, inFlight: 1, delayed: 0 });
    driver.run([], driver.timeMs + 1_000);
    expect(counters(driver)).toEqual({ available: 1, inFlight: 0, delayed: 0 });
  });

  it("extending an expired lease by 0 ms leaves the message visible", () => {
    const { driver, extend } = withExpiredLease();
    expect(driver.run([extend(0)])[0]).toMatchObject({ results: [SETTLED.ok] });
    expect(counters(driver)).toEqual({ available: 1, inFlight: 0, delayed: 0 });
  });

  it("extending an expired lease fails as stale once the message has been leased again", () => {
    const { driver, extend } = withExpiredLease();
    driver.run([receive]);
    expect(driver.run([extend(1_000)])[0]).toMatchObject({ results: [SETTLED.stale] });
  });

  it("when an expired lease is extended, the 12-hour limit counts from the original receive", () => {
    const { driver, extend } = withExpiredLease();
    expect(driver.run([extend(43_200_000)])[0]).toMatchObject({ results: [SETTLED.tooLong] });
    expect(driver.run([extend(43_199_500)])[0]).toMatchObject({ results: [SETTLED.ok] });
  });
});
