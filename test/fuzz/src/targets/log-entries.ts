/**
 * Fuzzes the payload of Raft log entries, as a faulty leader or one of another version could write it. Applying an
 * entry must never throw, except for an unknown entry version, which deliberately stops the state machine.
 */
import { groupId, logIndex } from "@kqueuey/base";
import { LEVEL_MAX, QueueMachine, readEntryHeader, readMatchVector } from "@kqueuey/queue";
import { ENTRY_VERSION_MAX } from "../../../../packages/queue/src/format/entries/entry.ts";
import { encodeEntry, entryOf } from "../../../../packages/queue/test/driver.ts";
import { Decisions } from "../decisions.ts";
import { fanIn } from "../fan-in-samples.ts";
import { jobControl } from "../job-samples.ts";
import { numberBytes } from "../mutate.ts";
import { partitioning } from "../partition-samples.ts";
import { redrive } from "../redrive-samples.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const ENTRIES_MAX = 30;

/** The `log-entries` fuzz target. */
export const logEntries: Target = {
  name: "log-entries",
  property:
    "Any entry of a known version applies identically on all replicas and keeps the invariants.",
  smokeInputs: 400,
  open: () => ({ samples: samples(), run }),
};

function run(input: Uint8Array): void {
  const leader = new QueueMachine({ group: groupId(0) });
  const follower = new QueueMachine({ group: groupId(0) });
  const decisions = new Decisions(input);
  const sink = { outcome: () => undefined };
  for (let count = 0; count < ENTRIES_MAX && !decisions.empty; count++) {
    const data = decisions.take(decisions.byte() + decisions.byte() * 0x100);
    const header = readEntryHeader(data);
    if (header === undefined || !isKnown(header.version)) continue;
    readMatchVector(data);
    const index = logIndex(leader.appliedIndex + 1);
    leader.apply(index, data, sink);
    follower.apply(index, data, undefined);
  }
  const violation = leader.checkInvariants();
  ensure(violation === undefined, `an invariant is violated: ${violation}`);
  ensure(leader.chainHash === follower.chainHash, "the leader and the follower diverged");
}

function isKnown(version: number): boolean {
  return version >= 1 && version <= ENTRY_VERSION_MAX;
}

function samples(): readonly Uint8Array[] {
  const one = { size: 30 } as const;
  const scenario = [
    encodeEntry(
      [
        { op: "init", secret: 3 },
        { op: "raise", level: 2 },
        { op: "raise", level: 3 },
        { op: "create", queue: 1, attributes: {} },
      ],
      1_000,
    ),
    encodeEntry([{ op: "send", queue: 1, messages: [one, one, one], id: "a" }], 1_500),
    encodeEntry(
      [
        { op: "receive", queue: 1, limit: 2 },
        { op: "receive", queue: 1, limit: 5, visibilityMs: 100, id: "b" },
      ],
      2_000,
    ),
    encodeEntry([{ op: "fail", queue: 1, leases: [[3, 3, 50]], failure: "timed out" }], 2_050),
    encodeEntry(
      [
        {
          op: "tombstone",
          queue: 1,
          leases: [
            [1, 1],
            [2, 2],
          ],
        },
      ],
      3_000,
    ),
    encodeEntry(
      [
        { op: "create", queue: 2, attributes: { fifo: FIFO, visibilityTimeoutMs: 500 } },
        { op: "sendFifo", queue: 2, messages: [grouped("x"), grouped("y"), grouped("x")] },
        { op: "receive", queue: 2, limit: 1, attempt: "try" },
      ],
      3_100,
    ),
    encodeEntry([{ op: "receive", queue: 2, limit: 5, attempt: "try", inFlightMax: 9 }], 3_200),
    encodeEntry([{ op: "startMove", queue: 2, task: 1, destination: 1 }], 3_300),
    encodeEntry([], 40_000),
    encodeEntry([{ op: "delete", queue: 1 }], 50_000),
  ];
  const partitioned = partitioning(true).commands.map((command) => entryOf(command, 1_000));
  const jobs = [LEVEL_MAX - 1, LEVEL_MAX].map(jobEntriesAt);
  const all = [...scenario, ...partitioned, ...jobs.flat()];
  const versions = all.map((entry) => readEntryHeader(entry)?.version);
  ensure(versions.includes(ENTRY_VERSION_MAX), "no sample has the newest entry version");
  const entries = scenario.map(framed);
  return [
    concatBytes(entries),
    concatBytes(partitioned.map(framed)),
    ...jobs.map((each) => concatBytes(each.map(framed))),
    ...entries.map((entry) => concatBytes([...entries.slice(0, 3), entry])),
  ];
}

function jobEntriesAt(level: number): readonly Uint8Array[] {
  const raises = Array.from(
    { length: level - 1 },
    (_, at) => ({ op: "raise", level: at + 2 }) as const,
  );
  return [
    encodeEntry([{ op: "init", secret: 3 }, ...raises], 1_000),
    ...[jobControl(), fanIn(), redrive()]
      .flatMap(({ commands }) => commands)
      .map((command) => entryOf(command, 1_000)),
  ];
}

const FIFO = { deduplicationScope: "messageGroup", contentBasedDeduplication: false } as const;

function grouped(group: string): {
  readonly size: number;
  readonly group: string;
  readonly deduplicationId: string;
} {
  return { size: 20, group, deduplicationId: `${group}-id` };
}

function framed(data: Uint8Array): Uint8Array {
  return concatBytes([numberBytes(data.length, 2, "little"), data]);
}
