/**
 * Sends a document of 30,000 pages through two stages, the first of which is the server of docs/guides/python.md. The
 * producer, a worker and a node are killed on the way, and one page becomes a dead letter.
 */
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { Program } from "../harness/node-process.ts";
import { freePorts } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import type { ClientProgram } from "../sdk/client-program.ts";
import { writeGuideFiles } from "../sdk/guide-files.ts";
import { startProgram } from "../sdk/scenario.ts";
import { requireTool } from "../tools/cache.ts";
import { sourceFolder, TOOLS } from "../tools/catalogue.ts";

const PAGES = 30_000;
const BAD_PAGE = 12_345;
const PATIENCE = { timeoutMs: 480_000, intervalMsMin: 100 };

test("a document's job runs once after all its pages, while another tenant's document passes it", {
  timeout: 900_000,
}, async ({ skip }) => {
  const python = join(requireTool(TOOLS.pythonApp, skip), "bin", "python");
  const cluster = await startCluster();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  for (const name of ["pages", "translations", "documents"]) await client.ensureQueue(name);
  const env = { KQUEUEY_ENDPOINT: cluster.endpoints.join() };
  const node = (...args: (string | number)[]): ClientProgram =>
    startProgram([process.execPath, "pipeline.mjs", ...args.map(String)], {
      cwd: sourceFolder("work"),
      env,
    });

  // The first producer dies when some of its pages are stored, and the second one repeats its call.
  const producer = node("send", "large", PAGES);
  const storedPages = async (): Promise<number> => (await client.describeQueue("pages")).available;
  await until(async () => (await storedPages()) > 0, { what: "the first pages" });
  producer.kill();
  await producer.ended();
  expect(await storedPages()).toBeLessThan(PAGES);
  const repeated = node("send", "large", PAGES);
  expect(await repeated.ended()).toBe(0);
  expect(await storedPages()).toBe(PAGES);
  const parentId = repeated.output.trim();
  const counts = async () => (await client.queue("documents").result(parentId)).children;
  const awaitDone = (count: number) =>
    until(async () => ((await counts())?.done ?? 0) >= count, {
      what: `${count} finished pages`,
      ...PATIENCE,
    });

  const [port] = await freePorts(1);
  const cwd = writeGuideFiles("python.md", { "port=8001": `port=${port}` });
  const server = startProgram([python, "pipeline.py"], { cwd, env: {} });
  const work = (queue: string): Program => {
    const url = `http://127.0.0.1:${port}/${queue}`;
    const worker = new Program(["work", queue, "--post", url], { env });
    onTestFailed(() => console.log(worker.output.slice(-4_000)));
    onTestFinished(() => worker.kill());
    return worker;
  };
  const finishedDocuments = (): string[] => server.output.match(/^document .*$/gm) ?? [];
  work("documents");
  work("pages");
  const translators = [node("translate", BAD_PAGE)];
  await awaitDone(PAGES / 30);

  expect(await node("send", "small", 1).ended()).toBe(0);
  await until(() => finishedDocuments().length > 0, { what: "the small document" });
  // In the order of arrival, the small document would have waited until the large one had no page left to read.
  expect(await storedPages()).toBeGreaterThan(PAGES / 2);

  await awaitDone(PAGES / 5);
  translators[0]?.kill();
  translators.push(node("translate", BAD_PAGE));
  for (const [index, queue] of ["translations", "documents"].entries()) {
    await awaitDone(((index + 2) * PAGES) / 5);
    const leader = await cluster.leader({ queue });
    await cluster.kill(leader);
    await cluster.leader({ queue });
    cluster.start(leader);
    await until(() => cluster.ready(leader), { what: "the killed node to catch up" });
  }

  await awaitDone(PAGES - 1);
  await expect
    .poll(counts)
    .toEqual({ total: PAGES, done: PAGES - 1, failed: 1, pending: 0, failedIndexes: [BAD_PAGE] });
  expect(finishedDocuments()).toEqual(["document small has 1 pages"]);

  translators[1]?.kill();
  translators.push(node("translate"));
  const { messages } = await client.peekMessages("translations", { state: "dead" });
  expect(messages).toHaveLength(1);
  for (const { id } of messages) await client.queue("translations").redrive(id);
  await until(() => finishedDocuments().length > 1, { what: "the large document" });
  for (const name of ["pages", "translations", "documents"])
    await expect
      .poll(() => client.describeQueue(name), { timeout: 60_000 })
      .toMatchObject({ available: 0, inFlight: 0, delayed: 0 });
  expect(finishedDocuments().slice(1)).toEqual([`document large has ${PAGES} pages`]);
  const translated = translators.flatMap(({ output }) => output.match(/^large \d+$/gm) ?? []);
  expect(new Set(translated).size).toBe(PAGES);
});
