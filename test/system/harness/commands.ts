/** Runs `kqueuey` commands against test clusters, as an operator would. */
import { expect } from "vitest";
import type { Cluster } from "./cluster.ts";
import { Program } from "./node-process.ts";

/** Runs a command to completion and expects the exit code `code`. */
export async function run(args: readonly string[], input = "", code = 0): Promise<Program> {
  const program = new Program(args, { input });
  expect((await program.ended()).code, program.output).toBe(code);
  return program;
}

/** Returns the flags that identify node `id` and its cluster, as `kqueuey restore` needs them. */
export function identityFlags(cluster: Cluster, id: number): readonly string[] {
  const named = ["--cluster-id", "--node-id", "--peers", "--storage-directory"];
  const flags = cluster.flagsOf(id);
  return named.flatMap((name) => [name, flags[flags.indexOf(name) + 1] ?? ""]);
}
