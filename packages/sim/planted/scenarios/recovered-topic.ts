/**
 * Scenario: the group of a topic is recovered from a replica that has waiting copies, and that missed the change of a
 * filter.
 */
import { must } from "@kqueuey/base";
import { encodePutSubscription, NO_REQUEST_ID } from "@kqueuey/queue";
import type { Violation } from "../../src/checkers/checker.ts";
import type { SimCluster } from "../../src/cluster/cluster.ts";
import { commandOf } from "../../src/workload/commands.ts";
import { recoverAfterLoss, startCluster } from "./group-recovery.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";
import { ScriptedTopic } from "./scripted-topic.ts";

/** The queues are in group 0, which keeps its quorum. The first has room for one copy. */
const SUBSCRIBERS = [{ group: 0, maxMessages: 1 }, { group: 0 }];
const BEFORE = ["first", "second", "third"];
/** This exceeds the longest pause of a full lane. */
const WAIT_MS = 3_500;
const PROMISE =
  "a recovered topic has its current subscriptions, and delivers its surviving copies";

/** Reports a publish with outdated subscriptions that is accepted, or a copy that does not arrive. */
export function recoveredTopic(on: SimCluster): readonly Violation[] {
  const cluster = startCluster(on.random.nextU32());
  const topic = new ScriptedTopic(cluster, { subscribers: SUBSCRIBERS });
  const outdated = topic.current;
  const { queueId, group } = outdated.entry;
  for (const body of BEFORE) topic.publish(body);
  cluster.world.runFor(50);
  recoverAfterLoss(cluster, group, () => {
    const second = must(outdated.subscriptions[1], "the second subscription");
    // This filter accepts none of the scenario's messages.
    const settings = { ...second, filter: "0" };
    const put = { requestId: NO_REQUEST_ID, queueId, expectedVersion: second.version, settings };
    topic.call({ request: commandOf((writer) => encodePutSubscription(writer, put)) });
  });
  if (topic.publish("outdated", outdated))
    return violationOf(PROMISE, "a publish with an outdated filter was accepted");
  topic.publish("fourth");
  const received = [topic.drain("sub-1", WAIT_MS), topic.drain("sub-2")].join(" and ");
  const expected = [[...BEFORE, "fourth"], BEFORE].join(" and ");
  return received === expected ? NO_VIOLATIONS : violationOf(PROMISE, `the queues had ${received}`);
}
