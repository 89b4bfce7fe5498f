/** Tests that a cluster of `kqueuey dev` evens itself out under load after one node is killed and another is added. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { dataGroupsOf, describeGroup } from "@kqueuey/contract";
import { expect, onTestFailed, onTestFinished, test } from "vitest";
import { Program } from "../harness/node-process.ts";
import { freePortBase } from "../harness/ports.ts";
import { until } from "../harness/until.ts";
import { expectCleanDrain, startLoad } from "../load/fixture.ts";

const QUEUES = 30;
const SEND_PAUSE_MS = 1_000;
const WAIT_MS = 180_000;
const NODE_OFFSETS = [0, 10, 20, 30, 40, 50, 60];

/** Prepares a folder and ports for `kqueuey dev --nodes 6` and one more node. */
async function prepareDev() {
  const cwd = mkdtempSync(join(tmpdir(), "kqueuey-dev-"));
  const port = await freePortBase(NODE_OFFSETS.flatMap((offset) => [offset, offset + 1]));
  let launcher: Program | undefined;
  const stop = async (): Promise<void> => {
    launcher?.signal("SIGINT");
    await launcher?.ended();
  };
  onTestFailed(() => console.log(launcher?.output));
  onTestFinished(async () => {
    await stop();
    rmSync(cwd, { recursive: true, force: true });
  });
  const start = async (): Promise<string> => {
    const program = new Program(["dev", "--nodes", "6", "--port", String(port)], { cwd });
    launcher = program;
    await until(() => !program.running || program.stdout.includes("Ctrl-C"), {
      what: "dev to start",
      timeoutMs: WAIT_MS,
    });
    expect(program.running, program.output).toBe(true);
    return program.stdout;
  };
  const run = async (...args: string[]): Promise<string> => {
    const program = new Program(args, { cwd });
    expect((await program.ended()).code, program.output).toBe(0);
    return program.stdout;
  };
  const endpoints = NODE_OFFSETS.map((offset) => `http://127.0.0.1:${port + offset}`);
  return { endpoints, run, start, stop };
}

test("dev --nodes 6 evens out its replicas and leaders after a node is killed and another is added, and loses no message", {
  timeout: 3 * WAIT_MS,
}, async () => {
  const { endpoints, run, start, stop } = await prepareDev();
  expect(await start()).toContain("Each queue is stored on 5 of the 6 nodes");
  const queues = Array.from({ length: QUEUES }, (_, at) => ({
    name: `work-${at}`,
    batchMax: 3,
    sendPauseMs: SEND_PAUSE_MS,
    leaseMs: 10_000,
  }));
  const load = await startLoad({ endpoints }, queues, { senders: false, workers: false });
  for (const workload of load.workloads) workload.startSenders();

  await run("dev", "--kill-node", "3");
  expect(await run("dev", "--add-node")).toBe(`added node 7 at ${endpoints[6]}\n`);

  const client = createClient({ endpoints });
  onTestFinished(() => client.close());
  const shares = async () => {
    const status = await client.clusterStatus();
    const groups = dataGroupsOf(status);
    return {
      failuresTolerated: status.failuresTolerated,
      states: [...new Set(groups.map(describeGroup))],
      leaders: groups.map(({ leader }) => leader).sort((a = 0, b = 0) => a - b),
      held: status.nodes.map(
        ({ id }) => groups.filter(({ replicas }) => replicas.includes(id)).length,
      ),
    };
  };
  await expect.poll(shares, { timeout: WAIT_MS, interval: 500 }).toEqual({
    failuresTolerated: 2,
    states: ["healthy"],
    leaders: [1, 2, 4, 5, 6, 7],
    held: [5, 5, 0, 5, 5, 5, 5],
  });
  await Promise.all(load.workloads.map((workload) => workload.stopSending()));

  await stop();
  expect(await start()).toContain('cluster "dev", 7 nodes');
  await expectCleanDrain(load);
});
