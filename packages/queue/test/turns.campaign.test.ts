/** Tests that the message groups of a standard queue take turns. */
import { describe, expect, it } from "vitest";
import { LEVEL_MAX } from "../src/format/limits.ts";
import { type QueueAttributeChanges, queueId } from "../src/index.ts";
import type { TestLease } from "./commands.ts";
import { type Driver, driverAtLevel, resumed } from "./driver.ts";

const NEVER_NOISY = { fairness: { inFlightMin: 1, inFlightPercent: 100 } };

/** A queue whose groups are named by one letter. The messages without a group are shown as "-". */
class Tenants {
  driver: Driver;
  /** Whether the next receives are those of a worker. */
  isWorker = false;
  readonly #groups = [""];

  constructor(attributes: QueueAttributeChanges = {}, level: number = LEVEL_MAX) {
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

  /** Returns the leases of the next messages, which stay in flight. */
  take(limit: number, visibilityMs: number): TestLease[] {
    return this.#receive(limit, visibilityMs).leases;
  }

  /** Returns how many deliveries precede the next one of a group. */
  waitOf(group: string): number {
    let count = 0;
    while (count < 1_000 && this.work(1) !== group) count += 1;
    return count;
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

  #receive(limit: number, visibilityMs = 600_000) {
    const fields = { queue: 1, limit, visibilityMs, claimsLastAttempts: this.isWorker };
    const [grant] = this.driver.run([{ op: "receive", ...fields }]);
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
  it.each([10, 11].flatMap((level) => [1, 4, 20].map((batch) => [level, batch])))(
    "at level %d, groups alternate in receives of %d, and every tenth delivery takes the oldest",
    (level, batch) => {
      const tenants = new Tenants({}, level).send(BACKLOGS);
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
    [11, 5],
  ])("at level %d, a group is noisy from %d messages in flight by default", (level, count) => {
    const tenants = new Tenants({}, level).send("a".repeat(40));
    const noisyAfter = (limit: number): number | undefined => {
      tenants.lease(limit);
      return tenants.driver.machine.describe(queueId(1))?.noisyGroups;
    };
    expect([noisyAfter(count - 1), noisyAfter(1)]).toEqual([0, 1]);
  });
});

describe("the waits of busy groups", () => {
  /** Group a has idle leases, and then gets new messages, which are older than a backlog of group b. */
  function withIdleLeases(
    count: number,
    level?: number,
  ): { tenants: Tenants; leases: TestLease[] } {
    const tenants = new Tenants({}, level).send("a".repeat(count));
    const leases = tenants.take(count, 5_000);
    return { tenants: tenants.send("aaa").send("b".repeat(450)), leases };
  }

  it.each([
    [1, 2],
    [6, 12],
    [30, 60],
    [300, 400],
  ])("a group with %d leases lets %d deliveries pass, including the tenth ones", (leases, wait) => {
    const { tenants } = withIdleLeases(leases);
    expect(tenants.peek(wait + 1).indexOf("a")).toBe(wait);
    expect(tenants.waitOf("a")).toBe(wait);
  });

  /** Group a has old leases, and has just been served once more, beside a backlog without groups. */
  function withSlowJobs(count: number): { tenants: Tenants; leases: TestLease[] } {
    const tenants = Object.assign(new Tenants(), { isWorker: true }).send("a".repeat(count));
    const leases = tenants.take(count, 5_000);
    tenants.send("-".repeat(900)).work(450, 50);
    tenants.send("aaa");
    while (tenants.peek(1) !== "a") tenants.work(1);
    tenants.lease(1);
    return { tenants, leases };
  }

  it.each([
    [3, 6],
    [4, 80],
  ])(
    "a worker that serves a group with %d leases makes it wait for about %d deliveries",
    (leases, wait) => {
      const waited = withSlowJobs(leases).tenants.waitOf("a");
      // The ungrouped messages have a wait of their own, of at most four deliveries.
      expect(waited).toBeGreaterThanOrEqual(wait - 4);
      expect(waited).toBeLessThanOrEqual(wait + 4);
    },
  );

  it("a worker causes no long wait among groups alone", () => {
    const { tenants } = withIdleLeases(30);
    tenants.isWorker = true;
    tenants.work(60);
    expect(tenants.lease(1)).toBe("a");
    expect(tenants.waitOf("a")).toBe(60);
  });

  it("the long wait outlasts a worker's renewal, and ends when fewer than four leases remain", () => {
    const { tenants, leases } = withSlowJobs(4);
    const [sequence = 0, token = 0] = leases[0] ?? [];
    tenants.driver.run([{ op: "extend", queue: 1, leases: [[sequence, token, 5_000]] }]);
    expect(tenants.work(50)).not.toContain("a");
    tenants.driver.run([{ op: "tombstone", queue: 1, leases: leases.slice(0, 2) }]);
    expect(tenants.work(11)).toContain("a");
  });

  it("at level 10, such a group waits for the whole backlog until the level is raised", () => {
    const { tenants } = withIdleLeases(6, 10);
    expect(tenants.work(50)).not.toContain("a");
    tenants.driver.run([{ op: "raise", level: 11 }]);
    expect(tenants.work(1)).toBe("a");
  });

  it("a waiting group is served if no other group has a message", () => {
    const tenants = new Tenants().send("a".repeat(30));
    expect(tenants.lease(10) + tenants.lease(10) + tenants.lease(10)).toHaveLength(30);
  });

  it("a job that ends at once cuts its group's wait to nothing", () => {
    const { tenants } = withIdleLeases(30);
    expect([tenants.waitOf("a"), tenants.waitOf("a"), tenants.waitOf("a")]).toEqual([60, 1, 1]);
  });

  it("a renewal cuts the wait to the age of its lease", () => {
    const { tenants, leases } = withIdleLeases(30);
    const [sequence = 0, token = 0] = leases[24] ?? [];
    tenants.driver.run([{ op: "extend", queue: 1, leases: [[sequence, token, 5_000]] }]);
    expect(tenants.waitOf("a")).toBe(5);
  });

  it("an expiry cuts the wait to twice the remaining leases", () => {
    const tenants = new Tenants().send("a".repeat(32));
    tenants.take(30, 5_000);
    tenants.take(2, 600_000);
    tenants.send("b".repeat(100)).work(20);
    expect(tenants.send("a").peek(80).indexOf("a")).toBeGreaterThan(60);
    tenants.driver.run([], 7_000);
    expect(tenants.waitOf("a")).toBe(4);
  });

  it("groups with at most a tenth of the leases do not wait", () => {
    const tenants = new Tenants().send("abcdefghij".repeat(20));
    tenants.lease(200);
    expect(tenants.send(`a${"x".repeat(50)}`).waitOf("a")).toBe(0);
  });

  it("the leases of a receive do not make its groups wait during that receive", () => {
    expect(new Tenants().send("aaaa-----").lease(8)).toBe("-a-a-a-a");
  });

  it("the idle leases of ungrouped messages do not hold back the other ungrouped messages", () => {
    const tenants = new Tenants().send("-".repeat(30));
    tenants.lease(30);
    expect(tenants.send("----bbbb").work(8)).toBe("-b-b-b-b");
  });

  it("a machine that is loaded from a checkpoint keeps a turn that is in the future", () => {
    const { tenants } = withIdleLeases(30);
    tenants.work(15);
    const hash = tenants.driver.machine.stateHash();
    tenants.driver = resumed(tenants.driver);
    expect(tenants.driver.machine.stateHash()).toBe(hash);
    expect(tenants.waitOf("a")).toBe(45);
  });

  it("a checkpoint that is taken while a queue has no groups changes no later delivery", () => {
    const [kept, loaded] = [false, true].map((isLoaded) => {
      const tenants = new Tenants().send("aaaa--------");
      const leases = [...tenants.take(4, 5_000), ...tenants.take(4, 5_000)];
      const grouped = leases.filter(([sequence]) => sequence <= 4);
      tenants.driver.run([{ op: "tombstone", queue: 1, leases: grouped }]);
      if (isLoaded) tenants.driver = resumed(tenants.driver);
      tenants.driver.run([{ op: "tombstone", queue: 1, leases }]);
      return [tenants.send("bbbb").work(8), tenants.driver.machine.stateHash()];
    });
    expect(loaded).toEqual(kept);
  });
});
