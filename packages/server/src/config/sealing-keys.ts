/** Reads the operator's encryption keys (`sealingKeyFile`), which encrypt the secrets of access keys at rest. */
import { readFileSync } from "node:fs";
import { errorMessage, KQueueyError } from "@kqueuey/contract";
import { parseSealingKeys, type SealingKeyText } from "./sealing-key-syntax.ts";

/** Returns the keys in the file, or none if no path is configured. Throws CONFIG_INVALID. */
export function readSealingKeys(path: string | undefined): readonly SealingKeyText[] {
  if (path === undefined) return [];
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    const why = errorMessage(error);
    throw new KQueueyError("CONFIG_INVALID", `sealingKeyFile ${path} could not be read: ${why}`);
  }
  return parseSealingKeys(text, `sealingKeyFile ${path}`);
}
