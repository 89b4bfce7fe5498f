/** Lets a test reach the fallback in which each part of a keyed batch is a command of its own. */
import { isKeyedBatch } from "@kqueuey/queue";
import type { MemoryNode } from "../src/testing/memory-node.ts";

/** Makes a node's engine reject the combined commands of keyed batches. Returns a function that restores the engine. */
export function refuseKeyedBatches({ engine }: MemoryNode): () => void {
  const call = engine.call.bind(engine);
  engine.call = (group, request, done) => {
    if (request.kind !== "command" || !isKeyedBatch(request.command))
      return call(group, request, done);
    done({ kind: "outcome", outcome: { kind: "rejected", reason: "wrong-state" } });
    return 0;
  };
  return () => {
    engine.call = call;
  };
}
