/** Tests the duties of a data group's leader against a scripted replica. */
import { incarnation, logIndex, monotonic, nodeId, term } from "@kqueuey/base";
import { LEVEL_MIN, type StoredLayout, validateCommand } from "@kqueuey/queue";
import type { Member, MemberRole, PeerStatus, RaftStatus } from "@kqueuey/raft";
import { describe, expect, test } from "vitest";
import { settledModel } from "../../test/placement-model.ts";
import { encodePlacement, type GroupPlacement } from "../layout/layout.ts";
import type { NodeLoad } from "../wire/health-report.ts";
import { GroupLeaderDuties, type LedReplica } from "./group-leader.ts";

const SECRET = new Uint8Array(32);
const HAND_OVER_AFTER_MS = 30_000;

/** Node 1 as the leader of a group. It records what the duties ask of it, and changes nothing by itself. */
class Leader {
  readonly model = settledModel("abcd");
  readonly machine: { -readonly [K in keyof LedReplica["machine"]]: LedReplica["machine"][K] } = {
    secret: SECRET,
    level: LEVEL_MIN,
    layout: this.stored([1, 2, 3]),
    appliedIndex: logIndex(10),
  };
  roles: Record<number, MemberRole> = { 1: "voter", 2: "voter", 3: "voter" };
  peers: Record<number, Partial<PeerStatus>> = {};
  reachAdvantage = 0;
  load: NodeLoad = "steady";
  #nowMs = 0;
  readonly #actions: string[] = [];
  readonly #duties = new GroupLeaderDuties(
    {
      machine: this.machine,
      submit: (ticket, request) => {
        const valid = request.kind === "command" ? validateCommand(request.command) : undefined;
        this.#actions.push(valid?.ok === true ? valid.kind : "invalid");
        ticket.reply({ kind: "not-leader", leader: 0 });
      },
      raft: {
        lastIndex: logIndex(10),
        status: () => this.#status(),
        changeMembership: (change) => {
          this.#actions.push(...change.map(({ kind, id }) => `${kind} ${id}`));
          return { ok: true, index: logIndex(11), term: term(1), joint: false };
        },
        transferLeadership: (to) => {
          this.#actions.push(`transfer ${to}`);
          return { ok: true, to };
        },
      },
    },
    HAND_OVER_AFTER_MS,
    { reachAdvantage: () => this.reachAdvantage, loadOf: () => this.load },
  );

  placement(nodes: readonly number[], epoch = 5): GroupPlacement {
    return { ...this.model.placement(1), epoch, nodes: nodes.map(nodeId) };
  }

  stored(nodes: readonly number[]): StoredLayout {
    return encodePlacement(this.placement(nodes));
  }

  /** Runs the duties after `elapsedMs`, with `placement` in this node's copy of group 0. Returns what they did. */
  run(elapsedMs = 200, placement = this.placement([1, 2, 3])): string[] {
    this.#nowMs += elapsedMs;
    const metadata = { secret: SECRET, level: LEVEL_MIN, placement };
    this.#duties.run(metadata, this.model.view, monotonic(this.#nowMs));
    return this.#actions.splice(0);
  }

  #status(): ReturnType<LedReplica["raft"]["status"]> {
    const one = incarnation(1);
    const members = Object.entries(this.roles).map(
      ([id, role]): Member => ({ id: nodeId(Number(id)), incarnation: one, role }),
    );
    const progress = { state: "replicate", match: logIndex(10), next: logIndex(11) } as const;
    const peers: RaftStatus["peers"] = members
      .slice(1)
      .map((member) => ({ ...member, ...progress, active: true, ...this.peers[member.id] }));
    const membership = { members, outgoing: [], lastIncarnation: one };
    return { id: nodeId(1), commit: logIndex(10), membership, peers };
  }
}

describe("a data group's leader", () => {
  test("copies the secret, the level and the placement, each only after the one before is applied", () => {
    const leader = new Leader();
    Object.assign(leader.machine, { secret: undefined, level: 1, layout: undefined });
    expect([...leader.run(), ...leader.run()]).toEqual(["initCluster", "initCluster"]);
    leader.machine.secret = SECRET;
    expect(leader.run()).toEqual(["raiseLevel"]);
    leader.machine.level = LEVEL_MIN;
    expect(leader.run()).toEqual(["setLayout"]);
  });

  test("copies a new placement although a dead member keeps the level from rising", () => {
    const leader = new Leader();
    leader.machine.level = LEVEL_MIN - 1;
    const run = (): string[] => leader.run(200, leader.placement([1, 2], 6));
    expect([...run(), ...run(), ...run()]).toEqual(["raiseLevel", "setLayout", "raiseLevel"]);
  });

  test("ignores an older placement in a stale copy of group 0", () => {
    const leader = new Leader();
    expect(leader.run(200, leader.placement([1, 2, 4], 4))).toEqual([]);
  });

  test("does not act on its placement before it has applied the log that it inherited", () => {
    const leader = new Leader();
    leader.machine.layout = leader.stored([1, 2, 4]);
    leader.machine.appliedIndex = logIndex(9);
    expect(leader.run()).toEqual([]);
    leader.machine.appliedIndex = logIndex(10);
    expect(leader.run()).toEqual(["add 4"]);
  });

  test("removes a working voter only when all nodes of the placement vote and respond", () => {
    const leader = new Leader();
    leader.machine.layout = leader.stored([1, 2, 4]);
    leader.roles[4] = "joining";
    expect(leader.run()).toEqual([]);
    leader.roles[4] = "voter";
    leader.peers[2] = { active: false };
    expect(leader.run()).toEqual([]);
    leader.peers = {};
    expect(leader.run()).toEqual(["remove 3"]);
  });

  test("removes several voters in one change, because a node that seems to respond may be dead", () => {
    const leader = new Leader();
    Object.assign(leader.roles, { 4: "voter", 5: "voter" });
    leader.peers = { 2: { active: false }, 4: { active: false } };
    expect(leader.run()).toEqual([]);
    leader.peers = { 4: { active: false } };
    expect(leader.run()).toEqual(["remove 4", "remove 5"]);
    leader.peers = { 2: { active: false }, 4: { active: false }, 5: { active: false } };
    expect(leader.run()).toEqual(["remove 4", "remove 5"]);
  });

  test("hands over instead of removing itself, and pauses after a transfer that failed", () => {
    const leader = new Leader();
    leader.machine.layout = leader.stored([4, 2, 3]);
    leader.roles[4] = "voter";
    expect(leader.run()).toEqual(["transfer 4"]);
    expect(leader.run(9_000)).toEqual([]);
    expect(leader.run(1_000)).toEqual(["transfer 4"]);
  });

  test("hands over to a more preferred node once that has been caught up for 30 seconds in a row", () => {
    const leader = new Leader();
    leader.machine.layout = leader.stored([2, 1, 3]);
    leader.run();
    leader.peers[2] = { match: logIndex(9) };
    expect(leader.run(HAND_OVER_AFTER_MS)).toEqual([]);
    leader.peers = {};
    expect([...leader.run(), ...leader.run(HAND_OVER_AFTER_MS - 1)]).toEqual([]);
    expect(leader.run(1)).toEqual(["transfer 2"]);
  });

  test.each([{ isDrained: true }, { isFull: true }])(
    "does not hand over to a node with %o",
    (state) => {
      const leader = new Leader();
      leader.machine.layout = leader.stored([2, 1, 3]);
      leader.model.set(2, state);
      expect([...leader.run(), ...leader.run(HAND_OVER_AFTER_MS)]).toEqual([]);
    },
  );

  test("hands over to a preferred node only after its links have worked for 30 seconds", () => {
    const leader = new Leader();
    leader.machine.layout = leader.stored([2, 1, 3]);
    leader.reachAdvantage = -1;
    expect([...leader.run(), ...leader.run(HAND_OVER_AFTER_MS)]).toEqual([]);
    leader.reachAdvantage = 0;
    expect(leader.run(HAND_OVER_AFTER_MS)).toEqual([]);
    expect(leader.run()).toEqual(["transfer 2"]);
  });

  test("hands over from a drained node to an overloaded one, but not to one with a cut link", () => {
    const leader = new Leader();
    leader.model.set(1, { isDrained: true });
    leader.load = "overloaded";
    leader.reachAdvantage = -1;
    expect(leader.run()).toEqual([]);
    leader.reachAdvantage = 0;
    expect(leader.run()).toEqual(["transfer 2"]);
  });

  test("hands over at once when its node is drained", () => {
    const leader = new Leader();
    leader.model.set(1, { isDrained: true });
    leader.model.set(2, { isDrained: true });
    expect(leader.run()).toEqual(["transfer 3"]);
  });
});
