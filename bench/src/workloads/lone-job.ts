/** Measures the workload `lone-job`, in which one producer and one worker have a system to themselves. */
import type { FleetSpec } from "../load-protocol.ts";
import type { Run } from "../run.ts";
import { sampleInTurns, seriesOf, warmUp } from "../sampling.ts";
import { DEFAULT_FLEET, warmUpServers, withFleet } from "./open-fleet.ts";

/** With only two clients, a peer's result would otherwise depend on the nodes that they happen to reach. */
const PAIR: FleetSpec = {
  ...DEFAULT_FLEET,
  producers: 1,
  workers: 1,
  handlerMs: 0,
  hasRenewalThreads: true,
};

/** Warms up all systems, and measures them in turns. */
export async function measureLoneJob(run: Run): Promise<void> {
  const subjects = await run.startAll();
  await warmUpServers(run, subjects);
  await withFleet(run, subjects, PAIR, async (opened) => {
    const series = opened.map((subject) => seriesOf(subject, { kind: "fleet", step: "lone" }));
    await sampleInTurns(run, await warmUp(run, series, run.settings.warmUpSeconds / 8));
  });
}
