/**
 * Workload W4: sends at a fixed rate while the leader is killed. It measures the longest gaps between send
 * confirmations and between deliveries, and counts lost and duplicated messages.
 */
import { setTimeout as pause } from "node:timers/promises";
import { bodySource, numberedBody, numberOf } from "../bodies.ts";
import type { Driver } from "../driver.ts";
import type { Measurements, Milestones } from "../load-protocol.ts";

/** The maximum number of sends in flight. At the limit the sender waits, like a client with a bounded buffer. */
const MAX_IN_FLIGHT = 20_000;
const DRAIN_TIMEOUT_MS = 90_000;

/** Runs W4. The main process kills the leader when this function calls `milestones.steady`. */
export async function failover(
  driver: Driver,
  options: {
    readonly bodyBytes: number;
    readonly warmUpSeconds: number;
    readonly seconds: number;
    readonly rate: number;
  },
  milestones: Milestones,
): Promise<Measurements> {
  const bodies = bodySource(options.bodyBytes);
  const confirmed = new Set<number>();
  const delivered = new Map<number, number>();
  const confirms = new LongestGap();
  const deliveries = new LongestGap();
  let running = true;
  let inFlight = 0;
  const receive = async (): Promise<void> => {
    while (running) {
      const messages = await driver.receive(100, 200).catch(() => undefined);
      if (messages === undefined || messages.bodies.length === 0) continue;
      deliveries.record();
      for (const body of messages.bodies) {
        const number = numberOf(body);
        delivered.set(number, (delivered.get(number) ?? 0) + 1);
      }
      await messages.acknowledge().catch(() => undefined);
    }
  };
  const receiving = [receive(), receive()];
  const startedMs = performance.now();
  const steadyAt = options.warmUpSeconds * options.rate;
  const count = steadyAt + options.seconds * options.rate;
  const deadlineMs = startedMs + (count * 1_000) / options.rate + DRAIN_TIMEOUT_MS;
  for (let index = 0; index < count; index += 1) {
    const dueMs = startedMs + (index * 1_000) / options.rate;
    if (performance.now() < dueMs) await pause(1);
    await until(() => inFlight < MAX_IN_FLIGHT, deadlineMs);
    if (index === steadyAt) {
      confirms.begin();
      deliveries.begin();
      milestones.steady();
    }
    inFlight += 1;
    driver
      .send([numberedBody(index, bodies)])
      .then(() => {
        confirmed.add(index);
        confirms.record();
      })
      .catch(() => undefined)
      .finally(() => {
        inFlight -= 1;
      });
  }
  confirms.end();
  deliveries.end();
  const limitMs = performance.now() + DRAIN_TIMEOUT_MS;
  const missing = (): number => [...confirmed].filter((it) => !delivered.has(it)).length;
  while ((inFlight > 0 || missing() > 0) && performance.now() < limitMs) await pause(100);
  running = false;
  await Promise.race([Promise.all(receiving), pause(5_000)]);
  return {
    confirmPauseMs: confirms.longestMs,
    deliveryPauseMs: deliveries.longestMs,
    lost: missing(),
    duplicated: [...delivered.values()].filter((times) => times > 1).length,
    unconfirmed: count - confirmed.size,
  };
}

async function until(condition: () => boolean, limitMs: number): Promise<void> {
  while (!condition()) {
    if (performance.now() > limitMs)
      throw new Error("timed out waiting for responses to the sends in flight");
    await pause(5);
  }
}

class LongestGap {
  longestMs = 0;
  #lastMs: number | undefined;

  begin(): void {
    this.#lastMs = performance.now();
  }

  record(): void {
    if (this.#lastMs === undefined) return;
    const nowMs = performance.now();
    this.longestMs = Math.max(this.longestMs, nowMs - this.#lastMs);
    this.#lastMs = nowMs;
  }

  end(): void {
    this.record();
    this.#lastMs = undefined;
  }
}
