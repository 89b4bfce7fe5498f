/**
 * Measures the CPU cost of an open console page on a cluster with 10,000 queues: the nodes' CPU time while a follower
 * serves the page, minus their CPU time without it. Run it with `npx tsx test/system/console/cost.ts`.
 */
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { createCluster } from "../harness/cluster.ts";
import { openBrowser, visit } from "./browser.ts";

const QUEUES = 10_000;
const MEASURE_MS = 20_000;
/** The warm-up time, during which the page's first calls load and compile the server's code. */
const WARM_UP_MS = 8_000;
const PAGES = ["", "/queues", "/queues/q-00001", "/cluster"];

const [browser, cluster] = await Promise.all([openBrowser(), createCluster()]);
try {
  cluster.startAll();
  const leader = await cluster.leader();
  const follower = cluster.otherThan(leader);
  const client = createClient({ endpoints: [...cluster.endpoints] });
  const names = Array.from({ length: QUEUES }, (_, at) => `q-${String(at).padStart(5, "0")}`);
  await Promise.all(names.map((name) => client.createQueue(name)));
  await client.queue("q-00001").send("a message");
  await client.close();

  for (const path of PAGES) {
    const baseline = await measureCpu([leader, follower]);
    console.log(`no page: leader ${percent(baseline[0])}, follower ${percent(baseline[1])}`);
    const { page } = await visit(browser, `${cluster.url(follower)}/console${path}`);
    await page.locator("h1").waitFor();
    await pause(WARM_UP_MS);
    const used = await measureCpu([leader, follower]);
    const [leaderExtra, followerExtra] = used.map((share, at) => share - (baseline[at] ?? 0));
    console.log(
      `/console${path}: leader ${percent(leaderExtra)} more, follower ${percent(followerExtra)} more`,
    );
    await page.context().close();
  }
} finally {
  await browser.close();
  await cluster.stop();
}

/** Measures the fraction of a core that each node uses during the next `MEASURE_MS`. */
async function measureCpu(nodes: readonly number[]): Promise<readonly number[]> {
  const before = await Promise.all(nodes.map(cpuSeconds));
  await new Promise((done) => setTimeout(done, MEASURE_MS));
  const after = await Promise.all(nodes.map(cpuSeconds));
  return after.map((seconds, at) => ((seconds - (before[at] ?? 0)) * 1_000) / MEASURE_MS);
}

async function cpuSeconds(node: number): Promise<number> {
  const metrics = await (await fetch(`${cluster.url(node)}/metrics?queues=1`)).text();
  return Number(/^process_cpu_seconds_total (\S+)/m.exec(metrics)?.[1]);
}

function percent(share = 0): string {
  return `${(share * 100).toFixed(2)} %`;
}
