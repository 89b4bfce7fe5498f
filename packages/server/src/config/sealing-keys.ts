/** Reads the operator's encryption keys (`sealingKeyFile`), which encrypt the secrets of access keys at rest. */
import { readFileSync } from "node:fs";
import { decodeText, errorMessage, KQueueyError } from "@kqueuey/contract";
import { describeReadFailure } from "./read-failure.ts";
import { parseSealingKeys, type SealingKeyText } from "./sealing-key-syntax.ts";

/** Returns the keys in the file, or none if no path is configured. Throws CONFIG_INVALID. */
export function readSealingKeys(path: string | undefined): readonly SealingKeyText[] {
  if (path === undefined) return [];
  let bytes: Buffer;
  try {
    bytes = readFileSync(path);
  } catch (error) {
    const why = describeReadFailure(path, error);
    throw new KQueueyError("CONFIG_INVALID", `sealingKeyFile ${path} could not be read: ${why}`);
  }
  const source = `sealingKeyFile ${path}`;
  const verbatim = verbatimKeys(bytes);
  try {
    return [...new Set([...parseSealingKeys(decodeText(bytes), source), ...verbatim])];
  } catch (error) {
    if (verbatim.length > 0) return verbatim;
    if (KQueueyError.is(error)) throw error;
    throw new KQueueyError("CONFIG_INVALID", `${source} could not be read: ${errorMessage(error)}`);
  }
}

/**
 * Returns the keys that result from reading any bytes as UTF-8 with LF line endings, or none if these are invalid.
 * Earlier versions read every file that way, including random bytes and UTF-16, so secrets may be encrypted with them.
 */
function verbatimKeys(bytes: Buffer): readonly SealingKeyText[] {
  try {
    return parseSealingKeys(bytes.toString("utf8"), "");
  } catch {
    return [];
  }
}
