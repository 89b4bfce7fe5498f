/** Tests that the host clock and its timers count the time during which the machine was suspended. */
import { AsyncLocalStorage } from "node:async_hooks";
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

describe("HostTime.nowMs", () => {
  test("the clock counts each suspension once, at the first reading after it", () => {
    const machine = new Machine();
    machine.suspend(HOUR_MS);
    expect([machine.time.nowMs(), machine.time.nowMs()]).toEqual([3_605_000, 3_605_000]);
    machine.run(10);
    machine.suspend(2_000);
    expect(machine.time.nowMs()).toBe(3_607_010);
  });

  test.each([HOUR_MS, -HOUR_MS])("the clock ignores a wall clock that is set by %i ms", (ms) => {
    const machine = new Machine();
    machine.wallMs += ms;
    expect(machine.time.nowMs()).toBe(5_000);
    machine.suspend(1_000);
    expect(machine.time.nowMs()).toBe(6_000);
  });

  test("the clock equals the monotonic clock when the uptime is unavailable", () => {
    const machine = new Machine();
    machine.uptimeMs = Number.NaN;
    machine.suspend(HOUR_MS);
    expect(machine.time.nowMs()).toBe(5_000);
  });

  test("a pause during the comparison of the clocks is counted once", () => {
    const machine = new Machine();
    machine.wallMs += HOUR_MS;
    machine.meanwhile.mockImplementationOnce(() => machine.run(4_000));
    expect(machine.time.nowMs()).toBe(9_000);
  });

  test("the uptime is read only when the wall clock and the monotonic clock have drifted apart", () => {
    const machine = new Machine();
    machine.meanwhile.mockClear();
    machine.run(HOUR_MS);
    expect(machine.time.nowMs()).toBe(3_605_000);
    expect(machine.meanwhile).not.toHaveBeenCalled();
  });
});

describe("HostTime.schedule", () => {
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

  test.each([1, 1_000, 2_500])("a timer of %i ms fires once, on time", (ms) => {
    const { after } = schedule(ms);
    expect([after(ms - 1), after(1), after(3_000)]).toEqual([0, 1, 1]);
  });

  test("a timer fires within a second after a suspension that outlasted it", () => {
    const { machine, after } = schedule(60_000);
    expect(after(1_500)).toBe(0);
    machine.suspend(HOUR_MS);
    expect(after(1_000)).toBe(1);
  });

  test("a timer counts a suspension that is shorter than its delay", () => {
    const { machine, after } = schedule(60_000);
    machine.suspend(57_000);
    expect([after(2_999), after(1)]).toEqual([0, 1]);
  });

  test("a timer can be cancelled after its first second", () => {
    const { cancel, after } = schedule(2_500);
    after(1_500);
    cancel();
    expect(after(3_000)).toBe(0);
  });

  test("a timer fires under fake timers that do not move the clock", () => {
    const { ended } = schedule(60_000);
    vi.advanceTimersByTime(60_000);
    expect(ended).toHaveBeenCalledOnce();
  });
});

describe("HostTime.onPulse", () => {
  test("the pulse has no asynchronous context of the call that started it", async () => {
    const time = new HostTime();
    const storage = new AsyncLocalStorage<string>();
    const store = await new Promise((resolve) => {
      storage.run("a request", () => time.onPulse(() => resolve(storage.getStore())));
    });
    expect(store).toBeUndefined();
  });

  test("fake timers control only what was started under them, and their removal stops nothing else", async () => {
    const time = new HostTime();
    const [real, fake] = [vi.fn(), vi.fn()];
    time.onPulse(real);
    vi.useFakeTimers();
    time.onPulse(fake);
    time.schedule(60_000, vi.fn());
    vi.advanceTimersByTime(1_000);
    expect([real.mock.calls.length, fake.mock.calls.length]).toEqual([0, 1]);
    vi.useRealTimers();
    await new Promise<void>((resolve) => time.onPulse(resolve));
    expect(real).toHaveBeenCalledOnce();
  });
});

test("a pending long timer keeps its time when fake timers are installed and removed", async () => {
  const time = new HostTime();
  const onPulse = (): Promise<number> => new Promise((resolve) => time.pulse.onPulse(resolve));
  const fired = vi.fn();
  const cancel = time.schedule(HOUR_MS, fired);
  vi.useFakeTimers();
  vi.advanceTimersByTime(2 * HOUR_MS);
  await onPulse();
  vi.useRealTimers();
  await onPulse();
  cancel();
  expect(fired).not.toHaveBeenCalled();
});
