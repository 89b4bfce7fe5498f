/** Tests that the message groups of a standard queue take turns. */
import { describe, expect, it } from "vitest";
import { type QueueAttributeChanges, queueId } from "../src/index.ts";
import { type Driver, driverAtLevel, resumed } from "./driver.ts";

const NEVER_NOISY = { fairness: { inFlightMin: 1, inFlightPercent: 100 } };

/** A queue whose groups are named by one letter. The messages without a group are shown as "-". */
class Tenants {
  driver: Driver;
  readonly #groups = [""];

  constructor(attributes: QueueAttributeChanges = {}, level = 10) {
    this.driver = driverAtLevel(level);
    this.driver.run([{ op: "create", queue: 1, attributes }], 1_000);
  }

  /** Sends a message for each letter. */
  send(letters: string): this {
    const groups = letters.split("");
    const messages = groups.map((group) => ({ size: 0, group: group === "-" ? undefined : group }));
    this.driver.run([{ op: "send", queue: 1, messages }]);
    this.#groups.push(...groups);
    return this;
  }

  /** Returns the groups of the messages, which stay in flight. */
  lease(limit: number): string {
    return this.#receive(limit).groups;
  }

  /** Receives and acknowledges `count` messages in batches, and returns their groups. */
  work(count: number, batch = 1): string {
    let order = "";
    for (let left = count; left > 0; left -= batch) {
      const { groups, leases } = this.#receive(Math.min(batch, left));
      this.driver.run([{ op: "tombstone", queue: 1, leases }]);
      order += groups;
    }
    return order;
  }

  /** Returns the groups of the next messages according to a peek. */
  peek(limit: number): string {
    const page = this.driver.machine.peek(queueId(1), { order: "next", after: 0, limit });
    return (page?.messages ?? []).map(({ sequence }) => this.#groups[sequence]).join("");
  }

  #receive(limit: number) {
    const [grant] = this.driver.run([{ op: "receive", queue: 1, limit }]);
    const sequences = grant?.["sequences"] as number[];
    const tokens = grant?.["tokens"] as number[];
    expect(this.driver.machine.checkInvariants()).toBeUndefined();
    return {
      groups: sequences.map((sequence) => this.#groups[sequence]).join(""),
      leases: sequences.map((sequence, at) => [sequence, tokens[at] ?? 0] as const),
    };
  }
}

const BACKLOGS = "a".repeat(20) + "b".repeat(20) + "c".repeat(20);

describe("the turns of message groups", () => {
  it.each([1, 4, 20])(
    "groups alternate in receives of %d, and every tenth delivery takes the oldest",
    (batch) => {
      const tenants = new Tenants().send(BACKLOGS);
      expect(tenants.peek(20)).toBe("abcabcabcaabcabcabca");
      expect(tenants.work(20, batch)).toBe("abcabcabcaabcabcabca");
    },
  );

  it("a new group waits for one delivery of each busy group", () => {
    const tenants = new Tenants().send(BACKLOGS);
    expect(tenants.work(4)).toBe("abca");
    expect(tenants.send("x").work(5)).toBe("bcaxb");
  });

  it("the messages without a group share one turn", () => {
    expect(new Tenants().send("------aaabbb").work(9)).toBe("-ab-ab-ab");
  });

  it("a group that refills after each delivery does not overtake the others", () => {
    const tenants = new Tenants().send("xaaaabbbb");
    let order = "";
    while (order.length < 9) {
      order += tenants.work(1);
      if (order.endsWith("x")) tenants.send("x");
    }
    expect(order).toBe("xabxabxab");
  });

  it("a crowd of new groups leaves a backlog every tenth delivery", () => {
    const tenants = new Tenants().send("aaaabcdefghijklmnopqrstuvwxyz");
    expect(tenants.work(20)).toBe("abcdefghiajklmnopqra");
  });

  it("a group at its limit is skipped, and the others still alternate", () => {
    const tenants = new Tenants({ jobs: { groupLimit: { inFlight: 2, rate: undefined } } });
    expect(tenants.send("aaaa").lease(4)).toBe("aa");
    expect(tenants.send("bbbccc").work(6)).toBe("bcbcbc");
  });

  it("a machine that is loaded from a checkpoint continues the rotation, also for a parked group", () => {
    const groupLimit = { inFlight: 2, rate: undefined };
    const tenants = new Tenants({ jobs: { groupLimit } }).send("ppp");
    expect(tenants.lease(3)).toBe("pp");
    expect(tenants.send("----aaaabbbb").work(2)).toBe("-a");
    const hash = tenants.driver.machine.stateHash();
    tenants.driver = resumed(tenants.driver);
    expect(tenants.driver.machine.stateHash()).toBe(hash);
    expect(tenants.work(5)).toBe("b-ab-");
  });

  it("groups still alternate after a backup is restored", () => {
    const tenants = new Tenants(NEVER_NOISY).send(BACKLOGS);
    expect(tenants.lease(2)).toBe("ab");
    tenants.driver.machine.markRestored("backup");
    tenants.driver.machine.endLeases();
    tenants.driver.countBodies();
    expect(new Set(tenants.work(4))).toEqual(new Set("abc"));
  });

  it("a backlog from level 9 is delivered by age until the level is raised", () => {
    const tenants = new Tenants({}, 9).send(BACKLOGS);
    expect(tenants.work(3)).toBe("aaa");
    tenants.driver.run([{ op: "raise", level: 10 }]);
    expect(tenants.work(6)).toBe("abcabc");
  });

  it.each([
    [9, 30],
    [10, 5],
  ])("at level %d, a group is noisy from %d messages in flight by default", (level, count) => {
    const tenants = new Tenants({}, level).send("a".repeat(40));
    const noisyAfter = (limit: number): number | undefined => {
      tenants.lease(limit);
      return tenants.driver.machine.describe(queueId(1))?.noisyGroups;
    };
    expect([noisyAfter(count - 1), noisyAfter(1)]).toEqual([0, 1]);
  });
});
