/** Tests that the host clock and its timers count the time during which the machine was suspended. */
import { afterEach, describe, expect, test, vi } from "vitest";
import { HostTime } from "./host-time.ts";

const HOUR_MS = 3_600_000;

class Machine {
  monotonicMs = 5_000;
  wallMs = 1_700_000_000_000;
  uptimeMs = 80_000;
  /** Runs while the uptime is being read. */
  readonly meanwhile = vi.fn();
  readonly time = new HostTime({
    monotonicMs: () => this.monotonicMs,
    wallMs: () => this.wallMs,
    uptimeMs: () => {
      this.meanwhile();
      return this.uptimeMs;
    },
  });

  run(ms: number): void {
    this.monotonicMs += ms;
    this.suspend(ms);
  }

  suspend(ms: number): void {
    this.wallMs += ms;
    this.uptimeMs += ms;
  }
}

afterEach(() => {
  vi.useRealTimers();
});

describe("the clock", () => {
  test("counts each suspension once, at the first reading after it", () => {
    const machine = new Machine();
    machine.suspend(HOUR_MS);
    expect([machine.time.nowMs(), machine.time.nowMs()]).toEqual([3_605_000, 3_605_000]);
    machine.run(10);
    machine.suspend(2_000);
    expect(machine.time.nowMs()).toBe(3_607_010);
  });

  test.each([HOUR_MS, -HOUR_MS])("does not follow a wall clock that is set by %i ms", (ms) => {
    const machine = new Machine();
    machine.wallMs += ms;
    expect(machine.time.nowMs()).toBe(5_000);
    machine.suspend(1_000);
    expect(machine.time.nowMs()).toBe(6_000);
  });

  test("is the monotonic one where nobody tells the uptime", () => {
    const machine = new Machine();
    machine.uptimeMs = Number.NaN;
    machine.suspend(HOUR_MS);
    expect(machine.time.nowMs()).toBe(5_000);
  });

  test("counts a pause once that comes while the clocks are compared", () => {
    const machine = new Machine();
    machine.wallMs += HOUR_MS;
    machine.meanwhile.mockImplementationOnce(() => machine.run(4_000));
    expect(machine.time.nowMs()).toBe(9_000);
  });

  test("asks for the uptime only when the other two came apart", () => {
    const machine = new Machine();
    machine.meanwhile.mockClear();
    machine.run(HOUR_MS);
    expect(machine.time.nowMs()).toBe(3_605_000);
    expect(machine.meanwhile).not.toHaveBeenCalled();
  });
});

describe("a timer", () => {
  function schedule(delayMs: number) {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
    const machine = new Machine();
    const ended = vi.fn();
    const cancel = machine.time.schedule(delayMs, ended);
    /** Advances time and returns how often the timer has fired. */
    const after = (ms: number): number => {
      for (let passed = 0; passed < ms; passed++) {
        machine.run(1);
        vi.advanceTimersByTime(1);
      }
      return ended.mock.calls.length;
    };
    return { machine, ended, cancel, after };
  }

  test.each([1, 1_000, 2_500])("of %i ms ends then, once", (ms) => {
    const { after } = schedule(ms);
    expect([after(ms - 1), after(1), after(3_000)]).toEqual([0, 1, 1]);
  });

  test("ends within a second of a suspension that outlasted it", () => {
    const { machine, after } = schedule(60_000);
    expect(after(1_500)).toBe(0);
    machine.suspend(HOUR_MS);
    expect(after(1_000)).toBe(1);
  });

  test("counts a shorter suspension", () => {
    const { machine, after } = schedule(60_000);
    machine.suspend(57_000);
    expect([after(2_999), after(1)]).toEqual([0, 1]);
  });

  test("can be cancelled after its first second", () => {
    const { cancel, after } = schedule(2_500);
    after(1_500);
    cancel();
    expect(after(3_000)).toBe(0);
  });

  test("ends with false timers that leave the clock alone", () => {
    const { ended } = schedule(60_000);
    vi.advanceTimersByTime(60_000);
    expect(ended).toHaveBeenCalledOnce();
  });
});
