/** Checks that `kqueuey doctor`, the console and the alert rules agree on the state of a real node. */
import type { Browser } from "playwright-core";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { browserPath, NO_BROWSER, openBrowser, visit } from "../console/browser.ts";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { callWithRetries, listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { evaluate, expectation } from "./promtool.ts";

const NODE_OPTIONS = `--import ${new URL("../lab/node-faults.mjs", import.meta.url).href}`;
const FAULTS = { NODE_OPTIONS, SYSTEM_TEST_WRITE_DELAY_MS: "120", SYSTEM_TEST_MEMORY_MIB: "600" };

/** One problem whose alert fires on its finding, and one whose alert uses raw metrics. */
const PROBLEMS = [
  { kind: "disk.slow", alert: "KQueueySlowDisk", advice: "give the node a dedicated SSD" },
  {
    kind: "memory.overcommitted",
    alert: "KQueueyMemoryLimitLow",
    advice: /old-space-size|raise the limit to/i,
  },
] as const;

/** Returns the problems that `doctor` reports, after checking that the console and the alerts report the same. */
async function agreedProblems(
  cluster: Cluster,
  browser: Browser,
  skip: TestContext["skip"],
): Promise<string[]> {
  const doctor = new Program(["doctor", "--json", "--endpoint", cluster.url(1)]);
  await doctor.ended();
  const kinds = listAt(JSON.parse(doctor.stdout), "findings")
    .filter((finding) => textAt(finding, "severity") !== "ok")
    .map((finding) => textAt(finding, "kind"));
  const found = PROBLEMS.filter(({ kind }) => kinds.includes(kind));

  const { page, errors } = await visit(browser, `${cluster.url(1)}/console/cluster`, {
    showsMachineSpeed: true,
  });
  await page.getByText(/\d+ passed, observed for/).waitFor();
  for (const problem of PROBLEMS)
    expect(await page.getByText(problem.advice).count(), problem.kind).toBe(
      found.includes(problem) ? 1 : 0,
    );
  expect(errors).toEqual([]);
  await page.context().close();

  // Prometheus sees this scrape once a minute.
  const scrape = await (await fetch(`${cluster.url(1)}/metrics`)).text();
  const input = Array.from(
    `${scrape}up 1\n`.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm),
    ([, name, labels = "", value]) => ({
      series: `${name}{job="kqueuey",${labels}}`,
      values: `${value}x30`,
    }),
  );
  const names = [...PROBLEMS.map(({ alert }) => alert), "KQueueyNodeNotJudged"].join("|");
  const firing = expectation(
    `group by (alertname) (ALERTS{alertstate="firing",alertname=~"${names}"})`,
    found.map(({ alert }) => `{alertname="${alert}"}`),
  );
  await evaluate([{ input_series: input, promql_expr_test: [firing] }], skip);
  return found.map(({ kind }) => kind);
}

test("doctor, the console and the alerts agree on a sick node, and again just after its restart", async ({
  skip,
}) => {
  if (browserPath === undefined) skip(NO_BROWSER);
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const cluster = await startCluster({ nodes: 1 });
  await cluster.kill(1);
  cluster.start(1, FAULTS);
  await callWithRetries(cluster.url(1), "QueueService/CreateQueue", { queue: "q" });
  for (let sends = 0; sends < 6; sends++)
    await callWithRetries(cluster.url(1), "QueueService/Send", {
      queue: "q",
      messages: [{ text: "x" }],
    });
  expect(await agreedProblems(cluster, browser, skip)).toEqual([
    "disk.slow",
    "memory.overcommitted",
  ]);
  const { page } = await visit(browser, `${cluster.url(1)}/console`, { showsMachineSpeed: true });
  await page.getByText(/^Node 1: \d+ of its \d+ fsyncs/).waitFor();
  expect(await page.getByText("The cluster is healthy.").count()).toBe(0);

  await cluster.kill(1);
  cluster.start(1);
  await until(() => cluster.ready(1), { what: "the node to be ready" });
  expect(await agreedProblems(cluster, browser, skip)).not.toContain("memory.overcommitted");
  await page.getByText(/The checks of node 1 cover only the .* since it started/).waitFor();
});
