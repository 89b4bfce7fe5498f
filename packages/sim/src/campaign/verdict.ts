/** Decides whether a finished campaign has passed: no run may have a violation, and its mix must be complete. */
import { COMPLETE_MIX_SEEDS_MIN } from "../report/mix.ts";
import type { CampaignResult } from "./campaign.ts";
import type { CampaignOptions } from "./options.ts";

/** The exit codes of a campaign. A crash of the simulator exits with 1. */
export const EXIT = { ok: 0, usage: 2, violation: 3, incompleteMix: 4 } as const;

/** The exit code of a campaign, and the last line that it prints. */
export interface Verdict {
  readonly exitCode: number;
  readonly text: string;
}

/** Judges a campaign. Only one with enough seeds, whose plans no flag has changed, must reach every feature. */
export function verdictOf(
  { source, kind, faultyMs }: CampaignOptions,
  { failures, tally }: Pick<CampaignResult, "failures" | "tally">,
  features: readonly string[],
): Verdict {
  if (failures.length > 0) {
    const names = failures.map(({ name }) => name).join(", ");
    return { exitCode: EXIT.violation, text: `${failures.length} runs had violations: ${names}` };
  }
  const isDefault = [faultyMs, ...Object.values(kind)].every((choice) => choice === undefined);
  const needsAll = source.kind === "seeds" && isDefault && tally.plans >= COMPLETE_MIX_SEEDS_MIN;
  const missing = features.filter((name) => (tally.features[name] ?? 0) === 0);
  if (!needsAll || missing.length === 0) return { exitCode: EXIT.ok, text: "no violations" };
  return {
    exitCode: EXIT.incompleteMix,
    text: `no run reached these features, so check their plans and workloads: ${missing.join(", ")}`,
  };
}
