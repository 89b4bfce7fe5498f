/**
 * Tests the leader's background tasks: initialising a cluster, completing abandoned queue creations and deletions, and
 * proposing time entries (entries without commands, which advance cluster time).
 */
import { clusterTime, groupId, monotonic } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeConfirmQueue,
  encodeInitCluster,
  encodeMarkDeleting,
  encodeReserveQueue,
  LEVEL_MAX,
  LEVEL_MIN,
  NO_REQUEST_ID,
  queueId,
  validateCommand,
} from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import type { PendingCommand } from "../proposals/proposals.ts";
import { creationOf, encoded, ManualLog, sendOf } from "../testing/manual-log.ts";
import { GroupMaintenance, type GroupMaintenanceDeps } from "./group-maintenance.ts";

const QUEUE = queueId(1);
const ABOUT = { requestId: NO_REQUEST_ID, queueId: QUEUE };

/** A leader whose proposals stay pending until the test commits or drops them. */
class Leader {
  readonly log: ManualLog;
  tasks: GroupMaintenance;
  readonly #deps: GroupMaintenanceDeps;
  /** The kinds of the proposed commands. */
  readonly proposed: string[] = [];
  allSupportLevel = true;
  mandatoryLevel = 0;
  readonly #waiting: {
    readonly command: Uint8Array;
    readonly pending: PendingCommand | undefined;
  }[] = [];

  constructor(group = groupId(0), level = 1) {
    this.log = new ManualLog(group, level);
    this.#deps = {
      group,
      unfinishedCheck: { dueMs: 0 },
      newCluster: { untilMs: -Infinity },
      machine: () => this.log.machine,
      propose: (command, operations, pending) => {
        expect(operations).toBe(1);
        const valid = validateCommand(command);
        this.proposed.push(valid.ok ? valid.kind : "malformed");
        this.#waiting.push({ command, pending });
      },
      randomBytes: (count) => new Uint8Array(count).fill(7),
      mandatoryLevel: () => this.mandatoryLevel,
      supportedLevel: () => (this.allSupportLevel ? LEVEL_MAX : 1),
    };
    this.tasks = new GroupMaintenance(this.#deps);
  }

  /** Starts a new period of leadership on the same log. */
  reelect(): void {
    this.tasks = new GroupMaintenance(this.#deps);
  }

  /** Creates the leader of a cluster that is already initialised. */
  static ofOldCluster(level = LEVEL_MIN): Leader {
    const leader = new Leader(groupId(0), level);
    const secret = new Uint8Array(32);
    leader.log.write(encoded(encodeInitCluster, { requestId: NO_REQUEST_ID, secret }));
    return leader;
  }

  /** Runs the tasks at `nowMs` and returns the kinds of the commands that they propose. */
  run(nowMs: number): string[] {
    this.proposed.length = 0;
    this.tasks.run(monotonic(nowMs), clusterTime(this.log.nowMs), 0);
    return [...this.proposed];
  }

  /** Applies all pending proposals. */
  commit(): void {
    for (const { command, pending } of this.#waiting.splice(0)) {
      const [outcome] = this.log.write(command);
      if (outcome !== undefined) pending?.settled(outcome);
    }
  }

  /** Drops all pending proposals. */
  lose(): void {
    for (const { pending } of this.#waiting.splice(0)) pending?.lost();
  }

  reserve(group = groupId(0), name = "orders"): void {
    const texts = { extra: new Map([["color", "red"]]), tags: new Map() };
    const about = { requestId: NO_REQUEST_ID, name, attributes: DEFAULT_ATTRIBUTES };
    this.log.write(encoded(encodeReserveQueue, { ...about, group, ...texts }));
  }
}

describe("a new cluster", () => {
  test("a new cluster gets its secret once and then the newest feature level", () => {
    const leader = new Leader();
    expect(leader.run(0)).toEqual(["initCluster"]);
    expect(leader.run(10)).toEqual([]);
    leader.commit();
    expect(leader.log.machine.secret).toEqual(new Uint8Array(32).fill(7));
    expect(leader.run(20)).toEqual(["raiseLevel"]);
    expect(leader.run(30)).toEqual([]);
    leader.commit();
    expect(leader.log.machine.level).toBe(LEVEL_MAX);
  });

  test("the next leader sets the secret if the first leader's proposal was lost", () => {
    const leader = new Leader();
    leader.run(0);
    leader.lose();
    leader.reelect();
    expect(leader.run(10)).toEqual(["initCluster"]);
  });

  test("a leader retries the secret and the feature level if its proposals are lost", () => {
    const leader = new Leader();
    leader.run(0);
    leader.lose();
    expect(leader.run(10)).toEqual(["initCluster"]);
    leader.commit();
    expect(leader.run(20)).toEqual(["raiseLevel"]);
    leader.lose();
    expect(leader.run(30)).toEqual(["raiseLevel"]);
    leader.commit();
    expect(leader.log.machine.level).toBe(LEVEL_MAX);
  });

  test.each([
    ["soon", 29_999, ["raiseLevel"]],
    ["late", 30_000, []],
  ])(
    "a new cluster's feature level is raised only if all members support it within 30 s (%s: %i ms)",
    (_, nowMs, proposed) => {
      const leader = new Leader();
      leader.allSupportLevel = false;
      leader.run(0);
      leader.commit();
      expect(leader.run(20_000)).toEqual([]);
      leader.allSupportLevel = true;
      expect(leader.run(nowMs)).toEqual(proposed);
    },
  );

  test("a re-elected leader raises a new cluster's feature level unless it has already risen", () => {
    const leader = new Leader();
    leader.run(0);
    leader.commit();
    leader.reelect();
    expect(leader.run(10)).toEqual(["raiseLevel"]);
    leader.commit();
    leader.reelect();
    expect(leader.run(20)).toEqual([]);
  });

  test("no secret is proposed by other groups or when one already exists", () => {
    expect(new Leader(groupId(1)).run(0)).toEqual([]);
    expect(Leader.ofOldCluster(1).run(0)).toEqual([]);
  });
});

describe("abandoned queue creations and deletions", () => {
  test("an abandoned queue creation is completed after three seconds", () => {
    const leader = Leader.ofOldCluster();
    leader.reserve();
    expect(leader.run(0)).toEqual([]);
    expect(leader.run(2_000)).toEqual([]);
    expect(leader.run(3_000)).toEqual(["createQueue"]);
    leader.commit();
    expect(leader.proposed).toEqual(["createQueue", "confirmQueue"]);
    leader.commit();
    expect(leader.log.machine.describe(QUEUE)).toMatchObject({ name: "orders", placement: 1 });
    expect(leader.log.machine.describe(QUEUE)?.extra.get("color")).toBe("red");
    expect(leader.log.machine.findQueue("orders")?.state).toBe("active");
    expect(leader.run(60_000)).toEqual([]);
  });

  test("an abandoned queue deletion is completed after three seconds", () => {
    const leader = Leader.ofOldCluster();
    leader.reserve();
    leader.log.write(creationOf(QUEUE, "orders"), encoded(encodeConfirmQueue, ABOUT));
    leader.log.write(encoded(encodeMarkDeleting, ABOUT));
    leader.run(0);
    expect(leader.run(3_000)).toEqual(["deleteQueue"]);
    leader.commit();
    expect(leader.proposed).toEqual(["deleteQueue", "forgetQueue"]);
    leader.commit();
    expect(leader.log.machine.describe(QUEUE)).toBeUndefined();
    expect(leader.log.machine.findQueue("orders")).toBeUndefined();
  });

  test("abandoned changes are checked once a second and retried if the proposal is lost", () => {
    const leader = Leader.ofOldCluster();
    leader.reserve();
    leader.run(500);
    leader.run(2_900);
    expect(leader.run(3_899)).toEqual([]);
    expect(leader.run(3_900)).toEqual(["createQueue"]);
    leader.lose();
    expect(leader.proposed).toEqual(["createQueue"]);
    expect(leader.run(5_900)).toEqual([]);
    expect(leader.run(6_900)).toEqual(["createQueue"]);
  });

  test("at most sixteen abandoned changes are completed at a time", () => {
    const leader = Leader.ofOldCluster();
    for (let i = 0; i < 20; i++) leader.reserve(groupId(0), `queue-${i}`);
    leader.run(0);
    expect(leader.run(3_000)).toHaveLength(16);
  });

  test("an abandoned creation in a data group is handed to the reconciler", () => {
    const leader = Leader.ofOldCluster();
    leader.reserve(groupId(1));
    leader.run(0);
    expect(leader.run(3_000)).toEqual(["createQueue"]);
    leader.commit();
    expect(leader.log.machine.remoteQueues.unconfirmed.get(groupId(1))).toEqual(new Set([QUEUE]));
    for (const nowMs of [6_000, 9_000]) expect(leader.run(nowMs)).toEqual([]);
  });

  test("the abandonment timer restarts with each leader and with each new change", () => {
    const leader = Leader.ofOldCluster();
    leader.reserve();
    leader.run(0);
    leader.reelect();
    expect(leader.run(4_000)).toEqual([]);
    leader.log.write(creationOf(QUEUE, "orders"), encoded(encodeConfirmQueue, ABOUT));
    leader.run(5_000);
    leader.log.write(encoded(encodeMarkDeleting, ABOUT));
    expect(leader.run(7_000)).toEqual([]);
    expect(leader.run(9_999)).toEqual([]);
    expect(leader.run(10_999)).toEqual(["deleteQueue"]);
  });
});

describe("time entries", () => {
  /** Returns true if a time entry is needed at this cluster time. */
  const wants = ({ tasks }: Leader, clusterMs: number, inFlight = 0): boolean =>
    tasks.run(monotonic(0), clusterTime(clusterMs), inFlight);

  test("no time entry is needed while no timer is pending", () => {
    expect(wants(Leader.ofOldCluster(), 10_000_000)).toBe(false);
  });

  test("a time entry is needed when a delay expires and every ten seconds before, unless an entry is in flight", () => {
    const leader = Leader.ofOldCluster();
    leader.log.write(creationOf(QUEUE, "orders"), sendOf(QUEUE, ["later"], { delayMs: 60_000 }));
    expect(wants(leader, 1_001)).toBe(false);
    expect(wants(leader, 10_999)).toBe(false);
    expect(wants(leader, 11_000)).toBe(true);
    leader.log.nowMs = 60_000;
    leader.log.write();
    const due = leader.log.machine.nextDue() ?? 0;
    expect(due).toBeGreaterThan(60_000);
    expect(wants(leader, due - 1)).toBe(false);
    expect(wants(leader, due)).toBe(true);
    expect(wants(leader, due, 1)).toBe(false);
  });

  test("a time entry is needed immediately while more work is due than one entry processes", () => {
    const leader = Leader.ofOldCluster();
    leader.log.write(creationOf(QUEUE, "orders"));
    const texts = Array.from({ length: 1_000 }, () => "");
    for (let i = 0; i < 2; i++) leader.log.write(sendOf(QUEUE, texts, { delayMs: 1_000 }));
    leader.log.nowMs = 5_000;
    leader.log.write();
    expect(wants(leader, 5_000)).toBe(true);
    leader.log.write();
    expect(wants(leader, 5_000)).toBe(false);
  });
});

test("a match vector is logged once a second, and immediately by a new leader", () => {
  const leader = new Leader();
  const takes = (nowMs: number): boolean =>
    leader.tasks.takeMatchVector(monotonic(nowMs), () => []) !== undefined;
  expect([0, 999, 1_000, 1_999, 2_000].map(takes)).toEqual([true, false, true, false, true]);
  leader.reelect();
  expect(takes(2_001)).toBe(true);
});
