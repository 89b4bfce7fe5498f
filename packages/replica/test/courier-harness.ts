/**
 * A test harness for couriers: real state machines for three data groups, whose logs, leaders and network the test
 * controls. A message is identified by the size of its body.
 */
import { crc32 } from "node:zlib";
import {
  clusterTime,
  type GroupId,
  groupId,
  logIndex,
  monotonic,
  must,
  wallTime,
} from "@kqueuey/base";
import {
  bodyRecordLength,
  DEAD_LETTER_NOW,
  EntryBuilder,
  encodeConfirmSync,
  encodeSyncQueue,
  type Outcome,
  QueueMachine,
  queueId,
  validateCommand,
} from "@kqueuey/queue";
import { type BodyRef, LOST_BODY } from "@kqueuey/storage";
import { encodeCommand, recordBytes, type TestCommand } from "../../queue/test/commands.ts";
import { type EngineReply, failure } from "../src/api/engine-request.ts";
import { Courier } from "../src/courier/courier.ts";
import { DroppedDuplicates } from "../src/courier/dropped-duplicates.ts";
import { TopicFollowUps } from "../src/courier/topic-follow-ups.ts";
import type { PendingCommand } from "../src/proposals/proposals.ts";
import type { BodyStatus } from "../src/repair/lost-bodies.ts";
import { encoded, raiseOf } from "../src/testing/manual-log.ts";
import { testContext } from "../src/testing/test-context.ts";
import { topicFollowUpsDefaults, topicPortDefaults } from "./default-deps.ts";

/** A delivery that a courier has sent. It can be executed any number of times. */
export interface Packet {
  readonly to: GroupId;
  readonly command: Uint8Array;
  /** Undefined once the sender has got its reply. */
  done: ((reply: EngineReply) => void) | undefined;
}

/** A state machine and its log. */
class Log {
  machine: QueueMachine;
  readonly id: GroupId;
  readonly entries: Uint8Array[] = [];

  constructor(id: GroupId) {
    this.id = id;
    this.machine = new QueueMachine({ group: id });
    this.append(raiseOf(), 0);
  }

  append(command: Uint8Array | undefined, nowMs: number): Outcome | undefined {
    const builder = new EntryBuilder();
    if (command !== undefined) {
      const valid = validateCommand(command);
      if (!valid.ok) throw new Error(valid.error);
      builder.append(command, valid.operations);
    }
    const data = builder.finish({ clusterTimeMs: clusterTime(nowMs), wallTimeMs: wallTime(nowMs) });
    let result: Outcome | undefined;
    this.machine.apply(logIndex(this.entries.push(data)), data, {
      outcome: (_, outcome) => {
        result = outcome;
      },
    });
    return result;
  }
}

/** One data group with the courier of its current leader. */
export class TestGroup extends Log {
  /** The commands that the courier has proposed and that are not committed yet. */
  readonly proposed: { readonly command: Uint8Array; readonly pending: PendingCommand }[] = [];
  readonly #harness: CourierHarness;
  #term = 0;
  #courier: Courier;

  constructor(id: GroupId, harness: CourierHarness) {
    super(id);
    this.#harness = harness;
    this.#courier = this.#createCourier();
  }

  run(): void {
    this.#courier.run(monotonic(this.#harness.nowMs));
  }

  isStalled(source: number, target: number): boolean {
    return this.#courier.isStalled(source, target);
  }

  commit(): void {
    for (const { command, pending } of this.proposed.splice(0)) {
      pending.settled(must(this.append(command, this.#harness.nowMs), "an outcome"));
    }
  }

  /** Replaces the leader with one that starts from a snapshot. The old leader's proposals survive if `commits`. */
  elect(commits: boolean): void {
    this.#term += 1;
    for (const { command, pending } of this.proposed.splice(0)) {
      pending.lost();
      if (commits) this.append(command, this.#harness.nowMs);
    }
    const loaded = new QueueMachine({ group: this.id });
    this.machine.beginCheckpoint("full");
    for (const { key, bytes } of this.machine.nextCheckpointUnits(Infinity).units) {
      loaded.loadUnit(key, bytes);
    }
    const error = loaded.finishLoad();
    if (error !== undefined) throw new Error(error);
    this.machine = loaded;
    this.#courier = this.#createCourier();
  }

  recordAt({ entry, offset }: BodyRef): Uint8Array {
    const data = must(this.entries[entry - 1], "an entry");
    return data.subarray(offset, offset + (bodyRecordLength(data, offset) ?? 0));
  }

  idAt(ref: BodyRef): number {
    return this.recordAt(ref).length - recordBytes(0);
  }

  #createCourier(): Courier {
    const harness = this.#harness;
    const statusOf = (ref: BodyRef): BodyStatus => harness.lost.get(this.idAt(ref)) ?? "intact";
    const term = this.#term;
    const context = testContext({
      machine: () => this.machine,
      isStopped: () => term !== this.#term,
      append: (command, _operations, pending) =>
        this.proposed.push({ command, pending: must(pending, "the callbacks") }),
      later: (task) => harness.tasks.push(task),
      call: (to, request, done) => {
        if (request.kind === "command")
          harness.network.push({ to, command: request.command, done });
        else if (request.kind === "describe")
          done({ kind: "described", view: harness.group(to).machine.describe(request.queueId) });
        // A repeated keyed send asks whether its original was cancelled, which no test does.
        else if (request.kind === "inspect")
          done({ kind: "inspected", result: { kind: "results", messages: [] } });
      },
    });
    return new Courier({
      ...context,
      clusterNow: () => 0,
      duplicates: new DroppedDuplicates(),
      followUps: new TopicFollowUps(topicFollowUpsDefaults(context.machine)),
      group: this.id,
      holdsMovesTo: () => false,
      admittedBytesMax: () => Number.POSITIVE_INFINITY,
      bodyStatuses: () => statusOf,
      failed: () => undefined,
      node: {
        ...topicPortDefaults(),
        crc32,
        readResponseBodies: (refs, done) => {
          const read = (ref: BodyRef): Uint8Array =>
            statusOf(ref) === "intact" ? this.recordAt(ref) : LOST_BODY;
          done({ ok: true, value: refs.map(read) });
        },
        released: () => undefined,
        later: (task) => harness.tasks.push(task),
        metadata: () => harness.catalogueCopy,
      },
    });
  }
}

export class CourierHarness {
  nowMs = 1_000;
  /** The copy of group 0 that the couriers read. It changes only in `refreshCatalogue`. */
  readonly catalogueCopy: QueueMachine = new QueueMachine({ group: groupId(0) });
  /** The messages whose bodies cannot be read. */
  readonly lost: Map<number, BodyStatus> = new Map();
  /** Every delivery that was ever sent, in order. */
  readonly network: Packet[] = [];
  readonly tasks: (() => void)[] = [];
  readonly groups: readonly TestGroup[] = [1, 2, 3].map((id) => new TestGroup(groupId(id), this));
  readonly #catalogue = new Log(groupId(0));
  readonly #homes = new Map<number, TestGroup>();
  #messages = 0;

  group(id: number): TestGroup {
    return must(this.groups[id - 1], "a group");
  }

  homeOf(queue: number): TestGroup {
    return must(this.#homes.get(queue), "a queue");
  }

  /** Creates a queue in a group, and returns its id. */
  create(group: number, options: { isFifo?: boolean; deadLetter?: number } = {}): number {
    const queue = this.#homes.size + 1;
    this.#homes.set(queue, this.group(group));
    const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
    const { deadLetter: to } = options;
    const attributes = {
      ...(options.isFifo === true && { fifo }),
      ...(to !== undefined && {
        deadLetter: { queueId: queueId(to), group: this.homeOf(to).id, maximumReceives: 1_000 },
      }),
    };
    this.#changeCatalogue({ op: "reserve", name: `q${queue}`, group });
    this.#changeCatalogue({ op: "create", queue, attributes });
    this.#reconcile(queue);
    return queue;
  }

  delete(queue: number): void {
    this.#changeCatalogue({ op: "mark", queue });
    this.#reconcile(queue);
  }

  /** Applies up to `entries` more entries of group 0 to the couriers' copy. */
  refreshCatalogue(entries: number = Infinity): void {
    const copy = this.catalogueCopy;
    for (const data of this.#catalogue.entries.slice(copy.appliedIndex).slice(0, entries)) {
      copy.apply(logIndex(copy.appliedIndex + 1), data, undefined);
    }
  }

  execute(command: Extract<TestCommand, { readonly queue: number }>): Outcome | undefined {
    return this.homeOf(command.queue).append(encodeCommand(command), this.nowMs);
  }

  /** Sends a message and returns its id. Its message group matters only in a FIFO queue. */
  send(queue: number, group = "a", size: number = ++this.#messages): number {
    const isFifo = this.homeOf(queue).machine.attributes(queueId(queue))?.fifo !== undefined;
    const message = { size, group, deduplicationId: `${size}` };
    this.execute({ op: isFifo ? "sendFifo" : "send", queue, messages: [message] });
    return size;
  }

  /** Receives up to `limit` messages and dead-letters them. */
  deadLetter(queue: number, limit = 1_000): void {
    const grant = this.execute({ op: "receive", queue, limit });
    if (grant?.kind !== "granted" || grant.count === 0) return;
    const leases = [...grant.sequences].map(
      (sequence, i) => [sequence, grant.tokens[i] ?? 0, DEAD_LETTER_NOW] as const,
    );
    this.execute({ op: "fail", queue, leases });
  }

  /** Returns the ids of a queue's messages in any state, in queue order. */
  contents(queue: number): number[] {
    const home = this.homeOf(queue);
    const found: (readonly [number, number])[] = [];
    const range = { from: logIndex(0), upTo: home.machine.appliedIndex };
    home.machine.visitLiveBodies(range, (entry, offset, owner, sequence) => {
      if (owner === queue) found.push([sequence, home.idAt({ entry, offset })]);
    });
    return found.sort(([a], [b]) => a - b).map(([, id]) => id);
  }

  /** Runs the deferred tasks and every courier. */
  run(): void {
    for (const group of this.groups) group.run();
    while (this.tasks.length > 0) this.tasks.shift()?.();
  }

  advance(ms: number): void {
    this.nowMs += ms;
    for (const group of this.groups) group.append(undefined, this.nowMs);
  }

  /** Executes a delivery at its target. Unless `responds`, the sender is still waiting afterwards. */
  arrive(packet: Packet, responds: boolean): void {
    const outcome = this.group(packet.to).append(packet.command, this.nowMs);
    if (responds && outcome !== undefined && outcome.kind !== "granted")
      this.#reply(packet, { kind: "outcome", outcome });
  }

  timeOut(packet: Packet): void {
    this.#reply(packet, failure("UNAVAILABLE", "no leader responded"));
  }

  /** Runs without faults for some rounds of `stepMs` each. Deliveries to the group `down` time out. */
  settle({ rounds = 30, stepMs = 100, down = -1 } = {}): void {
    for (let round = 0; round < rounds; round++) {
      this.run();
      for (const group of this.groups) group.commit();
      for (const packet of this.network.filter(({ done }) => done !== undefined)) {
        if (packet.to === down) this.timeOut(packet);
        else this.arrive(packet, true);
      }
      this.advance(stepMs);
    }
  }

  #reply(packet: Packet, reply: EngineReply): void {
    packet.done?.(reply);
    packet.done = undefined;
  }

  /** Copies a queue's definition to its data group, as the reconciler does. */
  #reconcile(queue: number): void {
    const sync = must(this.#catalogue.machine.remoteQueues.syncCommand(queueId(queue)), "a change");
    this.homeOf(queue).append(encoded(encodeSyncQueue, sync), this.nowMs);
    this.#catalogue.append(encoded(encodeConfirmSync, sync), this.nowMs);
  }

  #changeCatalogue(command: TestCommand): void {
    this.#catalogue.append(encodeCommand(command), this.nowMs);
  }
}
