/** Creates the queues, schedules and topics of a declared file in an in-memory cluster. */
import { readFileSync } from "node:fs";
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import { CallAborter } from "../broker/call-signal.ts";
import { creationWaves } from "../declared/creation-steps.ts";
import { readDeclarations } from "../declared/declarations.ts";
import type { MemoryCluster } from "./memory-cluster.ts";

/** Unlike a starting node, it does not retry a rejected step. It throws CONFIG_INVALID with the line in the file. */
export async function declareFile(cluster: MemoryCluster, file: string): Promise<void> {
  const declarations = readDeclarations(file, readFileSync);
  const context = { principal: "cluster", signal: new CallAborter() };
  for (const step of creationWaves(declarations, {
    broker: cluster.leader.broker,
    context,
  }).flat()) {
    await step.run().catch((error: unknown) => {
      throw new KQueueyError("CONFIG_INVALID", `${step.fields.at}: ${errorMessage(error)}`, {
        details: { file },
      });
    });
  }
}
