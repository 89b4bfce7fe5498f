/**
 * Vitest fixtures for fault tests. They clean up afterwards and print the journal and node output when a test fails.
 */
import { afterAll, onTestFailed, onTestFinished, test } from "vitest";
import { Arena, type ArenaOptions } from "./arena.ts";
import { Load, type LoadOptions } from "./load.ts";
import { Nemesis } from "./nemesis.ts";

/** A cluster under load, and the nemesis that injects faults into it. */
export interface Field {
  readonly arena: Arena;
  readonly load: Load;
  readonly nemesis: Nemesis;
  /** Drains the load, and returns all violations and unexpected process exits. */
  finish(): Promise<string[]>;
}

type LoadSettings = Omit<LoadOptions, "endpoints">;

/** Starts a testbed and a load for the current test. */
export async function startField(options: ArenaOptions & LoadSettings = {}): Promise<Field> {
  const arena = await Arena.create(options);
  onTestFinished(() => arena.close());
  onTestFailed(() => console.log(arena.cluster.logs()));
  await arena.begin();
  return await startLoad(arena, options);
}

/**
 * Shares one testbed among the tests of a file, because starting one takes longer than many faults. Call it at the top
 * level. Each test gets its own load and must leave the cluster healthy.
 */
export function shareArena(options: ArenaOptions = {}): () => Promise<Field> {
  let arena: Arena | undefined;
  let loads = 0;
  afterAll(() => arena?.close());
  return async () => {
    const isNew = arena === undefined;
    arena ??= await Arena.create(options);
    const { cluster } = arena;
    onTestFailed(() => console.log(cluster.logs()));
    await (isNew ? arena.begin() : arena.whole());
    loads += 1;
    return await startLoad(arena, { suffix: `-${loads}` });
  };
}

async function startLoad(arena: Arena, options: LoadSettings): Promise<Field> {
  const journal: string[] = [];
  const load = new Load({ ...options, endpoints: arena.cluster.endpoints });
  onTestFinished(() => load.stop());
  onTestFailed(() => {
    console.log(journal.join("\n"));
    console.log(load.summary());
  });
  await load.start();
  await load.acknowledged(100);
  const finish = async (): Promise<string[]> => {
    await load.drain();
    return [...load.violations(), ...arena.unexpectedEnds()];
  };
  return { arena, load, nemesis: new Nemesis(arena, (line) => journal.push(line)), finish };
}

/** Defines a test that is skipped if `reason` is set. The reason is added to its title. */
export function testNeeding(
  reason: string | undefined,
  title: string,
  run: () => Promise<void>,
): void {
  const name = reason === undefined ? title : `${title} (skipped: ${reason})`;
  test.skipIf(reason !== undefined)(name, run);
}
