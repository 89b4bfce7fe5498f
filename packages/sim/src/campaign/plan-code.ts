/**
 * Encodes a plan as a short command-line argument: its seed, and its difference from the plan that the seed generates.
 * The generated plan's JSON is the compression dictionary, so only the difference takes space.
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import type { BasePlan } from "../plan.ts";
import { decodePlan, PlanError } from "./plan-file.ts";
import type { Simulator } from "./simulator.ts";

const CODE = /^(\d+):([A-Za-z0-9_-]+)$/;

/** Encodes a plan as `SEED:BASE64URL`. */
export function codeOfPlan<P extends BasePlan>(plan: P, simulator: Simulator<P>): string {
  const dictionary = dictionaryOf(plan.seed, simulator);
  const bytes = deflateRawSync(JSON.stringify(plan), { dictionary, level: 9 });
  return `${plan.seed}:${bytes.toString("base64url")}`;
}

/** Decodes a plan. Returns undefined if the text is not a plan code (it may be a file name). Throws `PlanError`. */
export function planOfCode<P extends BasePlan>(
  text: string,
  simulator: Simulator<P>,
): P | undefined {
  const [, seed, code] = CODE.exec(text) ?? [];
  if (seed === undefined || code === undefined) return undefined;
  const dictionary = dictionaryOf(Number(seed), simulator);
  let plan: unknown;
  try {
    plan = JSON.parse(inflateRawSync(Buffer.from(code, "base64url"), { dictionary }).toString());
  } catch (error) {
    throw new PlanError(
      `the plan code is invalid or was made by another version of the simulator: ${String(error)}`,
    );
  }
  return decodePlan<P>(plan, simulator.sample);
}

/** The faults come first because deflate uses only the end of a long dictionary. */
function dictionaryOf<P extends BasePlan>(seed: number, simulator: Simulator<P>): Buffer {
  const { faults, ...rest } = simulator.planOfSeed(seed, {});
  return Buffer.from(JSON.stringify({ faults, ...rest }));
}
