/** Tests how a node measures the downtime of its peers and derives their zones. */
import { logIndex, monotonic, must, nodeId, term } from "@kqueuey/base";
import { bootstrapMembership, type SoftState } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import type { NodeReport } from "../health/peer-status.ts";
import type { NodeView } from "../layout/cluster-view.ts";
import { ClusterObserver } from "./cluster-observer.ts";
import { firstLayout } from "./planner.ts";

const PEER = nodeId(2);

/** An observer on node 1 that watches node 2. */
class Watcher {
  role: SoftState = { role: "follower", leader: 0, term: term(1) };
  report: Partial<NodeReport> = { healthy: false };
  readonly settings = new Map<string, string>();
  #nowMs = 0;
  readonly #observer = new ClusterObserver(60_000, {
    members: [{ id: PEER, address: "[fd00::2]:7401" }],
    groups: {
      leaderOf: () => undefined,
      reportOf: () => ({ boot: 7, metadataIndex: logIndex(1), replicas: [] }),
    },
    reports: () => [
      {
        id: PEER,
        role: "follower",
        term: term(1),
        applied: logIndex(1),
        clientUrl: "",
        healthy: true,
        conditions: [],
        nodeInfo: "",
        ...this.report,
      },
    ],
  });

  /** Observes `times` times, each after `stepMs`, and returns the last view of node 2. */
  watch(times: number, stepMs = 1_000): NodeView {
    const membership = { index: logIndex(0), membership: bootstrapMembership([nodeId(1), PEER]) };
    const machine = {
      setting: (name: string) => this.settings.get(name),
      remoteQueues: { loadOf: () => 0 },
    };
    const replica = { role: this.role, raft: { membership }, machine };
    let peer: NodeView | undefined;
    for (let left = times; left > 0; left--) {
      this.#nowMs += stepMs;
      const view = this.#observer.observe(replica, firstLayout(2, true), monotonic(this.#nowMs));
      peer = view.nodes.get(PEER);
    }
    return must(peer, "the peer is a member");
  }
}

describe("ClusterObserver", () => {
  test("a new leader does not count the time for which it heard nothing before its election", () => {
    const watcher = new Watcher();
    expect(watcher.watch(100).downMs).toBe(99_000);
    watcher.role = { role: "leader", leader: nodeId(1), term: term(2) };
    expect(watcher.watch(3).downMs).toBe(3_000);
  });

  test("a follower measures downtime from the last election, as the leader does", () => {
    const watcher = new Watcher();
    watcher.watch(100);
    watcher.role = { role: "follower", leader: nodeId(3), term: term(2) };
    expect(watcher.watch(3).downMs).toBe(3_000);
  });

  test("a pause of the observer does not count as the peer's downtime", () => {
    const watcher = new Watcher();
    watcher.watch(1);
    expect(watcher.watch(1, 3_600_000).downMs).toBe(1_000);
  });

  test("a peer is up once it is reachable and out of probation", () => {
    const watcher = new Watcher();
    watcher.report = { role: "probation" };
    expect(watcher.watch(3)).toMatchObject({ boot: undefined, downMs: 2_000 });
    watcher.report = {};
    expect(watcher.watch(1)).toMatchObject({ boot: 7, downMs: 0 });
  });

  test("a disk that was nearly full takes no replica for a while, and for longer if it fills again", () => {
    const watcher = new Watcher();
    for (const seconds of [30, 60, 60]) {
      watcher.report = { conditions: ["disk.tight"] };
      watcher.watch(40);
      watcher.report = {};
      expect(watcher.watch(seconds - 1).isFull).toBe(true);
      expect(watcher.watch(1).isFull).toBe(false);
    }
  });

  test("a node without a zone is in the zone of its host", () => {
    const watcher = new Watcher();
    expect(watcher.watch(1).zone).toBe("host [fd00::2]");
    watcher.settings.set("zones/2", "rack-1");
    expect(watcher.watch(1).zone).toBe("rack-1");
  });
});
