/** Tests suspension compensation and wall-clock step detection. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { describe, expect, it, onTestFinished, test } from "vitest";
import { HostClock, nodeClock, readUptimeMs } from "./clock.ts";

const HOUR_MS = 3_600_000;

/** A simulated machine whose clocks the test controls. */
class Machine {
  readonly #times = { monotonicMs: 1_000, wallMs: 1_700_000_000_000, uptimeMs: 500_000 };
  /** Whether the uptime can be read. */
  hasUptime = true;
  readonly clock = new HostClock({
    monotonicMs: () => this.#times.monotonicMs,
    wallMs: () => this.#times.wallMs,
    uptimeMs: () => (this.hasUptime ? Math.floor(this.#times.uptimeMs / 10) * 10 : undefined),
  });

  run(ms: number): void {
    this.#times.monotonicMs += ms;
    this.suspend(ms);
  }

  suspend(ms: number): void {
    this.#times.wallMs += ms;
    this.#times.uptimeMs += ms;
  }

  setWallClock(byMs: number): void {
    this.#times.wallMs += byMs;
  }
}

describe("the monotonic clock", () => {
  it("the monotonic clock includes a suspension at the first reading after it", () => {
    const machine = new Machine();
    const before = machine.clock.monotonicMs();
    machine.run(100);
    machine.suspend(HOUR_MS);
    expect(machine.clock.monotonicMs() - before).toBeCloseTo(HOUR_MS + 100, -2);
    machine.run(5);
    machine.suspend(2_000);
    machine.run(5);
    expect(machine.clock.monotonicMs() - before).toBeCloseTo(HOUR_MS + 2_110, -2);
    expect(machine.clock.takeAnomalies()).toEqual({ suspendedMs: HOUR_MS + 2_000, steppedMs: 0 });
    expect(machine.clock.takeAnomalies()).toEqual({ suspendedMs: 0, steppedMs: 0 });
  });

  it("a wall-clock step is reported and does not affect the monotonic clock", () => {
    const machine = new Machine();
    const before = machine.clock.monotonicMs();
    for (const byMs of [50_000 * HOUR_MS, -90_000 * HOUR_MS]) {
      machine.setWallClock(byMs);
      machine.run(20);
      machine.clock.monotonicMs();
      expect(machine.clock.takeAnomalies().steppedMs).toBeCloseTo(byMs, -2);
    }
    expect(machine.clock.monotonicMs() - before).toBe(40);
  });

  it("a suspension is detected even if a backward wall-clock step masks it", () => {
    const machine = new Machine();
    const before = machine.clock.monotonicMs();
    machine.suspend(HOUR_MS);
    machine.setWallClock(-HOUR_MS);
    machine.run(1_000);
    expect(machine.clock.monotonicMs() - before).toBeCloseTo(HOUR_MS + 1_000, -2);
  });

  it("a suspension is counted once the uptime becomes readable again", () => {
    const machine = new Machine();
    const before = machine.clock.monotonicMs();
    machine.hasUptime = false;
    machine.run(2_000);
    expect(machine.clock.monotonicMs() - before).toBe(2_000);
    machine.suspend(HOUR_MS);
    machine.clock.monotonicMs();
    machine.hasUptime = true;
    machine.run(1_000);
    expect(machine.clock.monotonicMs() - before).toBeCloseTo(HOUR_MS + 3_000, -2);
  });

  it("the monotonic clock never goes back and ignores small drift", () => {
    const machine = new Machine();
    let last = machine.clock.monotonicMs();
    for (let round = 0; round < 5_000; round++) {
      machine.run(17);
      machine.setWallClock(round % 2 === 0 ? 1 : -2);
      const now = machine.clock.monotonicMs();
      expect(now - last).toBe(17);
      last = now;
    }
    expect(machine.clock.takeAnomalies()).toEqual({ suspendedMs: 0, steppedMs: 0 });
  });
});

test.each([true, false])(
  "a stall before any reading is no anomaly (with uptime: %s)",
  (hasUptime) => {
    for (let stalledReading = 0; stalledReading < 20; stalledReading++) {
      let nowMs = 1_000;
      let readings = 0;
      const read = (): number => {
        if (readings++ === stalledReading) nowMs += 3_000;
        return nowMs;
      };
      const uptimeMs = hasUptime ? read : undefined;
      const clock = new HostClock({ monotonicMs: read, wallMs: read, uptimeMs });
      for (let second = 0; second < 10; second++) {
        nowMs += 1_000;
        clock.monotonicMs();
        expect(clock.takeAnomalies()).toEqual({ suspendedMs: 0, steppedMs: 0 });
      }
    }
  },
);

test("the uptime is undefined if its file is missing, empty or zero", () => {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "kqueuey-uptime-"));
  onTestFinished(() => fs.rmSync(directory, { recursive: true }));
  const file = path.join(directory, "uptime");
  expect(readUptimeMs(file)).toBeUndefined();
  const uptimes = ["0.0 0.0\n", "", "3600.25 7000.50\n"].map((text) => {
    fs.writeFileSync(file, text);
    return readUptimeMs(file);
  });
  expect(uptimes).toEqual([undefined, undefined, 3_600_250]);
});

test("the real clocks return plausible values", () => {
  const first = nodeClock.monotonicMs();
  const second = nodeClock.monotonicMs();
  expect(second).toBeGreaterThanOrEqual(first);
  expect(nodeClock.nowMs()).toBeGreaterThan(1_700_000_000_000);
  expect(second).toBeLessThan(1_000_000_000);
});
