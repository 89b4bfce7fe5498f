/**
 * Scenario: a node without a replica of the queue's group is paused while it holds a grant. Its only clock of that
 * group comes from the leader's reports, and that clock must show that the lease has expired.
 */
import { must } from "@kqueuey/base";
import { queueId } from "@kqueuey/queue";
import { isFreshGrant } from "@kqueuey/replica";
import type { Scenario } from "../../src/run.ts";
import { receiveRequest } from "../../src/workload/commands.ts";
import { RequestIds } from "../../src/workload/request-ids.ts";
import { NO_VIOLATIONS, violationOf } from "./operations.ts";

const LEASE_MS = 500;
const LIMIT_MS = 10_000;

/** Needs a plan with more nodes than replicas, and with senders that pause for longer than the scenario lasts. */
export const grantWithoutReplica: Scenario = (cluster) => {
  const id = queueId(1);
  const placement = must(
    cluster.layout?.groups.find((each) => cluster.leadingReplica(each.id)?.machine.describe(id)),
    "the group of the first queue",
  );
  const node = must(
    cluster.ids.find((each) => !placement.nodes.includes(each)),
    "a node without a replica",
  );
  const engine = must(cluster.engine(node), "a running node");
  const queue = { name: "orders", id, group: placement.id };
  const options = { limit: 1, waitMs: LIMIT_MS, leaseMs: LEASE_MS };
  const { request } = receiveRequest(queue, options, new RequestIds(0).next());
  cluster.world.runFor(LEASE_MS);
  let isFresh: boolean | undefined;
  engine.call(placement.id, request, (reply) => {
    if (reply.kind === "granted")
      isFresh = isFreshGrant(reply.grant, engine.clusterNow(placement.id));
  });
  cluster.process(node)?.stallBeforeResponse(2 * LEASE_MS);
  cluster.world.runUntil(() => isFresh !== undefined, LIMIT_MS);
  if (isFresh === false) return NO_VIOLATIONS;
  const what = isFresh === true ? "considers an expired grant fresh" : "received no grant";
  return violationOf("no consumer receives an expired lease", `node ${node} ${what}`);
};
