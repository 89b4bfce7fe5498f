/**
 * Encodes a plan as a short command-line argument: its seed, and its difference from the plan that the seed generates.
 * The generated plan's JSON is the compression dictionary, so only the difference takes space.
 */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { type Plan, planOf } from "../plan.ts";
import { decodePlan, PlanError } from "./plan-file.ts";

/** The plan that serves as the dictionary always has a fault phase of this length, whatever the encoded plan has. */
const FAULTY_MS = 8_000;
const CODE = /^(\d+):([A-Za-z0-9_-]+)$/;

/** Encodes a plan as `SEED:BASE64URL`. */
export function codeOfPlan(plan: Plan): string {
  const dictionary = dictionaryOf(plan.seed);
  const bytes = deflateRawSync(JSON.stringify(plan), { dictionary, level: 9 });
  return `${plan.seed}:${bytes.toString("base64url")}`;
}

/** Decodes a plan. Returns undefined if the text is not a plan code (it may be a file name). Throws `PlanError`. */
export function planOfCode(text: string): Plan | undefined {
  const [, seed, code] = CODE.exec(text) ?? [];
  if (seed === undefined || code === undefined) return undefined;
  const dictionary = dictionaryOf(Number(seed));
  let plan: unknown;
  try {
    plan = JSON.parse(inflateRawSync(Buffer.from(code, "base64url"), { dictionary }).toString());
  } catch (error) {
    throw new PlanError(
      `the plan code is invalid or was made by another version of the simulator: ${String(error)}`,
    );
  }
  return decodePlan(plan);
}

/** The faults come first because deflate uses only the end of a long dictionary. */
function dictionaryOf(seed: number): Buffer {
  const { faults, ...rest } = planOf(seed, { faultyMs: FAULTY_MS });
  return Buffer.from(JSON.stringify({ faults, ...rest }));
}
