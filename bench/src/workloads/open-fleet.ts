/** Opens and closes the fleets of the workloads `fleet` and `lone-job`, and warms up their servers. */
import type { FleetSpec, Measurements } from "../load-protocol.ts";
import type { Run } from "../run.ts";
import { seriesOf, warmUp } from "../sampling.ts";
import type { Subject } from "../subject.ts";

/** The fleet from which each case states its differences. */
export const DEFAULT_FLEET: FleetSpec = {
  prefix: "fleet",
  queues: 1,
  producers: 100,
  workers: 100,
  concurrency: 10,
  handlerMs: 10,
  hasRenewalThreads: false,
};

/** The load in which each producer sends its next job when its last one has started. */
export const SATURATE = { kind: "fleet", step: "saturate" } as const;

/** Warms up the servers with few clients. They cause many small writes, which is the code that a light load needs. */
export function warmUpServers(run: Run, subjects: readonly Subject[]): Promise<void> {
  const spec = { ...DEFAULT_FLEET, queues: 6, producers: 12, workers: 12, handlerMs: 0 };
  return withFleet(run, subjects, spec, (opened) =>
    warmUp(
      run,
      opened.map((subject) => seriesOf(subject, SATURATE)),
    ),
  );
}

/** Passes `work` the subjects whose fleet has started. A repeated job or a worker's error is reported as a failure. */
export async function withFleet(
  run: Run,
  subjects: readonly Subject[],
  spec: FleetSpec,
  work: (opened: readonly Subject[]) => Promise<unknown>,
): Promise<void> {
  const what = `a fleet of ${spec.workers} workers`;
  const prepared = await atOnce(run, subjects, what, async (subject) => {
    await subject.apply({ kind: "fleet", step: "create-queues", spec }, 0);
    await subject.assertReplicas();
  });
  // If all systems connected their clients at once, handshakes would time out on a small machine.
  const opened: Subject[] = [];
  for (const subject of prepared) {
    const open = (): Promise<unknown> => subject.apply({ kind: "fleet", step: "open", spec }, 0);
    if (await run.attempt(`${subject.system.title}, ${what}`, open)) opened.push(subject);
  }
  await work(opened);
  await atOnce(run, opened, what, async (subject) =>
    assertHealthyFleet(await subject.apply({ kind: "fleet", step: "close" }, 0)),
  );
}

/** Throws if the response to a fleet's command shows an error of a worker or a repeated job since the fleet opened. */
export function assertHealthyFleet({ workerErrors = 0, duplicated = 0 }: Measurements): void {
  if (workerErrors + duplicated > 0)
    throw new Error(`the workers reported ${workerErrors} errors and repeated ${duplicated} jobs`);
}

/** Runs `work` for all subjects concurrently, and returns those for which it succeeded. */
export async function atOnce(
  run: Run,
  subjects: readonly Subject[],
  what: string,
  work: (subject: Subject) => Promise<void>,
): Promise<Subject[]> {
  const succeeded = await Promise.all(
    subjects.map((subject) => run.attempt(`${subject.system.title}, ${what}`, () => work(subject))),
  );
  return subjects.filter((_, index) => succeeded[index]);
}
