/** Planted bugs in the migration of data from an earlier feature level. */
import type { Plan } from "../../src/plan.ts";
import type { PlantedBug } from "../bug.ts";
import { withDataGroups, withLoad, withOldData } from "../tuning.ts";

/** A few clients keep calling while the cluster is migrated from the given level. */
function migrating(plan: Plan, level: number, deadMember?: number): Plan {
  const light = withLoad(withDataGroups(plan), { sendMax: 2, pauseMs: 200, waitMsMax: 100 });
  return withOldData(light, level, deadMember);
}

/** The planted bugs in the migration. */
export const MIGRATION_BUGS: readonly PlantedBug[] = [
  {
    name: "serve-old-data-before-its-migration",
    promise: "old data is migrated before it is served",
    patches: [
      {
        file: "replica/src/leader/leadership.ts",
        find: "if (applier.machine.level < node.levelMin) {",
        replace: "if (false) {",
      },
      {
        file: "replica/src/migration/migration.ts",
        find: "return !this.isComplete && request !== this.#request;",
        replace: "return false;",
      },
    ],
    caughtBy: ["run"],
    plan: (plan) => migrating(plan, 2),
    seedsMax: 5,
  },
  {
    name: "migration-waits-for-a-dead-member",
    promise: "a quorum suffices to migrate old data",
    patches: [
      {
        file: "replica/src/leader/group-maintenance.ts",
        find: "this.#deps.mandatoryLevel()",
        replace: "Math.min(this.#deps.mandatoryLevel(), this.#deps.supportedLevel())",
      },
    ],
    caughtBy: ["run"],
    plan: (plan) => migrating(plan, 4, 3),
    seedsMax: 10,
  },
  {
    name: "raise-feature-level-with-an-older-member",
    promise: "nothing is written that a member cannot read",
    patches: [
      {
        file: "replica/src/proposals/leader-context.ts",
        find: "return levelOf(command) <= deps.supportedLevel();",
        replace: "return true;",
      },
    ],
    caughtBy: ["nemesis"],
    plan: (plan) => ({
      ...withLoad(withDataGroups(plan), { sendMax: 2, pauseMs: 200 }),
      faultyMs: 1_000,
      upgrade: { atMs: 100, pauseMs: 200 },
    }),
    seedsMax: 3,
  },
];
