/**
 * Vitest fixtures for fault tests. They clean up afterwards and print the journal and node output when a test fails.
 */
import { afterAll, onTestFailed, onTestFinished, test } from "vitest";
import { Load, type LoadOptions } from "./load.ts";
import { Nemesis } from "./nemesis.ts";
import { Testbed, type TestbedOptions } from "./testbed.ts";

/** A cluster under load, and the nemesis that injects faults into it. */
export interface FaultTest {
  readonly testbed: Testbed;
  readonly load: Load;
  readonly nemesis: Nemesis;
  /** Drains the load, and returns all violations and unexpected process exits. */
  finish(): Promise<string[]>;
}

type LoadSettings = Omit<LoadOptions, "endpoints">;

/** Starts a testbed and a load for the current test. */
export async function startFaultTest(
  options: TestbedOptions & LoadSettings = {},
): Promise<FaultTest> {
  const testbed = await Testbed.create(options);
  onTestFinished(() => testbed.close());
  onTestFailed(() => console.log(testbed.cluster.logs()));
  await testbed.startAll();
  return await startLoad(testbed, options);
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
    return await startLoad(testbed, { suffix: `-${loads}` });
  };
}

async function startLoad(testbed: Testbed, options: LoadSettings): Promise<FaultTest> {
  const journal: string[] = [];
  const load = new Load({ ...options, endpoints: testbed.cluster.endpoints });
  onTestFinished(() => load.stop());
  onTestFailed(() => {
    console.log(journal.join("\n"));
    console.log(load.summary());
  });
  await load.start();
  await testbed.targetQueue(load.nativeQueue);
  await load.waitForSends(100);
  const finish = async (): Promise<string[]> => {
    await load.drain();
    return [...load.violations(), ...testbed.unexpectedExits()];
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
