/** Tests what feature level 10 changes for the queues whose retention is off. */
import { RETENTION_OFF_MS } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { BEFORE_GROUPS, migrate } from "../../../test/old-data.ts";
import { raiseLevel } from "../../members/feature-level.ts";

const DAY_MS = 86_400_000;

test("at level 10, a managed queue of 14 days loses its retention if its owner has none", async () => {
  const bench = new JobBench(BEFORE_GROUPS);
  await bench.create("local");
  migrate(bench.cluster, 9);
  await bench.set("local", { retentionMs: 0, jobs: { attempts: 3 } });
  for (const name of ["remote", "chosen"])
    await bench.create(name, { retentionMs: 0, jobs: { attempts: 3 } });
  await bench.create("expiring", { jobs: { attempts: 3 } });
  const before = { local: 14, remote: 14, chosen: 7, expiring: 14 };
  for (const [name, days] of Object.entries(before))
    await bench.set(`${name}.dead`, { retentionMs: days * DAY_MS });
  migrate(bench.cluster);
  await bench.finish(raiseLevel(bench.cluster.leader.engine));
  bench.settle();
  const managed = Object.keys(before).map((name) => bench.describe(`${name}.dead`));
  expect((await Promise.all(managed)).map(({ attributes }) => attributes.retentionMs)).toEqual([
    RETENTION_OFF_MS,
    RETENTION_OFF_MS,
    7 * DAY_MS,
    14 * DAY_MS,
  ]);
});
