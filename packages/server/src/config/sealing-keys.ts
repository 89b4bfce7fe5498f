/** The file with the operator's sealing keys. */
import { readFileSync } from "node:fs";
import { KQueueyError } from "@kqueuey/contract";
import { parseSealingKeys, type SealingKey } from "../auth/sealing.ts";

/** Those of a file; none without one. Throws CONFIG_INVALID. */
export function readSealingKeys(path: string | undefined): readonly SealingKey[] {
  if (path === undefined) return [];
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new KQueueyError("CONFIG_INVALID", `sealingKeyFile ${path} could not be read: ${why}`);
  }
  return parseSealingKeys(text, `sealingKeyFile ${path}`);
}
