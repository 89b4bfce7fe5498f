/** Fuzzes the loading of checkpoint units, which a faulty peer could send in a snapshot. */
import { groupId, logIndex } from "@kqueuey/base";
import { QueueMachine } from "@kqueuey/queue";
import {
  checkpoint,
  type Driver,
  driverAtLevel,
  encodeEntry,
  type UnitStore,
} from "../../../../packages/queue/test/driver.ts";
import { Decisions } from "../decisions.ts";
import { fanIn } from "../fan-in-samples.ts";
import { jobControl } from "../job-samples.ts";
import { numberBytes } from "../mutate.ts";
import { partitioning } from "../partition-samples.ts";
import { redrive } from "../redrive-samples.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

/** The `checkpoint-units` fuzz target. */
export const checkpointUnits: Target = {
  name: "checkpoint-units",
  property:
    "Checkpoint units load into a consistent state or are rejected with a reason. Loading never throws.",
  smokeInputs: 400,
  open: () => ({ samples: samples(), run }),
};

/** The input is a sequence of units, each with a key, a length and its bytes. */
function run(input: Uint8Array): void {
  const machine = new QueueMachine({ group: groupId(0) });
  const decisions = new Decisions(input);
  while (!decisions.empty) {
    const key = decisions.word() + decisions.word() * 2 ** 32;
    const bytes = decisions.take(decisions.byte() + decisions.byte() * 0x100);
    // Storage only returns keys that it wrote, and those are always safe integers.
    if (!Number.isSafeInteger(key)) continue;
    if (machine.loadUnit(key, bytes) !== undefined) return;
  }
  if (machine.finishLoad() !== undefined) return;
  const violation = machine.checkInvariants();
  ensure(violation === undefined, `the units loaded into an inconsistent state: ${violation}`);
  const next = logIndex(machine.appliedIndex + 1);
  machine.apply(next, encodeEntry([{ op: "receive", queue: 1, limit: 10 }], 2_000), undefined);
  const after = machine.checkInvariants();
  ensure(
    after === undefined,
    `the loaded state became inconsistent after the next entry: ${after}`,
  );
}

function samples(): readonly Uint8Array[] {
  const empty = driverAtLevel(1);
  empty.run([{ op: "init", secret: 1 }], 1_000);
  const full = driverAtLevel(1);
  const one = { size: 10 } as const;
  full.run([{ op: "init", secret: 1 }], 1_000);
  full.run([{ op: "create", queue: 1, attributes: {} }]);
  full.run([{ op: "reserve", name: "orders" }]);
  full.run([{ op: "send", queue: 1, messages: Array.from({ length: 8 }, () => one), id: "a" }]);
  full.run([{ op: "receive", queue: 1, limit: 3, id: "b" }]);
  full.run([{ op: "tombstone", queue: 1, leases: [[1, 1]] }]);
  const features = [
    fifoState(),
    partitioning(false).driver,
    jobControl().driver,
    fanIn().driver,
    redrive().driver,
  ];
  return [empty, full, ...features, backlog(undefined), backlog("x")].map(unitsOf);
}

/** Builds two pages that are stored as runs, the first of which starts with a deleted message. */
function backlog(group: string | undefined): Driver {
  const driver = driverAtLevel(7);
  driver.run([{ op: "create", queue: 1, attributes: {} }]);
  driver.run([{ op: "send", queue: 1, isBatch: true, messages: Array(12).fill({ size: 10 }) }]);
  driver.run([{ op: "send", queue: 1, messages: Array(8).fill({ size: 200, group }) }]);
  driver.run([{ op: "send", queue: 1, messages: [{ size: 1, delayMs: 1 }] }], 1_000);
  driver.run([{ op: "receive", queue: 1, limit: 1 }], 1_500);
  driver.run([{ op: "tombstone", queue: 1, leases: [[1, 1]] }]);
  return driver;
}

/** Builds a FIFO queue with in-flight messages, a receive attempt id and a deduplicated send. */
function fifoState(): Driver {
  const driver = driverAtLevel(1);
  const fifo = { deduplicationScope: "queue", contentBasedDeduplication: false } as const;
  const [a, b, c] = ["x", "y", "x"].map((group, i) => ({
    size: 10,
    group,
    deduplicationId: `${i}`,
  }));
  const messages = [a, b, c, a].flatMap((message) => message ?? []);
  driver.run([{ op: "init", secret: 1 }], 1_000);
  driver.run([{ op: "create", queue: 1, attributes: { fifo } }]);
  driver.run([{ op: "sendFifo", queue: 1, messages }]);
  driver.run([{ op: "receive", queue: 1, limit: 2, attempt: "try" }]);
  return driver;
}

function unitsOf(driver: Driver): Uint8Array {
  const units: UnitStore = new Map();
  checkpoint(driver.machine, units, { mode: "full" });
  return concatBytes(
    [...units].map(([key, bytes]) =>
      concatBytes([numberBytes(key, 8, "little"), numberBytes(bytes.length, 2, "little"), bytes]),
    ),
  );
}
