/** Tests the watchdog with real processes. */
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { ProcessGroups } from "./process-groups.ts";

/** Starts a job with a child that has an empty environment. Its output closes only when both have exited. */
async function startJob(marker: string) {
  const job = spawn("/bin/sh", ["-c", "env -i sleep 300 & echo started; wait"], {
    detached: true,
    env: { MARKER: marker },
    stdio: ["ignore", "pipe", "ignore"],
  });
  const closed = once(job, "close");
  const terminate = (): void => {
    if (job.pid !== undefined && job.signalCode === null) process.kill(-job.pid, "SIGTERM");
  };
  onTestFinished(terminate);
  await once(job.stdout, "data");
  return { closed, terminate };
}

test.runIf(process.platform === "linux")(
  "the watchdog kills a job whose process id it never received, and leaves another worker's job running",
  async () => {
    const marker = randomUUID();
    const groups = new ProcessGroups();
    groups.announce(marker);
    const [own, other] = await Promise.all([startJob(marker), startJob(randomUUID())]);
    groups.close();
    expect(await own.closed).toEqual([null, "SIGKILL"]);
    other.terminate();
    expect(await other.closed).toEqual([null, "SIGTERM"]);
  },
);
