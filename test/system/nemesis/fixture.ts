/**
 * Vitest fixtures for fault tests. They clean up afterwards and print the journal and node output when a test fails.
 */
import { afterAll, onTestFailed, onTestFinished, test } from "vitest";
import { Load, type LoadOptions } from "./load.ts";
import { Nemesis } from "./nemesis.ts";
import { Testbed, type TestbedOptions } from "./testbed.ts";

/** A cluster under load, and the nemesis that injects faults into it. */
export interface FaultTest {
  readonly arena: Testbed;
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
  const arena = await Testbed.create(options);
  onTestFinished(() => arena.close());
  onTestFailed(() => console.log(arena.cluster.logs()));
  await arena.startAll();
  return await startLoad(arena, options);
}

/**
 * Shares one testbed among the tests of a file, because starting one takes longer than many faults. Call it at the top
 * level. Each test gets its own load and must leave the cluster healthy.
 */
export function shareTestbed(options: TestbedOptions = {}): () => Promise<FaultTest> {
  let arena: Testbed | undefined;
  let loads = 0;
  afterAll(() => arena?.close());
  return async () => {
    const isNew = arena === undefined;
    arena ??= await Testbed.create(options);
    const { cluster } = arena;
    onTestFailed(() => console.log(cluster.logs()));
    await (isNew ? arena.startAll() : arena.waitUntilHealthy());
    loads += 1;
    return await startLoad(arena, { suffix: `-${loads}` });
  };
}

async function startLoad(arena: Testbed, options: LoadSettings): Promise<FaultTest> {
  const journal: string[] = [];
  const load = new Load({ ...options, endpoints: arena.cluster.endpoints });
  onTestFinished(() => load.stop());
  onTestFailed(() => {
    console.log(journal.join("\n"));
    console.log(load.summary());
  });
  await load.start();
  await load.waitForSends(100);
  const finish = async (): Promise<string[]> => {
    await load.drain();
    return [...load.violations(), ...arena.unexpectedExits()];
  };
  return { arena, load, nemesis: new Nemesis(arena, (line) => journal.push(line)), finish };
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
