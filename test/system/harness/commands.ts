/** The command line as an operator uses it on clusters of a test. */
import { expect } from "vitest";
import type { Cluster } from "./cluster.ts";
import { Program } from "./node-process.ts";

/** Runs a command to its end, which must be `code`. */
export async function run(args: readonly string[], input = "", code = 0): Promise<Program> {
  const program = new Program(args, { input });
  expect((await program.ended()).code, program.output).toBe(code);
  return program;
}

/** The flags that say which node of which cluster it is. */
export function identityOf(cluster: Cluster, id: number): readonly string[] {
  const named = ["--cluster-id", "--node-id", "--peers", "--storage-directory"];
  const flags = cluster.flagsOf(id);
  return named.flatMap((name) => [name, flags[flags.indexOf(name) + 1] ?? ""]);
}
