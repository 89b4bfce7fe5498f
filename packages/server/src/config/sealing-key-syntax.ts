/**
 * Parses and validates the content of the operator's `sealingKeyFile`, whose keys encrypt the secrets of access keys at
 * rest.
 */
import { configInvalid } from "./startup-errors.ts";

/** A shorter key could be guessed. */
const TEXT_MIN = 32;
const FORM = `at least ${TEXT_MIN} characters; generate one with \`openssl rand -base64 32\``;

/** The text from which host/sealing-key.ts derives an encryption key. */
export type SealingKeyText = string;

/**
 * Parses one key per line. The first key encrypts, and all of them decrypt. Throws CONFIG_INVALID, with a message that
 * never contains a key.
 */
export function parseSealingKeys(text: string, source: string): readonly SealingKeyText[] {
  const lines = text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
  if (lines.length === 0)
    throw configInvalid(`${source} contains no sealing key: a key must have ${FORM}`);
  const at = lines.findIndex((line) => line.length < TEXT_MIN);
  if (at < 0) return lines;
  throw configInvalid(
    `${source}: sealing key number ${at + 1} is too short: a key must have ${FORM}`,
  );
}
