/** Tests with real processes that handlers which return on their signal lose no work. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { createClient } from "@kqueuey/client";
import { expect, onTestFinished, test } from "vitest";
import { startCluster } from "../harness/fixture.ts";
import { until } from "../harness/until.ts";

const FILES = 100;
const ROWS_PER_FILE = 100;
const OUTAGE_MS = 45_000;
const KINDS = ["single", "batch"] as const;

/**
 * Imports the rows of files, and returns as soon as its signal is aborted. It waits in the middle of a file while a
 * fault is due, so that each fault interrupts unfinished work.
 */
const WORKER = `
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { batchHandler, createClient } from "@kqueuey/client";
const [folder, kind, ...endpoints] = process.argv.slice(1);
const client = createClient({ endpoints });
const record = (line) => appendFileSync(folder + "/" + kind, line + "\\n");
const limit = () => Number(readFileSync(folder + "/limit", "utf8"));
async function importFiles(messages, { signal }) {
  for (const { text } of messages) {
    for (let row = 0; row < ${ROWS_PER_FILE}; row++) {
      if (row === ${ROWS_PER_FILE / 2} && Number(text) >= limit()) {
        record("waiting " + limit());
        while (Number(text) >= limit() && !signal.aborted) await pause(100);
      }
      if (signal.aborted) return record("returned " + signal.reason.code);
      record("row " + text + " " + row);
      await pause(1);
    }
  }
}
const handler =
  kind === "batch" ? batchHandler(importFiles, { maxMessages: 3 }) : (message, job) => importFiles([message], job);
client.queue(kind).work(handler, { concurrency: 4, stopTimeoutMs: 3_000 });
process.on("SIGTERM", () => void client.close());
`;

test("10,000 rows arrive through two deployments and an outage, with single and batch handlers", {
  timeout: 900_000,
}, async () => {
  const cluster = await startCluster();
  const client = createClient({ endpoints: cluster.endpoints });
  onTestFinished(() => client.close());
  const linesOf = (kind: string, prefix: string): string[] =>
    readFileSync(join(cluster.folder, kind), "utf8")
      .split("\n")
      .filter((line) => line.startsWith(prefix));
  const untilRecorded = (line: string): Promise<unknown> =>
    until(() => KINDS.every((kind) => linesOf(kind, line).length > 0), { what: line });
  const allow = (files: number): void => writeFileSync(join(cluster.folder, "limit"), `${files}`);
  const deploy = (): ChildProcess[] =>
    KINDS.map((kind) => {
      const words = ["--input-type=module", "-e", WORKER, cluster.folder, kind];
      const worker = spawn(process.execPath, [...words, ...cluster.endpoints], { stdio: "ignore" });
      onTestFinished(() => void worker.kill("SIGKILL"));
      return worker;
    });
  for (const kind of KINDS) {
    writeFileSync(join(cluster.folder, kind), "");
    await client.createQueue(kind, { attributes: { attempts: 3 } });
    await client.queue(kind).sendBatch(Array.from({ length: FILES }, (_, file) => `${file}`));
  }

  for (const files of [20, 45]) {
    allow(files);
    const workers = deploy();
    await untilRecorded(`waiting ${files}`);
    for (const worker of workers) worker.kill("SIGTERM");
    await Promise.all(workers.map((worker) => once(worker, "exit")));
  }
  await untilRecorded("returned CANCELLED");

  allow(70);
  deploy();
  await untilRecorded("waiting 70");
  await Promise.all(cluster.running.map((id) => cluster.kill(id)));
  await pause(OUTAGE_MS);
  await untilRecorded("returned RECEIPT_STALE");
  allow(FILES);
  cluster.startAll();

  for (const kind of KINDS) {
    await until(
      async () => {
        const { available, inFlight, delayed } = await client.describeQueue(kind);
        return available + inFlight + delayed === 0;
      },
      { what: `the queue ${kind} to be empty` },
    );
    expect(new Set(linesOf(kind, "row")).size).toBe(FILES * ROWS_PER_FILE);
    expect(await client.describeQueue(`${kind}.dead`)).toMatchObject({ available: 0 });
  }
});
