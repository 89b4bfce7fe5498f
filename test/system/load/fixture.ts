/** Vitest fixtures for a load whose calls outlast every outage of their test. */
import { expect, onTestFailed, onTestFinished } from "vitest";
import { Load, type LoadOptions, type QueueLoad } from "./load.ts";

/** The default timeout of the client library, for tests that show that a default client outlasts their faults. */
export const CLIENT_TIMEOUT_MS = 30_000;

/** Starts a load that stops at the end of the current test. */
export async function startLoad(
  options: Pick<LoadOptions, "endpoints"> & Partial<LoadOptions>,
  queues: readonly QueueLoad[],
  roles?: Parameters<Load["start"]>[0],
): Promise<Load> {
  const load = new Load({ timeoutMs: 60_000, ...options }, queues);
  onTestFinished(() => load.stop());
  onTestFailed(() => console.log([load.summary(), ...load.violations()].join("\n")));
  await load.start(roles);
  return load;
}

/** Drains the loads, and expects that they violate no guarantee and that all their calls succeeded in the end. */
export async function expectCleanDrain(...loads: readonly Load[]): Promise<void> {
  await Promise.all(loads.map((load) => load.drain()));
  for (const load of loads) {
    expect(load.violations()).toEqual([]);
    expect(load.count("confirmed")).toBeGreaterThan(0);
    // A worker of the client library also reports the errors after which it continues, so only sends count there.
    const failures = load.count("singleHandlers") > 0 ? "unconfirmed" : "failedCalls";
    expect(load.count(failures), failures).toBe(0);
  }
}
