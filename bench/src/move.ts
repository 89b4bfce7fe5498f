/**
 * Workload W13: measures `kqueuey move` between two clusters, with two sizes of backlog. The time is that of the whole
 * command, including its start and its check of the messages. The trial fails unless every message arrives once.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "@kqueuey/client";
import { Program } from "../../test/system/harness/node-process.ts";
import { largestResidentMiB } from "./resource-usage.ts";
import { kqueuey } from "./systems/kqueuey.ts";
import { withSystem } from "./trial.ts";
import type { Workload } from "./workload.ts";

const BODY_BYTES = 128;
const SMALL = 50_000;
const LARGE = 250_000;
const SAMPLE_EVERY_MS = 100;

/** W13. */
export const MOVE: Workload = {
  name: "move",
  alias: "W13",
  title: `a backlog moves between two clusters, ${BODY_BYTES} B`,
  bodyBytes: BODY_BYTES,
  metrics: [
    { name: "perSecond", label: "messages/s of 250,000", moreIsBetter: true },
    { name: "smallPerSecond", label: "messages/s of 50,000", moreIsBetter: true },
    { name: "moverMiB", label: "mover's peak MiB for 250,000", moreIsBetter: false },
    { name: "smallMoverMiB", label: "mover's peak MiB for 50,000", moreIsBetter: false },
  ],
  fixedWarmUpSeconds: 0,
  appliesTo: (system) => system === kqueuey,
  loadSeconds: () => 40,
  run: (system) =>
    withSystem(system, (from) =>
      withSystem(system, async (to) => {
        const small = await measure(from.target.addresses, to.target.addresses, SMALL);
        const large = await measure(from.target.addresses, to.target.addresses, LARGE);
        return { smallPerSecond: small.perSecond, smallMoverMiB: small.moverMiB, ...large };
      }),
    ),
};

async function measure(
  from: readonly string[],
  to: readonly string[],
  count: number,
): Promise<{ perSecond: number; moverMiB: number }> {
  const [source, target] = [createClient({ endpoints: from }), createClient({ endpoints: to })];
  const queue = `backlog-${count}`;
  const folder = mkdtempSync(join(tmpdir(), "kqueuey-bench-"));
  const env = { KQUEUEY_CONTEXTS: join(folder, "contexts.json") };
  try {
    await Promise.all([source.createQueue(queue), target.createQueue(queue)]);
    await source.queue(queue).sendBatch(new Array<string>(count).fill("x".repeat(BODY_BYTES)));
    await new Program(["context", "add", "new", "--endpoint", to.join()], { env }).ended();
    const startedMs = performance.now();
    const mover = new Program(["move", queue, `new:${queue}`, "--endpoint", from.join()], { env });
    let moverMiB = 0;
    const sampler = setInterval(() => {
      moverMiB = Math.max(moverMiB, largestResidentMiB([mover.pid]));
    }, SAMPLE_EVERY_MS);
    const { code } = await mover.ended();
    clearInterval(sampler);
    const perSecond = (1_000 * count) / (performance.now() - startedMs);
    const { available } = await target.describeQueue(queue);
    if (code !== 0 || available !== count)
      throw new Error(`${available} of ${count} messages have arrived: ${mover.output}`);
    return { perSecond, moverMiB };
  } finally {
    await Promise.all([source.close(), target.close()]);
    rmSync(folder, { recursive: true });
  }
}
