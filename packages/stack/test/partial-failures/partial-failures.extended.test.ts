/**
 * Tests that a partial failure costs the real client no more than a crash, in virtual time. Each scenario bounds the
 * pauses during its fault, then heals the fault and checks that every message was processed exactly once.
 * `PROPERTY_SEED` selects other election timeouts and another moment for the fault.
 */

import { must, type NodeId, nodeId } from "@kqueuey/base";
import { afterEach, describe, expect, test, vi } from "vitest";
import { Connection } from "../../../client/src/connections/connection.ts";
import { SilenceDetector } from "../../../client/src/connections/silence-detector.ts";
import { CLIENTS } from "../../src/cluster/links.ts";
import { type StackCluster, simulate } from "../../src/cluster/stack-cluster.ts";
import { Workload } from "./workload.ts";

const SEED = Number(process.env["PROPERTY_SEED"] ?? 1);
const FAULT_MS = 8_000;
/** Follow-up messages also depend on the link between the leaders of two queues. */
const FOLLOW_UP_PAUSE_MS_MAX = 5_000;

interface Roles {
  /** The leader of the queue `jobs`. */
  readonly leader: NodeId;
  /** Another node, which leads the queue `done` if possible. */
  readonly peer: number;
  /** All nodes except the leader. */
  readonly others: readonly number[];
}

interface Scenario {
  readonly pauseMsMax: number;
  readonly nodes?: number;
  readonly partitions?: number;
  /** The clients know only the leader's address. */
  readonly hasOneAddress?: boolean;
  /** The clients must not close a connection, unless it is unused. */
  readonly staysConnected?: boolean;
  /** The clients close their unused connections before the fault. */
  readonly isSettled?: boolean;
  readonly inject: (cluster: StackCluster, roles: Roles) => void;
}

const FROZEN: Scenario = {
  pauseMsMax: 2_000,
  inject: (cluster, { leader }) => cluster.sim.pause(leader),
};
const ISOLATED: Scenario = {
  pauseMsMax: 3_000,
  inject: (cluster, { leader, others }) => cluster.links.separate([leader], others),
};

function pauseFor(ms: number): Scenario {
  return {
    pauseMsMax: ms + 1_000,
    staysConnected: true,
    inject: (cluster, { leader }) => {
      cluster.sim.pause(leader);
      cluster.sim.world.schedule(ms, () => cluster.sim.resume(leader));
    },
  };
}

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "the leader is frozen": FROZEN,
  "the leader of a partition is frozen": { partitions: 3, ...FROZEN },
  "the leader loses its peers": ISOLATED,
  "the leader is frozen after unused connections have closed": { isSettled: true, ...FROZEN },
  "the leader is isolated after unused connections have closed": { isSettled: true, ...ISOLATED },
  "the leader of a partition loses its peers": { partitions: 3, ...ISOLATED },
  "two of five nodes lose the others": {
    pauseMsMax: 3_000,
    nodes: 5,
    inject: (cluster, { leader, peer, others }) =>
      cluster.links.separate(
        [leader, peer],
        others.filter((id) => id !== peer),
      ),
  },
  "the leader can send to its peers but not hear them": {
    pauseMsMax: 3_000,
    inject: (cluster, { leader, others }) => {
      for (const other of others) cluster.links.between(other, leader).cut();
    },
  },
  "the leader can hear its peers but not send to them": {
    pauseMsMax: 3_000,
    inject: (cluster, { leader, others }) => {
      for (const other of others) cluster.links.between(leader, other).cut();
    },
  },
  "the link between two leaders is cut": {
    pauseMsMax: 3_000,
    inject: (cluster, { leader, peer }) => cluster.links.separate([leader], [peer]),
  },
  "the link between two leaders works in one direction": {
    pauseMsMax: 3_000,
    inject: (cluster, { leader, peer }) => cluster.links.between(leader, peer).cut(),
  },
  "the leader's responses do not reach the clients": {
    pauseMsMax: 2_000,
    inject: (cluster, { leader }) => cluster.links.between(leader, CLIENTS).cut(),
  },
  "the leader's links to its peers are slow": {
    pauseMsMax: 1_000,
    staysConnected: true,
    inject: (cluster, { leader, others }) => {
      for (const other of others) cluster.links.between(leader, other).latencyMs = 200;
    },
  },
  "the clients' network is slow": {
    pauseMsMax: 2_000,
    staysConnected: true,
    inject: (cluster) => {
      for (const id of cluster.sim.ids) cluster.links.between(id, CLIENTS).latencyMs = 1_400;
    },
  },
  "the leader collects garbage for a second": pauseFor(1_000),
  "the clients' only node pauses for three seconds": { hasOneAddress: true, ...pauseFor(3_000) },
};

/** Creates the queues, and returns the nodes that lead them. */
async function createQueues(cluster: StackCluster, partitions = 1): Promise<Roles> {
  const { ids } = cluster.sim;
  const client = cluster.spawn("operator").client();
  const leaderOf = (queue: string): NodeId => must(cluster.leaderOf(queue), "a leader");
  await client.createQueue("jobs", partitions > 1 ? { attributes: { partitions } } : {});
  await client.createQueue("done");
  const [leader, second] = [leaderOf("jobs"), leaderOf("done")];
  await client.close();
  const peer = second === leader ? (leader % ids.length) + 1 : second;
  return { leader, peer, others: ids.filter((id) => id !== leader) };
}

function onCluster<T>(script: (cluster: StackCluster) => Promise<T>, nodes = 3): Promise<T> {
  return simulate({ nodes, seed: SEED }, script);
}

/** Runs a scenario and returns its violations. */
async function run(scenario: Scenario, cluster: StackCluster): Promise<string[]> {
  const roles = await createQueues(cluster, scenario.partitions);
  const discover = scenario.hasOneAddress !== true;
  const endpoints = (discover ? cluster.sim.ids : [roles.leader]).map(cluster.urlOf);
  const workload = new Workload(cluster, { endpoints, discover });
  await workload.start();
  if (scenario.isSettled === true) await cluster.sleep(3_000);
  await cluster.sleep((SEED * 137) % 500);
  const fromMs = cluster.nowMs;
  workload.disconnects = 0;
  const terminate = vi.spyOn(Connection.prototype, "terminate");
  scenario.inject(cluster, roles);
  await cluster.sleep(FAULT_MS);
  workload.checkProgress(fromMs, (stage) =>
    stage === "follow-ups" ? FOLLOW_UP_PAUSE_MS_MAX : scenario.pauseMsMax,
  );
  // The pool gives no reason when it closes an unused connection.
  const unused = terminate.mock.calls.filter(([reason]) => reason === "").length;
  terminate.mockRestore();
  const isNeedless = scenario.staysConnected === true && workload.disconnects > unused;
  await cluster.heal();
  await cluster.sleep(1_000);
  return [...(await workload.finish()), ...(isNeedless ? ["a client failed over needlessly"] : [])];
}

describe(`partial failures with seed ${SEED}`, () => {
  for (const [fault, scenario] of Object.entries(SCENARIOS)) {
    test(`work continues, and each job runs once, when ${fault}`, async () => {
      expect(await onCluster((cluster) => run(scenario, cluster), scenario.nodes)).toEqual([]);
    });
  }

  test("a node without peers ends the calls of clients that send no pings within three seconds", () =>
    onCluster(async (cluster) => {
      const { leader, others } = await createQueues(cluster, 3);
      const broker = cluster.broker(leader);
      const context = { principal: "test", signal: new AbortController().signal };
      const options = { maxMessages: 1, waitMs: 20_000 };
      const polls = ["jobs", "done"].map((queue) => broker.receive(context, queue, options));
      await cluster.sleep(100);
      cluster.links.separate([leader], others);
      const fromMs = cluster.nowMs;
      const calls = [...polls, broker.deleteQueue(context, "missing")];
      const results = await Promise.allSettled(calls);
      expect(results).toMatchObject(calls.map(() => ({ reason: { code: "UNAVAILABLE" } })));
      expect(cluster.nowMs - fromMs).toBeLessThan(3_000);
    }));

  test("a long poll survives a pause of its node for five seconds", () =>
    onCluster(async (cluster) => {
      await createQueues(cluster);
      const id = nodeId(1);
      const broker = cluster.broker(id);
      const context = { principal: "test", signal: new AbortController().signal };
      const poll = broker.receive(context, "jobs", { maxMessages: 1, waitMs: 7_000 });
      await cluster.sleep(100);
      cluster.sim.pause(id);
      for (const from of cluster.sim.ids) cluster.links.between(from, id).cut();
      await cluster.sleep(5_000);
      // The node's timers fire before it has read anything from its peers.
      cluster.sim.resume(id);
      await cluster.sleep(100);
      await cluster.heal();
      expect((await poll).count).toBe(0);
    }));
});

describe("planted bugs", () => {
  afterEach(() => void vi.restoreAllMocks());

  test("a client that never suspects a silent node is caught", async () => {
    vi.spyOn(SilenceDetector.prototype, "isSuspected", "get").mockReturnValue(false);
    const problems = await onCluster((cluster) => run(FROZEN, cluster));
    expect(problems).toContainEqual(expect.stringContaining("the producer paused"));
    expect(problems).toContainEqual(expect.stringContaining("could not be renewed"));
  });

  test("a node that keeps its waiting calls after losing its peers is caught", () =>
    onCluster(async (cluster) => {
      for (const id of cluster.sim.ids) {
        const { engine } = must(cluster.sim.process(id), "a process");
        vi.spyOn(engine.health.isolation, "isCutOffFrom").mockReturnValue(false);
      }
      expect(await run(ISOLATED, cluster)).toContain("the caller still waits for its result");
    }));
});
