/** Planted bugs in the handling of corrupt, full and stale disks, and of data from another cluster. */
import type { PlantedBug } from "../bug.ts";
import { faultFree, withDataGroups, withSmallFiles } from "../tuning.ts";

/** The planted bugs in the handling of disk faults. */
export const DISK_FAULT_BUGS: readonly PlantedBug[] = [
  {
    name: "deliver-a-corrupt-body",
    promise: "only messages that were sent are delivered",
    patches: [
      {
        file: "storage/src/bodies/body-reader.ts",
        find: "return term === cache.ownTerm || framing.verify(record, crc32) ? record : undefined;",
        replace: "return record;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "corrupt-entry-replicated",
    seedsMax: 1,
  },
  {
    name: "extract-from-an-unverified-batch",
    promise: "only messages that were sent are delivered",
    patches: [
      {
        file: "storage/src/bodies/record-finder.ts",
        find: 'if (found.kind !== "record") return found;',
        replace: "",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "corrupt-batch-read",
    seedsMax: 1,
  },
  {
    name: "read-the-wrong-rows-of-a-batch",
    promise: "a message is delivered with the body that was sent",
    patches: [
      {
        file: "storage/src/bodies/record-finder.ts",
        find: "extract(data, offset, count,",
        replace: "extract(data, batch - count * deps.framing.rowBytes, count,",
      },
    ],
    caughtBy: ["responses"],
    plan: (plan) => withSmallFiles(withDataGroups(plan)),
    seedsMax: 3,
  },
  {
    name: "accept-a-repair-response-from-before-restart",
    promise: "only messages that were sent are delivered",
    patches: [
      {
        file: "replica/src/repair/peer-repair.ts",
        find: "this.#serial = deps.random.nextU32() * SERIALS_PER_PROCESS;",
        replace: "this.#serial = 0;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "late-repair-response",
    seedsMax: 10,
  },
  {
    name: "scrub-skips-covered-bodies",
    promise: "a corrupt body that no client reads is repaired",
    patches: [
      {
        file: "storage/src/repair/group-scrub.ts",
        find: " || map.counts(index).live > 0;",
        replace: ";",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "unread-corruption",
    seedsMax: 1,
  },
  {
    name: "scrub-only-after-a-start",
    promise: "a corrupt body that no client reads is repaired",
    patches: [
      {
        file: "storage/src/repair/scrubber.ts",
        find: "this.#nowMs + this.#deps.limits.scrubIntervalMs",
        replace: "Number.POSITIVE_INFINITY",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "unread-corruption",
    seedsMax: 1,
  },
  {
    name: "corrupt-checkpoint-replaced-incrementally",
    promise: "a node repairs the files that a restart needs",
    patches: [
      {
        file: "storage/src/checkpoint/checkpointer.ts",
        find: "generation.meta === undefined || generation.isRewriteDue",
        replace: "generation.meta === undefined",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "corrupt-restart-files",
    seedsMax: 1,
  },
  {
    name: "retired-segment-stays-active",
    promise: "a node repairs the files that a restart needs",
    patches: [
      {
        file: "storage/src/wal/wal-writer.ts",
        find: "this.#active?.segment.isRetired === true &&",
        replace: "false &&",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "corrupt-restart-files",
    seedsMax: 1,
  },
  {
    name: "a-full-disk-stays-full",
    promise: "a full disk accepts sends again once space is freed",
    patches: [
      {
        file: "replica/src/snapshot/checkpoint-scheduler.ts",
        find: "this.#store.isCheckpointWorthwhile(applied, context.isLeader && this.#isFollowerAway());",
        replace: "false;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "full-then-drained",
    seedsMax: 1,
  },
  {
    name: "full-leader-keeps-leadership",
    promise: "a full disk accepts sends again once space is freed",
    patches: [
      {
        file: "replica/src/health/full-disk-policy.ts",
        find: "raft.transferLeadership(successor.id);",
        replace: "",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "uneven-disks",
    seedsMax: 1,
  },
  {
    name: "sends-exhaust-the-disks-of-a-majority",
    promise: "a full disk accepts sends again once space is freed",
    patches: [
      {
        file: "replica/src/health/full-disk-policy.ts",
        find: "return !isAnyFull || withSpace.length + 1 >= needed;",
        replace: "return true;",
      },
      {
        // The share of a queue is a second defence, which also depends on the followers' disks.
        file: "replica/src/health/full-disk-policy.ts",
        find: "diskSpace.roomOf(id) ?? (fullPeers.has(id) ? NO_ROOM : AMPLE_ROOM)",
        replace: "AMPLE_ROOM",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "uneven-disks",
    seedsMax: 1,
  },
  {
    name: "full-follower-accepts-oversized-data",
    promise: "a full disk accepts sends again once space is freed",
    patches: [
      {
        file: "replica/src/health/full-disk-policy.ts",
        find: "if (bytes <= freeBytes) {",
        replace: "if (bytes >= 0) {",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "uneven-disks",
    seedsMax: 1,
  },
  {
    name: "accept-a-directory-of-other-members",
    promise: "a data directory cannot start a second cluster",
    patches: [
      {
        file: "storage/src/node/node-meta.ts",
        find: "!sameIds(known.members, configured)\n    ) {",
        replace: "!sameIds(configured, configured)\n    ) {",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "one-of-three-alone",
    seedsMax: 1,
  },
  {
    name: "diverged-leader-keeps-running",
    promise: "all replicas have the same state",
    patches: [
      {
        file: "replica/src/apply/consistency-checker.ts",
        find: 'if (agreed !== own) this.#stop(index, "that of a majority");',
        replace: 'if (agreed !== own && leader !== id) this.#stop(index, "that of a majority");',
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "diverged-leader",
    seedsMax: 1,
  },
  {
    name: "ready-before-counted-as-a-voter",
    promise: "an acknowledged send is never lost",
    patches: [
      {
        file: "replica/src/health/voter-readiness.ts",
        find: "return vector.some((record) => {",
        replace: "return vector.length < 0 && vector.some((record) => {",
      },
      {
        file: "replica/src/health/voter-readiness.ts",
        find: "if (boot > RECORDED_BOOT_MAX) return undefined;",
        replace: "if (boot !== 0) return undefined;",
      },
    ],
    caughtBy: ["scenario"],
    plan: (plan) => faultFree(plan),
    scenario: "rolling-stale-disks",
    seedsMax: 5,
  },
];
