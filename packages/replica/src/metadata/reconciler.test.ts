/** Tests the reconciler against real state machines, with the test deciding when each command arrives. */
import { type GroupId, groupId, monotonic, must, nodeId } from "@kqueuey/base";
import {
  DEFAULT_ATTRIBUTES,
  encodeMarkDeleting,
  encodePurgeQueue,
  encodeReserveQueue,
  encodeSetQueue,
  LEVEL_MIN,
  NO_REQUEST_ID,
  type QueueId,
  queueId,
} from "@kqueuey/queue";
import { expect, test } from "vitest";
import { type EngineReply, failure } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";
import { creationOf, encoded, ManualLog, raiseOf, sendOf } from "../testing/manual-log.ts";
import { testContext } from "../testing/test-context.ts";
import { REMOVALS_MAX } from "./policy-remover.ts";
import { Reconciler, SOURCES_WAIT_MS, SYNC_RETRY_MS, SYNCS_PER_GROUP_MAX } from "./reconciler.ts";

const DONE: EngineReply = {
  kind: "outcome",
  outcome: { kind: "done", changed: true, replayed: false },
};

/** A command on its way to a data group. */
interface InFlight {
  readonly group: GroupId;
  deliver(): void;
  fail(): void;
}

class Bench {
  readonly logs: readonly ManualLog[];
  readonly inFlight: InFlight[] = [];
  /** While it is set, proposals wait here instead of being applied. */
  proposed: (() => void)[] | undefined;
  #term = 0;
  reconciler = this.elect();
  #nowMs = 0;
  #queues = 0;

  constructor(level = LEVEL_MIN) {
    this.logs = [0, 1, 2].map((id) => new ManualLog(groupId(id), level));
  }

  log(group: number): ManualLog {
    return must(this.logs[group], "the group");
  }

  elect(): Reconciler {
    const term = ++this.#term;
    return new Reconciler(
      testContext({
        isStopped: () => term !== this.#term,
        machine: () => this.log(0).machine,
        append: (command, _, pending) => {
          const apply = (): void => {
            for (const outcome of this.log(0).write(command)) pending?.settled(outcome);
          };
          if (this.proposed === undefined) apply();
          else this.proposed.push(apply);
        },
        call: (group, request, done) => {
          const deliver = (): void => {
            const [outcome] =
              request.kind === "command" ? this.log(group).write(request.command) : [];
            if (outcome !== undefined && outcome.kind !== "granted")
              done({ kind: "outcome", outcome });
          };
          this.inFlight.push({ group, deliver, fail: () => done(failure("UNAVAILABLE", "down")) });
        },
      }),
      { holds: () => false },
    );
  }

  create(group: number): QueueId {
    this.#queues += 1;
    const [id, name] = [queueId(this.#queues), `q${this.#queues}`];
    const settings = { attributes: DEFAULT_ATTRIBUTES, extra: new Map(), tags: new Map() };
    const reserve = { requestId: NO_REQUEST_ID, name, group: groupId(group), ...settings };
    this.log(0).write(encoded(encodeReserveQueue, reserve), creationOf(id, name));
    return id;
  }

  /** Gives `source` a dead-letter queue in group 2. */
  setPolicy(source: QueueId, target: QueueId): void {
    const deadLetter = { queueId: target, group: groupId(2), maximumReceives: 1 };
    const changes = { attributes: { deadLetter }, extra: new Map(), tags: new Map() };
    this.log(0).write(
      encoded(encodeSetQueue, { requestId: NO_REQUEST_ID, queueId: source, ...changes }),
    );
  }

  /** Creates and deletes a dead-letter queue for `sources`, which are in group 1. */
  deleteTargetOf(...sources: QueueId[]): QueueId {
    const target = this.create(2);
    for (const source of sources) this.setPolicy(source, target);
    this.settle();
    this.log(0).write(encoded(encodeMarkDeleting, { requestId: NO_REQUEST_ID, queueId: target }));
    return target;
  }

  targetOf(source: QueueId): QueueId | undefined {
    return must(this.log(1).machine.attributes(source), "the source").deadLetter?.queueId;
  }

  purge(id: QueueId): void {
    this.log(0).write(encoded(encodePurgeQueue, { requestId: NO_REQUEST_ID, queueId: id }));
  }

  /** Hands the reply of a command to the reconciler, and returns the replies that the caller gets. */
  reply(id: QueueId): EngineReply[] {
    const replies: EngineReply[] = [];
    const reply = (each: EngineReply): void => void replies.push(each);
    const ticket: Ticket = { reply, cancelled: false, origin: 0, receive: 0 };
    this.reconciler.reply(ticket, id, DONE);
    return replies;
  }

  /** Runs the reconciler and returns the commands that it has sent. */
  run(afterMs = 0): InFlight[] {
    this.#nowMs += afterMs;
    this.reconciler.run(monotonic(this.#nowMs));
    return this.inFlight.splice(0);
  }

  settle(): void {
    for (let sent = this.run(); sent.length > 0; sent = this.run()) {
      for (const each of sent) each.deliver();
    }
  }
}

test("a reply waits for its own version, even if an earlier one is confirmed meanwhile", () => {
  const bench = new Bench();
  const id = bench.create(1);
  const created = bench.reply(id);
  const [creation] = bench.run();
  bench.purge(id);
  const purged = bench.reply(id);
  expect(bench.run()).toEqual([]);
  creation?.deliver();
  const [purge] = bench.run();
  expect([created, purged]).toEqual([[DONE], []]);
  purge?.deliver();
  expect(bench.run()).toEqual([]);
  expect(purged).toEqual([DONE]);
  expect(bench.reply(id)).toEqual([DONE]);
});

test("a deposed leader's purge that arrives after the reply spares the later sends", () => {
  const bench = new Bench();
  const id = bench.create(1);
  bench.settle();
  bench.log(1).write(sendOf(id, ["before", "before"]));
  bench.purge(id);
  const first = bench.reply(id);
  const [late] = bench.run();
  bench.reconciler.stop(nodeId(2));
  expect(first).toEqual([{ kind: "not-leader", leader: 2 }]);
  bench.reconciler = bench.elect();
  const retry = bench.reply(id);
  expect(retry).toEqual([]);
  bench.settle();
  expect(retry).toEqual([DONE]);
  bench.log(1).write(sendOf(id, ["after"]));
  const { appliedIndex } = bench.log(0).machine;
  must(late, "the first leader's command").deliver();
  expect(bench.log(1).machine.available(id)).toBe(1);
  expect(bench.log(0).machine.appliedIndex).toBe(appliedIndex);
});

test.each(["responds", "is unavailable"])(
  "the deletion of a dead-letter queue waits for a source whose group %s",
  (state) => {
    const bench = new Bench();
    const source = bench.create(1);
    const deleted = bench.reply(bench.deleteTargetOf(source));
    const [deletion, removal] = bench.run();
    deletion?.deliver();
    bench.run(SOURCES_WAIT_MS / 2);
    expect(deleted).toEqual([]);
    if (state === "responds") removal?.deliver();
    bench.run(state === "responds" ? 0 : SOURCES_WAIT_MS / 2);
    expect(deleted).toEqual([DONE]);
    removal?.deliver();
    expect(bench.targetOf(source)).toBeUndefined();
  },
);

test("a policy whose queue was deleted at an earlier level is removed after the migration", () => {
  const bench = new Bench(5);
  const source = bench.create(1);
  const target = bench.deleteTargetOf(source);
  bench.setPolicy(source, target);
  for (const log of bench.logs) log.write(raiseOf());
  expect(bench.targetOf(source)).toBe(target);
  bench.settle();
  expect(bench.targetOf(source)).toBeUndefined();
});

test("policies are removed in batches, and a policy that was replaced meanwhile stays", () => {
  const bench = new Bench();
  const [replaced, successor] = [bench.create(1), bench.create(2)];
  const others = Array.from({ length: REMOVALS_MAX }, () => bench.create(1));
  bench.deleteTargetOf(replaced, ...others);
  bench.proposed = [];
  bench.run();
  expect(bench.proposed).toHaveLength(REMOVALS_MAX);
  bench.setPolicy(replaced, successor);
  for (const apply of bench.proposed) apply();
  bench.proposed = undefined;
  bench.settle();
  expect([replaced, ...others].flatMap((id) => bench.targetOf(id) ?? [])).toEqual([successor]);
});

test("a data group that does not respond delays only its own queues", () => {
  const bench = new Bench();
  const stuck = Array.from({ length: SYNCS_PER_GROUP_MAX + 1 }, () => bench.reply(bench.create(1)));
  const other = bench.reply(bench.create(2));
  const sent = bench.run();
  expect(sent.filter(({ group }) => group === 1)).toHaveLength(SYNCS_PER_GROUP_MAX);
  for (const each of sent) {
    if (each.group === 1) each.fail();
    else each.deliver();
  }
  expect(bench.run(SYNC_RETRY_MS - 1)).toEqual([]);
  expect([other, stuck.flat()]).toEqual([[DONE], []]);
  for (const each of bench.run(1)) each.deliver();
  bench.settle();
  expect(stuck.flat()).toHaveLength(stuck.length);
});
