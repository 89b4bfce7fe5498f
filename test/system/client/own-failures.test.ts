/** Tests with real processes that crashes, a deployment and an outage make dead letters only of the guilty jobs. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

const JOBS = 10_000;
const ATTEMPTS = 3;
const OUTAGE_MS = 45_000;
const KILLERS = ["sigkill", "heap", "uncaught"] as const;

/** A worker with the default settings. A job named "held" runs until the journal says that its fault has begun. */
const WORKER = `
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
const [journal, ...endpoints] = process.argv.slice(1);
const client = createClient({ endpoints });
process.on("SIGTERM", () => void client.close());
client.queue("jobs").work(async ({ text }) => {
  appendFileSync(journal, "started " + text + "\\n");
  const [kind, fault] = text.split(" ");
  await pause(50);
  if (kind === "sigkill") process.kill(process.pid, "SIGKILL");
  if (kind === "heap") for (const kept = []; ; ) kept.push(new Array(100_000).fill(0));
  if (kind === "uncaught") await new Promise(() => setTimeout(() => { throw new Error("uncaught on purpose"); }));
  while (kind === "held" && !readFileSync(journal, "utf8").includes("begun " + fault)) await pause(500);
  appendFileSync(journal, "finished " + text + "\\n");
});
`;

/** Keeps four workers running, as a process manager does, and returns the set of their current processes. */
function supervise(journal: string, endpoints: readonly string[]): ReadonlySet<ChildProcess> {
  const workers = new Set<ChildProcess>();
  const node = [process.execPath, "--max-old-space-size=96", "--input-type=module", "-e", WORKER];
  // Heap exhaustion aborts the process, which must not leave a core file.
  const words = ["-c", 'ulimit -c 0 && exec "$@"', "sh", ...node, journal, ...endpoints];
  const start = (): void => {
    const worker = spawn("sh", words, { stdio: "ignore" });
    workers.add(worker);
    worker.once("exit", () => {
      if (workers.delete(worker)) start();
    });
  };
  while (workers.size < 4) start();
  onTestFinished(() => {
    for (const worker of workers) worker.kill("SIGKILL");
    workers.clear();
  });
  return workers;
}

test("of 10,000 jobs, only the three that kill their process become dead letters", {
  timeout: 900_000,
}, async () => {
  const cluster = await startCluster();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  await client.createQueue("jobs", { attributes: { attempts: ATTEMPTS } });
  const queue = client.queue("jobs");
  const journal = join(cluster.folder, "journal");
  const record = (line: string): void => writeFileSync(journal, `${line}\n`, { flag: "a" });
  const linesOf = (prefix: string): string[] =>
    readFileSync(journal, "utf8")
      .split("\n")
      .filter((line) => line.startsWith(prefix));
  record("created");
  const workers = supervise(journal, cluster.endpoints);

  let sent = 0;
  const jobs = (count: number, name = "plain"): string[] =>
    Array.from({ length: count }, () => `${name} ${sent++}`);
  const drain = () =>
    until(
      async () => {
        const { available, delayed, inFlight } = await client.describeQueue("jobs");
        return available + delayed + inFlight === 0;
      },
      { what: "the queue to drain" },
    );
  /** New jobs keep arriving, so that every attempt of the killer can have neighbours. */
  const runKiller = async (killer: (typeof KILLERS)[number]): Promise<void> => {
    await queue.sendBatch([...jobs(500), killer, ...jobs(500)]);
    for (let left = 1_000; left > 0; left -= 10) {
      await queue.sendBatch(jobs(10));
      if (linesOf(`started ${killer}`).length < ATTEMPTS) await pause(250);
    }
    await drain();
  };
  const startJobsFor = async (fault: string): Promise<void> => {
    await queue.sendBatch([...jobs(10, `held ${fault}`), ...jobs(1_900, `plain ${fault}`)]);
    await until(() => linesOf(`started held ${fault}`).length >= 10, {
      what: "the held jobs to start",
    });
  };

  await runKiller("sigkill");

  await startJobsFor("deployment");
  const exits = [...workers].map((worker) => once(worker, "exit"));
  for (const worker of workers) worker.kill("SIGTERM");
  record("begun deployment");
  await Promise.all(exits);
  await drain();

  await runKiller("heap");

  await startJobsFor("outage");
  await Promise.all(cluster.running.map((id) => cluster.kill(id)));
  record("begun outage");
  await pause(OUTAGE_MS);
  cluster.startAll();
  await drain();

  await runKiller("uncaught");
  await queue.sendBatch(jobs(JOBS - KILLERS.length - sent));
  await drain();

  const dead: string[] = [];
  await until(
    async () => {
      const letters = await client
        .queue("jobs.dead")
        .receive({ maxMessages: 1_000, waitMs: 1_000, visibilityTimeoutMs: 600_000 });
      dead.push(...letters.map(({ text }) => text));
      return letters.length === 0 && dead.length >= KILLERS.length;
    },
    { what: "the dead letters" },
  );
  expect(dead.toSorted()).toEqual(KILLERS.toSorted());
  expect(new Set(linesOf("finished")).size).toBe(JOBS - KILLERS.length);
  for (const killer of KILLERS) expect(linesOf(`started ${killer}`)).toHaveLength(ATTEMPTS);
  // Work that finished during the outage is not repeated.
  expect(linesOf("finished held outage")).toHaveLength(10);
  expect(linesOf("finished plain outage")).toHaveLength(1_900);
});
