/**
 * Fuzzes the queue commands that a peer or an API handler submits. An invalid command must be rejected before it
 * reaches the log. A valid one must apply with the same result on every replica, and the state must survive a
 * checkpoint and restore.
 */
import { groupId, logIndex } from "@kqueuey/base";
import {
  type DeadLetter,
  type FifoAttributes,
  QueueMachine,
  queueId,
  validateCommand,
} from "@kqueuey/queue";
import { encodeCommand, type TestCommand } from "../../../../packages/queue/test/commands.ts";
import {
  checkpoint,
  entryOf,
  restore,
  type UnitStore,
} from "../../../../packages/queue/test/driver.ts";
import {
  arriving,
  deliver,
  itemsOf,
  recall,
  settle,
  ship,
} from "../../../../packages/queue/test/transfer-commands.ts";
import { Decisions } from "../decisions.ts";
import { fanIn } from "../fan-in-samples.ts";
import { jobControl } from "../job-samples.ts";
import { numberBytes } from "../mutate.ts";
import { partitioning } from "../partition-samples.ts";
import { redrive } from "../redrive-samples.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const ENTRIES_MAX = 60;
const GROUP = groupId(0);
const CHECKED_EVERY = 8;

/** The `commands` fuzz target. */
export const commands: Target = {
  name: "commands",
  property:
    "Invalid commands are rejected. Valid ones apply identically on all replicas and keep the invariants.",
  smokeInputs: 400,
  open: () => {
    let inputs = 0;
    return {
      samples: samples(),
      run(input) {
        inputs += 1;
        const machines = apply(input);
        // The checkpoint round trip is expensive, so it runs on only a fraction of the inputs.
        if (inputs % CHECKED_EVERY === 0) compareRestored(machines.leader);
      },
    };
  },
};

/** Two replicas: the leader collects command outcomes and the follower does not. */
interface Machines {
  readonly leader: QueueMachine;
  readonly follower: QueueMachine;
}

/** The input is a sequence of entries, each with a one-byte time step, a length and a command. */
function apply(input: Uint8Array): Machines {
  const machines = {
    leader: new QueueMachine({ group: GROUP }),
    follower: new QueueMachine({ group: GROUP }),
  };
  const decisions = new Decisions(input);
  let timeMs = 1_000;
  let index = 0;
  while (index < ENTRIES_MAX && !decisions.empty) {
    timeMs += decisions.byte() ** 2;
    const command = decisions.take(decisions.byte() + decisions.byte() * 0x100);
    const valid = validateCommand(command);
    if (!valid.ok || valid.length !== command.length) continue;
    index += 1;
    const data = entryOf(command, timeMs);
    let outcomes = 0;
    const sink = {
      outcome: () => {
        outcomes += 1;
      },
    };
    machines.leader.apply(logIndex(index), data, sink);
    machines.follower.apply(logIndex(index), data, undefined);
    ensure(outcomes === 1, "a valid command did not produce exactly one outcome");
  }
  const { leader, follower } = machines;
  const violation = leader.checkInvariants();
  ensure(violation === undefined, `an invariant is violated: ${violation}`);
  ensure(leader.chainHash === follower.chainHash, "the leader and the follower diverged");
  return machines;
}

function compareRestored(machine: QueueMachine): void {
  const units: UnitStore = new Map();
  checkpoint(machine, units, { mode: "full" });
  const restored = restore(units);
  ensure(typeof restored !== "string", `the checkpoint failed to load: ${String(restored)}`);
  ensure(
    restored.stateHash() === machine.stateHash(),
    "the restored state differs from the checkpointed state",
  );
  const violation = restored.checkInvariants();
  ensure(violation === undefined, `an invariant is violated after the restore: ${violation}`);
}

const one = { size: 20 } as const;
const SCENARIO: readonly TestCommand[] = [
  { op: "init", secret: 7 },
  { op: "create", queue: 1, attributes: { retentionMs: 60_000, visibilityTimeoutMs: 2_000 } },
  { op: "create", queue: 2, attributes: { deadLetter: deadLetterTo(1, 0), delayMs: 300 } },
  { op: "create", queue: 3, attributes: { deadLetter: deadLetterTo(99, 7) } },
  { op: "create", queue: 5, attributes: { fifo: fifo("queue"), deadLetter: deadLetterTo(6, 0) } },
  { op: "create", queue: 6, attributes: { fifo: fifo("messageGroup"), delayMs: 400 } },
  { op: "send", queue: 1, messages: [one, one, { size: 0, delayMs: 5_000 }], id: "a" },
  { op: "send", queue: 2, messages: Array.from({ length: 40 }, () => one) },
  { op: "send", queue: 3, messages: [one] },
  { op: "receive", queue: 1, limit: 2, id: "b" },
  { op: "receive", queue: 2, limit: 100, maxBytes: 400, visibilityMs: 0 },
  { op: "receive", queue: 3, limit: 1, visibilityMs: 0 },
  { op: "receive", queue: 3, limit: 1, visibilityMs: 43_200_000 },
  { op: "extend", queue: 1, leases: [[1, 1, 30_000]] },
  {
    op: "tombstone",
    queue: 1,
    leases: [
      [1, 1],
      [2, 2],
      [9, 9],
    ],
    id: "c",
  },
  { op: "release", queue: 2, leases: [[1, 1, 1_500]] },
  { op: "undelivered", queue: 2, leases: [[2, 2]] },
  { op: "purge", queue: 1, id: "e" },
  { op: "set", queue: 1, attributes: { retentionMs: 2_000 }, tags: new Map([["a", "b"]]) },
  { op: "reserve", name: "orders" },
  { op: "confirm", queue: 4 },
  { op: "mark", queue: 4 },
  { op: "forget", queue: 4 },
  ...[ship(1, itemsOf(3, 99, 1)), settle(1, 1), recall(itemsOf(3, 99, 1))],
  { op: "startMove", queue: 2, task: 1, destination: 1, perSecond: 50 },
  { op: "startMove", queue: 2, task: 2 },
  { op: "cancelMove", queue: 2, task: 1 },
  deliver(1, arriving(1, { receiveCount: 2, ageMs: 900, failure: "why" }), undefined),
  { op: "sendFifo", queue: 5, messages: [grouped("x", "1"), grouped("y", "2")], id: "d" },
  { op: "sendFifo", queue: 5, messages: [grouped("x", "1"), grouped("x", "3")] },
  { op: "sendFifo", queue: 6, messages: [grouped("x", "1"), grouped("y", "1")] },
  { op: "receive", queue: 5, limit: 2, attempt: "try", visibilityMs: 3_000 },
  { op: "receive", queue: 5, limit: 9, attempt: "try", inFlightMax: 5 },
  { op: "receive", queue: 5, limit: 1, visibilityMs: 0 },
  { op: "extend", queue: 5, leases: [[1, 1, 200]], revives: true },
  { op: "undelivered", queue: 5, leases: [[2, 2]] },
  { op: "set", queue: 6, attributes: { delayMs: 100, fifo: fifo("queue") } },
  { op: "startMove", queue: 5, task: 3, destination: 6 },
  { op: "startMove", queue: 6, task: 4, destination: 1 },
  deliver(2, arriving(6, { isFifo: true, receiveCount: 1, group: "x" })),
  { op: "purge", queue: 5 },
  { op: "delete", queue: 2 },
];
/** The number of leading commands in `SCENARIO` that initialise the state and create the queues. */
const CREATIONS = 6;

function deadLetterTo(queue: number, group: number): DeadLetter {
  return { queueId: queueId(queue), group: groupId(group), maximumReceives: 1 };
}

function fifo(deduplicationScope: FifoAttributes["deduplicationScope"]): FifoAttributes {
  return { deduplicationScope, contentBasedDeduplication: true };
}

function grouped(
  group: string,
  deduplicationId: string,
): { readonly size: number; readonly group: string; readonly deduplicationId: string } {
  return { size: 20, group, deduplicationId };
}

function samples(): readonly Uint8Array[] {
  const all = SCENARIO.map((command) => step(20, encodeCommand(command)));
  const creations = all.slice(0, CREATIONS);
  return [
    concatBytes(all),
    ...[jobControl(), fanIn(), redrive()].map((each) =>
      concatBytes(each.commands.map((command) => step(10, command))),
    ),
    ...[false, true].map((removes) =>
      concatBytes(partitioning(removes).commands.map((command) => step(20, command))),
    ),
    ...all.slice(CREATIONS).map((command) => concatBytes([...creations, command])),
  ];
}

function step(time: number, command: Uint8Array): Uint8Array {
  return concatBytes([Uint8Array.of(time), numberBytes(command.length, 2, "little"), command]);
}
