/**
 * Defines W1c, which compares batches that have two attributes and a trace header with plain batches of the same bytes.
 * Each of its two trials runs on a new cluster.
 */
import { METADATA_BYTES } from "./bodies.ts";
import type { Measurements } from "./load-protocol.ts";
import { kqueuey } from "./systems/kqueuey.ts";
import { runTrial } from "./trial.ts";
import type { Workload } from "./workload.ts";

/** Returns W1c for one body size. Senders stay at most `window` messages ahead. */
export function metadataCosts(bodyBytes: number, window: number): Workload {
  return {
    name: "batches-metadata",
    alias: "W1c",
    title: `batches with two attributes and a trace header, ${bodyBytes} B`,
    size: `${bodyBytes} B`,
    bodyBytes,
    metrics: [
      { name: "rateRatio", label: "rate relative to plain batches", moreIsBetter: true },
      { name: "cpuRatio", label: "CPU time relative to plain batches", moreIsBetter: false },
    ],
    appliesTo: (system) => system === kqueuey,
    loadSeconds: ({ warmUpSeconds, seconds }) => 2 * (warmUpSeconds + seconds),
    async run(system, tuning, { warmUpSeconds, seconds }) {
      const trial = { system, tuning, warmUpSeconds };
      const work = { kind: "throughput", seconds, window } as const;
      const plain = await runTrial({ ...trial, bodyBytes: bodyBytes + METADATA_BYTES, work });
      const traced = await runTrial({
        ...trial,
        bodyBytes,
        work: { ...work, feature: "metadata" },
      });
      const plainPerSecond = plain["perSecond"] ?? 0;
      return {
        ...traced,
        plainPerSecond,
        rateRatio: (traced["perSecond"] ?? 0) / plainPerSecond,
        cpuRatio: cpuOf(traced) / cpuOf(plain),
      };
    },
  };
}

function cpuOf({ serverCpuPerMillion = 0, driverCpuPerMillion = 0 }: Measurements): number {
  return serverCpuPerMillion + driverCpuPerMillion;
}
