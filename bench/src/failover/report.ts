/** Formats the results of the failover benchmark as a Markdown table. */
import { FAULTS } from "./faults.ts";
import type { Sample } from "./trial.ts";

const HEADER = [
  "| Fault | System | Trials | Producer, s | Worker, s | Follow-ups and dead letters, s | Elections | Split votes |",
  "|---|---|---:|---:|---:|---:|---:|---:|",
];

/** Returns the table, which has one row for each fault and application. */
export function formatTable(samples: readonly Sample[], limitMs: number): string {
  return [...HEADER, ...formatRows(samples, limitMs)].join("\n");
}

/** Returns the table's rows. Pauses are shown as the range of all trials, and elections as their sum. */
export function formatRows(samples: readonly Sample[], limitMs: number): string[] {
  return FAULTS.flatMap((fault) => {
    const ofFault = samples.filter((sample) => sample.fault === fault);
    return [...new Set(ofFault.map(({ label }) => label))].map((label) => {
      const trials = ofFault.filter((sample) => sample.label === label);
      const pauses = (["producerMs", "workerMs", "transferMs"] as const).map((column) =>
        formatPauses(
          trials.flatMap((trial) => trial[column] ?? []),
          limitMs,
        ),
      );
      const elections = trials.flatMap((trial) => trial.elections ?? []);
      const counts = (["won", "split"] as const).map((column) =>
        elections.length === 0 ? "" : elections.reduce((sum, each) => sum + each[column], 0),
      );
      return `| ${[fault.title, label, trials.length, ...pauses, ...counts].join(" | ")} |`;
    });
  });
}

function formatPauses(pausesMs: readonly number[], limitMs: number): string {
  const texts = pausesMs
    .toSorted((a, b) => a - b)
    .map((ms) => (Number.isFinite(ms) ? (ms / 1_000).toFixed(2) : `> ${limitMs / 1_000}`));
  return texts.length < 2 ? texts.join() : `${texts[0]} to ${texts.at(-1)}`;
}
