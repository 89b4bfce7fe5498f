/**
 * Tests the console's views of placement in a real browser. `REWRITE=1` also regenerates their screenshot in
 * docs/operate/console.md.
 */
import { type ClusterAdmin, createAdminClient, createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";
import { accessibilityViolations, browserPath, NO_BROWSER, openBrowser, visit } from "./browser.ts";
import { saveScreenshot } from "./screenshots.ts";

/** The planner cancels a copy after a tenth of this time, and the test needs the copy to stay in progress. */
const FLAGS = ["--dead-after-ms", "1h"];

test("the console shows where the groups are, a move in progress and its completion", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const [browser, cluster] = await Promise.all([
    openBrowser(),
    startCluster({ id: "orders-production", nodes: 4, flags: FLAGS }),
  ]);
  onTestFinished(() => browser.close());
  const leader = await cluster.leader();
  const target = cluster.otherThan(leader);
  const client = createClient({ endpoints: [cluster.url(leader)] });
  onTestFinished(() => client.close());
  await client.createQueue("orders");

  const consoleUrl = `${cluster.url(leader)}/console`;
  const { page, errors } = await visit(browser, consoleUrl);
  await page.getByText("holds 3 groups, leads 1").first().waitFor();
  await page.goto(`${consoleUrl}/queues/orders`);
  await page.getByRole("link", { name: /^Group \d+$/ }).click();
  const placement = page.getByRole("region", { name: "Placement" });
  const replicas = (name: string) => placement.getByRole("img", { name, exact: true });
  await expect.poll(() => replicas("leader").count()).toBe(4);
  await expect.poll(() => replicas("follower").count()).toBe(8);

  const endpoints = cluster.endpoints.filter((url) => url !== cluster.url(target));
  const admin = createAdminClient({ endpoints });
  await admin.changePlan({ stopped: true, replicas: 5 });
  await placement.getByText("kqueuey cluster plan --resume").waitFor();
  await placement.getByText(`on node ${target}, to restore a missing replica`).waitFor();

  await startStalledCopy(cluster, admin, target);
  await placement.getByText(`copying to node ${target}`).waitFor();
  await placement.getByText(`Node ${target} is down`).waitFor();
  await expect.poll(() => replicas("being copied").count()).toBe(1);
  await expect.poll(() => replicas("not ready").count()).toBe(3);
  expect(await accessibilityViolations(page)).toEqual([]);
  if (process.env["REWRITE"] === "1") await saveScreenshot(page, "placement");

  // Once every node holds every queue, there is no placement to show.
  cluster.resume(target);
  await placement.waitFor({ state: "detached" });
  expect(errors).toEqual([]);
});

/**
 * Lets the planner start a copy onto a paused node, because a copy onto a running one ends too quickly to be seen. It
 * tries again if the planner notices the pause first.
 */
async function startStalledCopy(
  cluster: Cluster,
  admin: ClusterAdmin,
  target: number,
): Promise<void> {
  const isDown = async (): Promise<boolean> =>
    (await admin.getPlan()).down?.some(({ node }) => node === target) === true;
  const attempt = async (): Promise<boolean> => {
    await admin.changePlan({ stopped: true });
    cluster.resume(target);
    await until(async () => !(await isDown()), { what: "the target to be up" });
    cluster.pause(target);
    await admin.changePlan({ stopped: false });
    await until(isDown, { what: "the target to be down" });
    return (await admin.getPlan()).running.some(({ to }) => to === target);
  };
  await until(attempt, { what: "a copy onto the paused node" });
}
