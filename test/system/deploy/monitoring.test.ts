/**
 * Evaluates the alert rules, the dashboard and the KEDA query on the metrics of a real cluster with data groups. Users
 * keep the files of the previous release after an upgrade, so those are evaluated too.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createAdminClient } from "@kqueuey/client";
import { test } from "vitest";
import type { Cluster } from "../harness/cluster.ts";
import { startCluster } from "../harness/fixture.ts";
import { HttpQueue } from "../harness/http-queue.ts";
import { listAt, textAt } from "../harness/rpc.ts";
import { until } from "../harness/until.ts";
import { run } from "../tools/run.ts";
import { PREVIOUS_RELEASE } from "../versions/releases.ts";
import { scrapedService } from "./manifests.ts";
import { DEPLOY, evaluate, expectation, type Series } from "./promtool.ts";

const QUEUES = ["orders", "b", "c", "d", "e"];
/** Each queue has a managed dead-letter queue. */
const QUEUE_COUNT = 2 * QUEUES.length;
const MESSAGES_PER_QUEUE = 7;
/** The alerts about disks and memory depend on the machine that runs the test. */
const FIRING =
  'group by (alertname) (ALERTS{alertstate="firing",alertname!~"KQueuey(Disk|Memory).*"})';

test("the current and the earlier monitoring files count each message once and detect a group without a leader", async ({
  skip,
}) => {
  const current = await readFiles(async (path) => readFileSync(join(DEPLOY, path), "utf8"));
  const { commit } = PREVIOUS_RELEASE;
  const earlier = await readFiles(async (path) => {
    const shown = await run("git", ["show", `${commit}:deploy/${path}`], { cwd: DEPLOY });
    return shown.ok ? shown.output : skip(`the git history does not have ${commit}`);
  });
  const service = await scrapedService(skip);
  const withService = (all: readonly Series[]): Series[] =>
    all.map((each) => ({ ...each, series: each.series.replace(/}$/, `,service="${service}"}`) }));
  const cluster = await startCluster({ nodes: 5 });
  const admin = createAdminClient({ endpoints: cluster.endpoints });
  await until(() => admin.changePlan({ replicas: 3 }), { what: "the planner to start" });
  const replicas = async () => matching(await scrape(cluster), /^kqueuey_group_leader\{/);
  await until(
    async () => {
      const { running, next } = await admin.getPlan();
      return running.length + next.length === 0 && (await replicas()).length === 5 * 3;
    },
    { what: "five groups of three replicas" },
  );
  for (const name of QUEUES) {
    const queue = await HttpQueue.create(cluster.url(1), name);
    await queue.send(MESSAGES_PER_QUEUE);
  }

  const healthy = await scrapeWhen(
    cluster,
    "one leader per group",
    (series) =>
      matching(series, /^kqueuey_queue_sent_total/).length === QUEUE_COUNT &&
      matching(series, /^kqueuey_queue_finding.*"no_worker"/).length === QUEUES.length &&
      matching(series, /^kqueuey_group_replicas_ready/, "3").length === 5 &&
      matching(series, /^kqueuey_group_has_leader/, "1").length === 5 &&
      matching(series, /^kqueuey_ready/, "1").length === 5 &&
      matching(series, /^kqueuey_leader\{/, "1").length === 1 &&
      matching(series, /^kqueuey_group_leader\{/, "1").length === 5 &&
      matching(series, /^kqueuey_peer_up\{/, "0").length === 0 &&
      matching(series, /^kqueuey_condition\{condition="(node\.unready|group\.leaderless)"/, "1")
        .length === 0,
  );
  for (const { rules, queries, scalerQuery } of [current, earlier]) {
    const sumOf = (metric: RegExp) => `sum(${queries.find((query) => metric.test(query))})`;
    // The dashboard leaves out the managed queues.
    const expected = [
      `${sumOf(/\(kqueuey_leader\)/)} == bool 1`,
      `${sumOf(/\(kqueuey_queues\b/)} == bool ${QUEUES.length}`,
      `${sumOf(/\(kqueuey_messages\b/)} == bool ${QUEUES.length * MESSAGES_PER_QUEUE}`,
      `${sumOf(/\(kqueuey_queue_messages\b/)} == bool ${QUEUES.length * MESSAGES_PER_QUEUE}`,
      `${scalerQuery} == bool ${MESSAGES_PER_QUEUE}`,
    ].map((query) => expectation(query, ["{}"]));
    // The repeated scrape describes backlogs that no worker has consumed for half an hour.
    const alerts = ['{alertname="KQueueyQueueStalled"}'];
    const tests = [expectation(FIRING, alerts), ...expected];
    await evaluate([{ input_series: withService(healthy), promql_expr_test: tests }], skip, rules);
  }

  // Group 0 has five voters, so it keeps its quorum.
  const [one, other] = matching(healthy, /^kqueuey_group_leader\{group="1"/);
  for (const each of [one, other])
    await cluster.kill(Number(/instance="(\d+)"/.exec(each?.series ?? "")?.[1]));
  const broken = await scrapeWhen(
    cluster,
    "group 1 to lose its leader",
    (series) =>
      matching(series, /^kqueuey_group_has_leader\{group="1"/, "0").length === 1 &&
      matching(series, /^kqueuey_condition\{condition="group\.leaderless"/, "1").length === 1 &&
      matching(series, /^kqueuey_leader/, "1").length === 1,
  );
  const fires = (name: string) => [
    {
      input_series: broken,
      promql_expr_test: [
        expectation(`group(ALERTS{alertstate="firing",${name}})`, ["{}"]),
        expectation('ALERTS{alertname="KQueueyWithoutLeader"}', []),
      ],
    },
  ];
  for (const { rules } of [current, earlier])
    await evaluate(fires('alertname="KQueueyGroupWithoutLeader",group="1"'), skip, rules);
});

async function readFiles(read: (path: string) => Promise<string>) {
  const dashboard: unknown = JSON.parse(await read("grafana/kqueuey.json"));
  return {
    rules: await read("prometheus/alerts.yaml"),
    queries: listAt(dashboard, "panels")
      .flatMap((panel) => listAt(panel, "targets"))
      .map((target) => textAt(target, "expr")),
    scalerQuery: /^ +query: (.*)$/m.exec(await read("keda/workers.yaml"))?.[1],
  };
}

/** Scrapes the running nodes as the chart's ServiceMonitor would, and repeats each value for half an hour. */
async function scrape(cluster: Cluster): Promise<Series[]> {
  const series: Series[] = [];
  for (const id of cluster.running) {
    const target = `job="kqueuey",namespace="prod",instance="${id}"`;
    const text = await (await fetch(`${cluster.url(id)}/metrics`)).text();
    for (const [, name, labels, value] of `${text}\nup 1`.matchAll(/^(\w+)(?:\{(.*)\})? (.+)$/gm)) {
      const all = labels === undefined ? target : `${labels},${target}`;
      series.push({ series: `${name}{${all}}`, values: `${value}x30` });
    }
  }
  return series;
}

function scrapeWhen(
  cluster: Cluster,
  what: string,
  isWanted: (series: readonly Series[]) => boolean,
): Promise<Series[]> {
  const probe = () => scrape(cluster).then((series) => isWanted(series) && series);
  return until(probe, { what, intervalMsMin: 500 });
}

function matching(all: readonly Series[], pattern: RegExp, value?: string): Series[] {
  return all.filter(
    ({ series, values }) =>
      pattern.test(series) && (value === undefined || values === `${value}x30`),
  );
}
