/** Planted bugs in storage: the WAL, checkpoints, bodies and snapshots. */
import type { PlantedBug } from "../bug.ts";
import { faultFree, PACE, slowDisks, withFaults, withRates, withSmallFiles } from "../tuning.ts";

/** The planted bugs in the storage engine. */
export const STORAGE_BUGS: readonly PlantedBug[] = [
  {
    name: "write-the-log-without-sync",
    promise: "an acknowledged entry is durable on a majority",
    patches: [
      {
        file: "storage/src/wal/wal-writer.ts",
        find: '    const dsync = this.#config.syncMode === "dsync";\n',
        replace: "    const dsync = false;\n",
      },
      {
        file: "storage/src/wal/open.ts",
        find: '  const dsync = config.syncMode === "dsync";\n',
        replace: "  const dsync = false;\n",
      },
    ],
    caughtBy: ["membership", "log-matching", "no-acknowledged-send-lost", "run"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "checkpoint-ahead-of-the-log",
    promise: "a node's state is never ahead of its log",
    patches: [
      {
        file: "storage/src/checkpoint/checkpointer.ts",
        find: "if (this.#deps.durableIndex() < run.meta.index) return false;",
        replace: "",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => withSmallFiles(faultFree(plan)),
    scenario: "slow-disk-then-power-loss",
    seedsMax: 5,
  },
  {
    name: "leave-files-open",
    promise: "no file handles are leaked",
    patches: [
      {
        file: "storage/src/io/files.ts",
        find: "else this.#disk.close(handle, () => done(undefined));",
        replace: "else done(undefined);",
      },
    ],
    caughtBy: ["run"],
    plan: (plan) => withSmallFiles(faultFree(plan)),
    seedsMax: 5,
  },
  {
    name: "manifest-named-before-it-is-synced",
    promise: "acknowledged data survives a power loss of the whole cluster",
    patches: [
      {
        file: "storage/src/checkpoint/checkpointer.ts",
        find: "        (next) => appender.sync(next),\n        (next) => appender.close(next),",
        replace: "        (next) => appender.close(next),",
      },
    ],
    caughtBy: ["run"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "truncate-mid-wal-corruption-as-torn",
    promise: "corruption is reported and never silently truncated",
    patches: [
      {
        file: "storage/src/wal/recovery.ts",
        find: "else if (later.position !== undefined) {\n        const what =",
        replace: "else if (later.position !== undefined && false) {\n        const what =",
      },
    ],
    caughtBy: ["scenario"],
    scenario: "corrupt-wal-middle",
    plan: (plan) => faultFree(plan),
    seedsMax: 10,
  },
  {
    name: "state-loss-not-persisted-at-startup",
    promise: "a node with lost state is not trusted",
    patches: [
      {
        file: "storage/src/group/corruption-reset.ts",
        find: "const append = { hardState, resetTo: LOG_START,",
        replace: "const append = { resetTo: LOG_START,",
      },
    ],
    caughtBy: ["scenario"],
    scenario: "corruption-then-power-loss",
    plan: (plan) => withSmallFiles(faultFree(plan)),
    seedsMax: 5,
  },
  {
    name: "recycle-a-segment-too-early",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "storage/src/node/reclaimer.ts",
        find: "if (bodyEntries === 0) this.#reclaim(segment.id);",
        replace: "if (bodyEntries < 8) this.#reclaim(segment.id);",
      },
    ],
    caughtBy: ["run"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "release-log-that-no-checkpoint-covers",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "storage/src/group/group-engine.ts",
        find: "const covered = index <= (this.#components.generation.meta?.index ?? 0);",
        replace: "const covered = true;",
      },
      {
        file: "storage/src/wal/segments.ts",
        find: "last <= (covered.get(group) ?? 0)",
        replace: "last >= 0",
      },
    ],
    caughtBy: ["run", "log-matching"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "detach-a-segment-that-no-checkpoint-covers",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "storage/src/wal/wal-writer.ts",
        find: 'sealed.segment.state = "sealed";',
        replace: 'sealed.segment.state = "sealed";\n    this.detach(sealed.segment.id);',
      },
    ],
    caughtBy: ["run", "log-matching"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 5,
  },
  {
    name: "serve-a-body-from-a-segment-already-reused",
    promise: "only messages that were sent are delivered",
    patches: [
      {
        file: "storage/src/node/reclaimer.ts",
        find: "if (bodyEntries === 0) this.#reclaim(segment.id);",
        replace: "if (bodyEntries < 8) this.#reclaim(segment.id);",
      },
      {
        file: "storage/src/wal/wal-writer.ts",
        find: "    this.#segments.remove(segment.id);\n",
        replace: "",
      },
      {
        file: "storage/src/wal/wal-writer.ts",
        find: '    if (segment.state === "active") continue;',
        replace: '    if (segment.state !== "sealed") continue;',
      },
      {
        file: "storage/src/wal/wal-writer.ts",
        find: `    assert(segment.state !== "reclaiming" || segment.pins > 0, "the segment was reclaimed");
    segment.pins += 1;
    this.#reads += 1;`,
        replace: "    segment.pins += 1;\n    this.#reads += 1;",
      },
      {
        file: "storage/src/wal/wal-writer.ts",
        find: 'if (segment.pins === 0 && segment.state === "reclaiming") this.#reclaims.push(segment);',
        replace: "",
      },
      {
        file: "storage/src/wal/segment-allocator.ts",
        find: "      this.#lastId = id;\n",
        replace: `      this.#lastId = id;
      this.#config.reused ??= new Map();
      this.#config.reused.set(path, to);\n`,
      },
      {
        file: "storage/src/wal/segment-files.ts",
        find: "    const path = segmentPath(this.#config.directory, segment);",
        replace: `    let path = segmentPath(this.#config.directory, segment);
    while (this.#config.reused?.has(path)) path = this.#config.reused.get(path);`,
      },
      {
        file: "replica/src/startup/body-framing.ts",
        find: "verify: isIntactBodyRecord,",
        replace: "verify: () => true,",
      },
    ],
    caughtBy: ["no-phantom-messages", "run"],
    plan: (plan) => ({
      ...withSmallFiles(withRates(faultFree(plan), { abandon: 4_000 })),
      faultyMs: 5_000,
    }),
    seedsMax: 20,
  },
  {
    name: "recover-a-write-group-of-an-older-epoch",
    promise: "recovery ignores stale data in a recycled segment",
    patches: [
      {
        file: "storage/src/wal/scan.ts",
        find: 'if (header.segment !== this.#segment.id) return this.#end("a write group of an older epoch");',
        replace: "",
      },
      {
        file: "storage/src/wal/scan.ts",
        find: 'if (!sameSalt(header.salt, salt)) return this.#end("a write group with the wrong salt");',
        replace: "if (salt === undefined) return undefined;",
      },
      {
        file: "storage/src/wal/scan.ts",
        find: 'if (header.number <= this.#lastNumber) return this.#end("a copy of an earlier write group");',
        replace: "",
      },
    ],
    caughtBy: ["log-matching", "run"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 15,
  },
  {
    name: "recovery-does-not-rewrite-the-tail",
    promise: "recovered data is made durable before the node votes or acknowledges",
    patches: [
      {
        file: "storage/src/wal/open.ts",
        find: "        if (read.ok) disk.write(file, at, [read.value], next);\n        else next(read);",
        replace: "        next(read);",
      },
      {
        file: "storage/src/wal/open.ts",
        find: "  steps.push((next) => disk.sync(file, next));\n  runSteps(steps, (error) => done(error === undefined ? STEP_DONE : { ok: false, error }));\n}\n\nfunction clearFirstBlock",
        replace:
          "  runSteps(steps, (error) => done(error === undefined ? STEP_DONE : { ok: false, error }));\n}\n\nfunction clearFirstBlock",
      },
    ],
    caughtBy: ["scenario", "log-matching", "membership"],
    plan: (plan) => slowDisks(faultFree(plan)),
    scenario: "crash-then-power-loss",
    seedsMax: 10,
  },
  {
    name: "compaction-skips-a-live-body",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "queue/src/views/messages/live-bodies.ts",
        find: "if (entry < range.from || entry > range.upTo || page.state(position) === STATE.dead) continue;",
        replace:
          "if (entry < range.from || entry > range.upTo || page.state(position) === STATE.dead || position % 5 === 4) continue;",
      },
    ],
    caughtBy: ["run"],
    plan: (plan) =>
      withFaults(withSmallFiles(faultFree(plan)), PACE, (atMs) => [
        { kind: "power-cut", atMs, durationMs: 100 },
      ]),
    seedsMax: 10,
  },
  {
    name: "boot-number-decreases",
    promise: "boot numbers only increase",
    patches: [
      {
        file: "storage/src/node/node-meta.ts",
        find: "return boot + between(",
        replace: "return boot - between(",
      },
    ],
    caughtBy: ["assertion"],
    plan: (plan) => faultFree(plan),
    seedsMax: 1,
  },
];
