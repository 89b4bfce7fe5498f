/** Tests with real processes that the worker and its watchdog end every process of a job, and no other. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { describe, expect, onTestFinished, test } from "vitest";
import { listFromProc, listFromPs } from "./process-table.ts";
import { ProcessTrees, TAG_VARIABLE } from "./process-trees.ts";
import { startWatchdog } from "./watchdog.ts";

const STEP = `sh -c 'echo started; exec sleep 300'`;
const STUBBORN_STEP = `sh -c 'trap "" TERM; echo started; exec sleep 300'`;
/** Returns a script with a step whose parent exits. */
const orphan = (prefix: string): string => `(${prefix} ${STEP} &); echo started; exec sleep 300`;

/** Starts a job. Its output closes only when all its processes have exited. */
async function startJob(script: string, tag: string) {
  const job = spawn("/bin/sh", ["-c", script], {
    detached: true,
    env: { [TAG_VARIABLE]: tag },
    stdio: ["ignore", "pipe", "ignore"],
  });
  const { pid } = job;
  if (pid === undefined) throw new Error("the job did not start");
  const closed = once(job, "close");
  onTestFinished(() => void job.kill("SIGKILL"));
  let missingLines = script.split("echo started").length - 1;
  await new Promise<void>((resolve) =>
    job.stdout.on("data", (chunk: Buffer) => {
      missingLines -= chunk.toString().split("\n").length - 1;
      if (missingLines === 0) resolve();
    }),
  );
  return { job, pid, closed };
}

describe.runIf(process.platform === "linux")("the processes of a job", () => {
  test.each([
    ["/proc", "an orphan in another group without the tag", orphan("env -i timeout 300")],
    ["/proc", "a daemon", orphan("setsid")],
    ["/proc", "a child in another session without the tag", `env -i setsid ${STUBBORN_STEP}; :`],
    ["ps", "a daemon", orphan("setsid")],
    ["ps", "a child in another session without the tag", `env -i setsid ${STUBBORN_STEP}; :`],
  ])("a search with %s ends %s, and leaves another job running", async (source, _what, script) => {
    const trees = new ProcessTrees(source === "ps" ? listFromPs : listFromProc);
    onTestFinished(() => trees.close());
    const tag = trees.nextTag();
    const own = await startJob(script, tag);
    const tree = trees.add(own.pid, tag);
    const other = await startJob(`exec ${STEP}`, `${tag}0`);
    await Promise.all([once(own.job, "exit"), tree.terminate()]);
    await tree.kill();
    expect(await own.closed).toEqual([null, "SIGTERM"]);
    other.job.kill("SIGALRM");
    expect(await other.closed).toEqual([null, "SIGALRM"]);
  });

  test("the watchdog kills listed sessions, daemons and unlisted jobs, and leaves another worker's job running", async () => {
    const prefix = randomUUID();
    const watchdog = startWatchdog(TAG_VARIABLE, prefix);
    const [other, listed, ...unlisted] = await Promise.all([
      startJob(`exec ${STEP}`, randomUUID()),
      startJob(orphan("env -i timeout 300"), `${prefix}-1`),
      startJob(orphan("setsid"), `${prefix}-2`),
      startJob(`env -i ${STEP}; :`, `${prefix}-3`),
    ]);
    watchdog.stdin.end(`${listed.pid}\n`);
    for (const { closed } of [listed, ...unlisted]) expect(await closed).toEqual([null, "SIGKILL"]);
    other.job.kill("SIGTERM");
    expect(await other.closed).toEqual([null, "SIGTERM"]);
  });
});
