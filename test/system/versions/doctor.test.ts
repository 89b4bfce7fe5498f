/** Tests `kqueuey doctor` of this release and of the previous one in the middle of a rolling upgrade. */
import { expect, test } from "vitest";
import { prepareCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { call } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { buildRelease } from "./earlier-program.ts";
import { PREVIOUS_RELEASE } from "./releases.ts";

test("doctor does not call a node of the previous release healthy, and the previous doctor still checks a new node", async ({
  skip,
}) => {
  const earlier = await buildRelease(PREVIOUS_RELEASE, skip);
  const cluster = await prepareCluster({ nodes: 3 });
  for (const id of [1, 2, 3]) cluster.install(id, earlier.program);
  cluster.startAll();
  await cluster.leader();
  await cluster.kill(1);
  cluster.install(1, undefined);
  cluster.start(1);
  await until(() => cluster.ready(1), { what: "the upgraded node to be ready" });

  for (const id of [1, 2]) {
    const doctor = async (): Promise<string> => {
      const program = new Program(["doctor", "--all", "--endpoint", cluster.url(id)]);
      const { code } = await program.ended();
      return `${program.output}exit ${code}`;
    };
    // The third step of a rolling upgrade waits for this.
    await expect.poll(doctor, { timeout: 60_000 }).not.toMatch(/is behind|is not ready|^FAIL/m);
    const report = await doctor();
    expect(report).toMatch(/^WARN +cluster +each of nodes 2 and 3 could not be judged/m);
    expect(report).toMatch(/^WARN +cluster +nodes run different versions/m);
    expect(report).toMatch(/^OK +node 1 +uses .* of memory/m);
    expect(report).toMatch(/exit 5$/);
  }

  await call(cluster.url(1), "QueueService/Receive", { queue: "missing" }).catch(() => undefined);
  const { stdout } = await earlier.run(["doctor", "--all", "--endpoint", cluster.url(1)], 5);
  expect(stdout).toMatch(/node 1 +uses .* memory limit/);
  expect(stdout).toContain("queue missing does not exist");
});
