/** Tests that a resume lifts a message group's hold and debt, and that copies of holds respect it in every order. */
import { groupId, must, Prng } from "@kqueuey/base";
import { describe, expect, test } from "vitest";
import { recordResumes } from "../src/apply/limits/resumes.ts";
import { RECENT_RESUMES_MAX } from "../src/format/limits.ts";
import { DEFAULT_ATTRIBUTES, type QueueAttributes } from "../src/format/queues/attributes.ts";
import { withResume } from "../src/format/queues/group-resumes.ts";
import { encodeChangeGroups, encodeHoldGroups, type GroupHold, queueId } from "../src/index.ts";
import { keyOf, requestIdOf, type TestLease } from "./commands.ts";
import { checkpoint, Driver, entryOf, type PlainOutcome, restore, resumed } from "./driver.ts";
import { leasesOf } from "./fixtures.ts";
import { encoded, syncQueue } from "./group-commands.ts";
import { encodeJobCommand, FIFO_QUEUE, JobDriver, type TestJob } from "./job-driver.ts";

const QUEUE = queueId(1);
const DAY_MS = 86_400_000;

function resumeOf(group: string) {
  return { group, key: keyOf(group), action: "resume" } as const;
}

function resume(driver: Driver, group: string, id?: string): void {
  const command = { requestId: requestIdOf(id), queueId: QUEUE, changes: [resumeOf(group)] };
  const bytes = encoded((writer) => encodeChangeGroups(writer, command));
  expect(driver.apply(entryOf(bytes, driver.timeMs))).toMatchObject([{ kind: "done" }]);
}

describe.each([
  ["standard", {}],
  ["FIFO", FIFO_QUEUE],
])("a resume in a %s queue", (kind, attributes) => {
  function send(driver: JobDriver, ...jobs: readonly TestJob[]): void {
    const isFifo = kind === "FIFO";
    const messages = jobs.map((job, at) => ({
      ...job,
      ...(isFifo && { deduplicationId: `${at}` }),
    }));
    driver.job({ op: isFifo ? "sendFifoJobs" : "sendJobs", queue: 1, messages });
  }

  function hold(driver: JobDriver): void {
    const [number, token] = driver.leaseOne();
    driver.job({ op: "releaseJobs", queue: 1, lease: [number, token, 0], holdGroupMs: DAY_MS });
  }

  test("lifts the hold of its group only, and its retry lifts no later hold", () => {
    const driver = new JobDriver(attributes);
    send(driver, { group: "a" }, { group: "b" });
    hold(driver);
    hold(driver);
    expect(driver.take()).toEqual([]);
    resume(driver, "a", "first");
    expect(leasesOf(resumed(driver), 1, 10, 1_000)).toHaveLength(1);
    hold(driver);
    resume(driver, "a", "first");
    expect(driver.take()).toEqual([]);
    resume(driver, "a", "second");
    expect(driver.take()).toEqual([1]);
  });

  test("clears a debt, but neither fills the bucket nor keeps its record", () => {
    const rate = { count: 1, perMs: 1_000, burst: 1, unit: "cost" } as const;
    const driver = new JobDriver({ ...attributes, jobs: { groupLimit: { inFlight: 0, rate } } });
    send(driver, { group: "a", cost: 100_000 }, { group: "a" });
    driver.job({ op: "complete", queue: 1, lease: driver.leaseOne() });
    driver.advance(5_000);
    expect(driver.take()).toEqual([]);
    expect(driver.machine.jobs.mayLimitGroups(QUEUE)).toBe(true);
    resume(driver, "a");
    driver.advance(999);
    resume(driver, "a");
    expect(driver.take()).toEqual([]);
    driver.advance(1);
    expect(driver.machine.jobs.mayLimitGroups(QUEUE)).toBe(false);
    expect(driver.take()).toEqual([2]);
  });
});

test("a queue remembers a bounded number of resumes, and forgets those that are confirmed", () => {
  const added = (version: number) => ({ key: keyOf(`g${version}`), version });
  const recent = Array.from({ length: RECENT_RESUMES_MAX }, (_, at) => added(at + 2));
  const full = { forgottenUpTo: 0, recent };
  expect(withResume(full, added(2_000), 1)).toBeUndefined();
  const again = withResume(full, { ...added(2), version: 2_000 }, 1);
  expect(again?.recent).toHaveLength(RECENT_RESUMES_MAX);
  expect(withResume(full, added(2_000), 1_999)).toEqual({
    forgottenUpTo: RECENT_RESUMES_MAX + 1,
    recent: [added(2_000)],
  });
});

/** One partition in a separate Raft group. Its clock does not advance, so the end times of holds are comparable. */
class Partition extends Driver {
  version = 0;
  /** In the order of their messages. */
  leases: readonly TestLease[] = [];

  constructor() {
    super(groupId(1));
    this.run([{ op: "init", secret: 1 }], 1_000);
  }

  execute(command: Uint8Array): PlainOutcome {
    const [outcome = {}] = this.apply(entryOf(command, this.timeMs));
    expect(this.machine.checkInvariants()).toBeUndefined();
    return outcome;
  }

  reload(): void {
    const store = new Map<number, Uint8Array>();
    checkpoint(this.machine, store, { mode: "full" });
    const machine = restore(store, groupId(1));
    if (typeof machine === "string") throw new Error(machine);
    this.replace(machine);
  }

  heldMs(group: string): number {
    const [backlog] = this.machine.messageGroups.byKeys(QUEUE, [keyOf(group)]) ?? [];
    return (backlog?.restriction?.untilMs ?? this.timeMs) - this.timeMs;
  }
}

test.each([
  ["standard", "sendJobs", undefined],
  ["FIFO", "sendFifoJobs", { deduplicationScope: "queue", contentBasedDeduplication: false }],
] as const)(
  "a recovered %s partition keeps no hold that a forgotten resume has lifted",
  (_, op, fifo) => {
    const survivor = new Partition();
    const first = { ...DEFAULT_ATTRIBUTES, fifo };
    survivor.execute(syncQueue(1, 1, { attributes: first }));
    const messages = [{ group: "a", ...(fifo && { deduplicationId: "d" }) }];
    survivor.execute(encodeJobCommand({ op, queue: 1, messages }));
    const lease = must(leasesOf(survivor, 1, 1, 60_000)[0], "a lease");
    survivor.execute(encodeJobCommand({ op: "releaseJobs", queue: 1, lease, holdGroupMs: DAY_MS }));
    expect(leasesOf(survivor, 1, 1, 60_000)).toEqual([]);

    // The lost replicas have confirmed version 2, so version 3 no longer lists its resume.
    const second = must(
      recordResumes(first, [resumeOf("a")], { version: 1, confirmed: 1 }),
      "room",
    );
    const third = must(
      recordResumes(second, [resumeOf("b")], { version: 2, confirmed: 2 }),
      "room",
    );
    survivor.execute(syncQueue(1, 3, { attributes: third }));
    survivor.reload();
    expect(survivor.heldMs("a")).toBe(0);
    expect(leasesOf(survivor, 1, 1, 60_000)).toHaveLength(1);
  },
);

const GROUPS = ["a", "b"];
const STEPS = 50;

/** Plays group 0 and the hold copiers of three partitions. Every command may be delayed and repeated. */
class Partitions {
  readonly #random: Prng;
  readonly #partitions = [new Partition(), new Partition(), new Partition()];
  /** The attributes of each version from 1, and the group that the version has resumed. */
  readonly #versions: { attributes: QueueAttributes; group?: string }[] = [
    { attributes: DEFAULT_ATTRIBUTES },
  ];
  /** Each hold, with the number of resumes of its group that its partition had applied. */
  readonly #holds: { group: string; ms: number; resumes: number }[] = [];
  readonly #copies: { source: Partition; target: Partition; hold: GroupHold }[] = [];
  rejections = 0;

  constructor(seed: number) {
    this.#random = new Prng(seed);
    for (const partition of this.#partitions) {
      this.#sync(partition, 1);
      const messages = GROUPS.flatMap((group) => Array.from({ length: STEPS }, () => ({ group })));
      partition.execute(encodeJobCommand({ op: "sendJobs", queue: 1, messages }));
      partition.leases = leasesOf(partition, 1, messages.length, 60_000).sort(([a], [b]) => a - b);
    }
  }

  step(number: number): void {
    const random = this.#random;
    const [partition, group] = [random.pick(this.#partitions), random.pick(GROUPS)];
    const action = random.pick([
      "resume",
      "hold",
      "sync",
      "sync",
      "sync",
      "copy",
      "copy",
      "reload",
    ]);
    if (action === "resume") this.#resume(group);
    else if (action === "hold") this.#hold(partition, group, number);
    else if (action === "reload") partition.reload();
    else if (action === "copy") this.#copy(random.between(0, this.#copies.length));
    else this.#sync(partition, Math.max(1, this.#versions.length - random.between(0, 1)));
    for (const each of this.#partitions)
      expect(each.heldMs(group)).toBeLessThanOrEqual(this.#longestHold(group, each.version));
  }

  /** Delivers everything, and expects every partition to have the longest hold since its group's last resume. */
  settle(): void {
    for (const partition of this.#partitions) this.#sync(partition, this.#versions.length);
    // The loop also visits the copies that a rejection adds.
    for (let at = 0; at < this.#copies.length; at++) this.#copy(at);
    for (const group of GROUPS) {
      const ms = this.#longestHold(group, this.#versions.length);
      expect(this.#partitions.map((partition) => partition.heldMs(group))).toEqual([ms, ms, ms]);
    }
  }

  #resumesOf(group: string, version: number): number {
    return this.#versions.slice(0, version).filter((each) => each.group === group).length;
  }

  #longestHold(group: string, version: number): number {
    const resumes = this.#resumesOf(group, version);
    const current = this.#holds.filter((each) => each.group === group && each.resumes === resumes);
    return Math.max(0, ...current.map(({ ms }) => ms));
  }

  #resume(group: string): void {
    const confirmed = Math.min(...this.#partitions.map(({ version }) => version));
    const before = must(this.#versions.at(-1), "a version").attributes;
    const progress = { version: this.#versions.length, confirmed };
    const attributes = must(recordResumes(before, [resumeOf(group)], progress), "room");
    this.#versions.push({ attributes, group });
  }

  #sync(partition: Partition, version: number): void {
    const { attributes } = must(this.#versions[version - 1], "a version");
    partition.execute(syncQueue(1, version, { attributes }));
    partition.version = Math.max(partition.version, version);
  }

  #hold(source: Partition, group: string, step: number): void {
    const ms = this.#random.between(1, 100_000);
    const [number, token] = must(source.leases[GROUPS.indexOf(group) * STEPS + step], "a lease");
    const lease = [number, token, DAY_MS] as const;
    source.execute(encodeJobCommand({ op: "releaseJobs", queue: 1, lease, holdGroupMs: ms }));
    this.#holds.push({ group, ms, resumes: this.#resumesOf(group, source.version) });
    for (const hold of source.machine.partitions.sharedHolds(QUEUE, "all"))
      for (const target of this.#partitions.filter((each) => each !== source))
        this.#copies.push({ source, target, hold });
  }

  #copy(at: number): void {
    const copy = this.#copies[at];
    if (copy === undefined) return;
    const { source, target, hold } = copy;
    const holds = [{ ms: hold.untilMs - source.timeMs, ...hold }];
    const command = encoded((writer) => encodeHoldGroups(writer, { queueId: QUEUE, holds }));
    if (target.execute(command)["kind"] === "done") return;
    this.rejections += 1;
    for (const again of source.machine.partitions.sharedHolds(QUEUE, [hold.group]))
      this.#copies.push({ source, target, hold: again });
  }
}

test("all partitions have exactly the holds that follow their group's last resume, in any order of delivery", () => {
  let rejections = 0;
  for (let seed = 1; seed <= 40; seed++) {
    const partitions = new Partitions(seed);
    for (let step = 0; step < STEPS; step++) partitions.step(step);
    partitions.settle();
    rejections += partitions.rejections;
  }
  expect(rejections).toBeGreaterThan(0);
});
