/**
 * Scenario: two queues share two bodies, which erasure moves into one block. Both queues then acknowledge the first
 * message, so the block has a dead body although it still has as many references as bodies.
 */
import { assert } from "@kqueuey/base";
import type { Violation } from "../../src/checkers/checker.ts";
import { checkErasure } from "../../src/checkers/erased-bodies.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";
import { publishCommand } from "../../src/workload/topics/publish-request.ts";
import { ScriptedTopic } from "./scripted-topic.ts";

const ENDED = "shared-ended";
const MESSAGES = [ENDED, "shared-stored"].map((body) => ({ body, bytes: 300 }));

/** Reports a disk that keeps the acknowledged body. */
export function deadSharedBody(on: SimCluster): readonly Violation[] {
  const cluster = new SimCluster({
    seed: on.random.nextU32(),
    nodes: 1,
    erasureIntervalMs: 1_000,
    groups: { configOf: () => ({}), observersOf: () => [] },
  });
  cluster.startAll();
  const topic = new ScriptedTopic(cluster, { subscribers: [{ group: 1 }, { group: 1 }] });
  const request = publishCommand(topic.current, MESSAGES, topic.ids.next().id);
  topic.call({ request, group: topic.current.entry.group });
  const stalled = checkErasure(cluster, new Set());
  for (const name of ["sub-1", "sub-2"]) {
    const [body] = topic.consume(name, { limit: 1, waitMs: 0 });
    assert(body === ENDED, "the queue delivers the older message first");
  }
  return [...stalled, ...checkErasure(cluster, new Set([ENDED]))];
}
