/** Verifies that docs/internals/guarantee-tests.md lists every checker, and that its file is named after it. */

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { Auditor } from "../../src/auditor/auditor.ts";
import { CalmPeriods } from "../../src/checkers/calm-periods.ts";
import { EngineInvariants } from "../../src/checkers/engine-invariants.ts";
import {
  checkersOfGroup,
  crossGroupCheckers,
  historyCheckers,
  partitionCheckers,
} from "../../src/checkers/index.ts";
import { ChildPlaces } from "../../src/checkers/jobs/child-places.ts";
import { FinishedHistory } from "../../src/checkers/jobs/history.ts";
import { JOB_CHECKS } from "../../src/checkers/jobs/job-audits.ts";
import { JobState } from "../../src/checkers/jobs/job-state.ts";
import { OverdueSchedules } from "../../src/checkers/jobs/overdue-schedules.ts";
import { LaneProgress } from "../../src/checkers/topics/lane-progress.ts";
import { LaneState } from "../../src/checkers/topics/lane-state.ts";
import { SharedBodies } from "../../src/checkers/topics/shared-bodies.ts";
import { TOPIC_CHECKS } from "../../src/checkers/topics/topic-audits.ts";
import { SimCluster } from "../../src/cluster/cluster.ts";

const ROOT = new URL("../../../../", import.meta.url);

function read(path: string): string {
  return readFileSync(new URL(path, ROOT), "utf8");
}

describe("checker documentation", () => {
  const page = read("docs/internals/guarantee-tests.md");
  const cluster = new SimCluster({ seed: 1, nodes: 3 });
  const groups = { cluster, audits: new Map(), hasLostData: () => false };
  const names = [
    ...checkersOfGroup(new Auditor(), { keepsTime: true }),
    ...historyCheckers(),
    new EngineInvariants(() => undefined),
    ...crossGroupCheckers(groups),
    ...partitionCheckers(groups, new CalmPeriods(groups, () => true)),
  ].map((checker) => checker.name);

  test.each(names)("the checker %s is documented and has a file of the same name", (name) => {
    expect(page).toContain(`\`${name}\``);
    expect(read(`packages/sim/src/checkers/${name}.ts`)).toContain(`"${name}"`);
  });

  const topicNames = [
    new LaneState(new Auditor()),
    new SharedBodies(new Auditor(), () => 0),
    new LaneProgress(groups, () => true),
    ...TOPIC_CHECKS,
  ].map((checker) => checker.name);

  test.each(topicNames)(
    "the topic checker %s is documented and has a file of the same name",
    (name) => {
      expect(page).toContain(`\`${name}\``);
      expect(read(`packages/sim/src/checkers/topics/${name}.ts`)).toContain(`"${name}"`);
    },
  );

  const jobNames = [
    new JobState(new Auditor()),
    new FinishedHistory(new Auditor()),
    new OverdueSchedules(groups, new CalmPeriods(groups, () => true)),
    new ChildPlaces(),
    ...JOB_CHECKS,
  ].map((checker) => checker.name);

  test.each(jobNames)(
    "the job checker %s is documented and has a file of the same name",
    (name) => {
      expect(page).toContain(`\`${name}\``);
      expect(read(`packages/sim/src/checkers/jobs/${name}.ts`)).toContain(`"${name}"`);
    },
  );
});
