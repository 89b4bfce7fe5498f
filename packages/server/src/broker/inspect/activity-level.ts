/** Refuses the queries that a node of an earlier release would not understand. */
import { KQueueyError } from "@kqueuey/contract";
import { firstLevelWith } from "@kqueuey/queue";
import { type CallEngine, hasReached } from "../calls/call-engine.ts";

/** Throws UNSUPPORTED unless every node knows the queries of the rule `hasActivityQueries`. */
export function checkActivityLevel(engine: CallEngine, feature: string): void {
  if (hasReached(engine, "hasActivityQueries")) return;
  const text = `${feature} needs feature level ${firstLevelWith("hasActivityQueries")}: finish the upgrade of all nodes`;
  throw new KQueueyError("UNSUPPORTED", text, { details: { feature } });
}
