/**
 * Vitest fixtures for fault tests. They clean up afterwards and print the journal and node output when a test fails.
 */
import { afterAll, onTestFailed, onTestFinished, test } from "vitest";
import { startLoad } from "../load/fixture.ts";
import type { Load } from "../load/load.ts";
import { probeAttributes } from "./attribute-probe.ts";
import { Nemesis } from "./nemesis.ts";
import { plainQueues } from "./plan.ts";
import { Testbed, type TestbedOptions } from "./testbed.ts";

/** A cluster under load, and the nemesis that injects faults into it. */
export interface FaultTest {
  readonly testbed: Testbed;
  /** Its first workload uses the native API and the target group, and its second the AWS SDK. */
  readonly load: Load;
  readonly nemesis: Nemesis;
  /** Drains the load, and returns all violations and unexpected process exits. */
  finish(): Promise<string[]>;
}

/** Starts a testbed and a load for the current test. */
export async function startFaultTest(options: TestbedOptions = {}): Promise<FaultTest> {
  const testbed = await Testbed.create(options);
  onTestFinished(() => testbed.close());
  onTestFailed(() => console.log(testbed.cluster.logs()));
  await testbed.startAll();
  return await putUnderLoad(testbed);
}

/**
 * Shares one testbed among the tests of a file, because starting one takes longer than many faults. Call it at the top
 * level. Each test gets its own load and must leave the cluster healthy.
 */
export function shareTestbed(options: TestbedOptions = {}): () => Promise<FaultTest> {
  let testbed: Testbed | undefined;
  let loads = 0;
  afterAll(() => testbed?.close());
  return async () => {
    const isNew = testbed === undefined;
    testbed ??= await Testbed.create(options);
    const { cluster } = testbed;
    onTestFailed(() => console.log(cluster.logs()));
    await (isNew ? testbed.startAll() : testbed.waitUntilHealthy());
    loads += 1;
    return await putUnderLoad(testbed, `-${loads}`);
  };
}

async function putUnderLoad(testbed: Testbed, suffix = ""): Promise<FaultTest> {
  const journal: string[] = [];
  onTestFailed(() => console.log(journal.join("\n")));
  const { endpoints } = testbed.cluster;
  const load = await startLoad(
    { endpoints, timeoutMs: 15_000 },
    plainQueues({ bodyBytes: 200 }, suffix),
  );
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  const probes = load.workloads.map(({ queue }) =>
    probeAttributes(endpoints, queue, ending.signal),
  );
  await testbed.targetQueue(load.workload().queue);
  await load.waitForSends(100);
  const finish = async (): Promise<string[]> => {
    ending.abort();
    await load.drain();
    const staleReads = (await Promise.all(probes)).flat();
    return [...load.violations(), ...staleReads, ...testbed.unexpectedExits()];
  };
  return { testbed, load, nemesis: new Nemesis(testbed, (line) => journal.push(line)), finish };
}

/** Defines a test that is skipped if `reason` is set. The reason is added to its title. */
export function testUnless(
  reason: string | undefined,
  title: string,
  run: () => Promise<void>,
): void {
  const name = reason === undefined ? title : `${title} (skipped: ${reason})`;
  test.skipIf(reason !== undefined)(name, run);
}
