/**
 * Parses the access keys file. Keys have their own file because secrets in flags are visible to every user of the
 * machine, and a printed configuration should be safe to share. The file is YAML with one key per line:
 *
 *     AKIDEXAMPLE: secret                                  # all rights
 *     AKIDOTHER: { secret: …, allow: [send:orders-*] }     # only the listed rights
 */
import { readFileSync } from "node:fs";
import {
  errorMessage,
  isAccessKeyId,
  isAccessKeySecret,
  isRecord,
  KQueueyError,
} from "@kqueuey/contract";
import { parse as parseYaml } from "yaml";
import type { Parsed } from "./parse.ts";
import { checkRights } from "./rights-syntax.ts";

/** An access key defined in the file. */
export interface FileKey {
  readonly secret: string;
  /** The key's rights. Undefined means all rights. */
  readonly allow: readonly string[] | undefined;
}

/** The keys of the file by access key id. */
export type AccessKeys = ReadonlyMap<string, FileKey>;

const KEYS_MAX = 1_000;

/** Parses the content of an access keys file. */
export function parseAccessKeys(text: string): Parsed<AccessKeys> {
  let value: unknown;
  try {
    // The failsafe schema reads every value as a string, so a secret of digits does not become a number.
    value = parseYaml(text, { schema: "failsafe" });
  } catch {
    return { ok: false, problem: "is not valid YAML" };
  }
  if (!isRecord(value)) {
    return {
      ok: false,
      problem: 'must contain one access key per line, such as "AKIDEXAMPLE: secret"',
    };
  }
  const entries = Object.entries(value);
  if (entries.length > KEYS_MAX) {
    return { ok: false, problem: `has ${entries.length} keys; the maximum is ${KEYS_MAX}` };
  }
  const keys = new Map<string, FileKey>();
  for (const [id, entry] of entries) {
    if (!isAccessKeyId(id)) {
      return {
        ok: false,
        problem: `has the id "${id}"; it must be 3 to 128 letters, digits and underscores`,
      };
    }
    const key = parseKey(id, entry);
    if (!key.ok) return key;
    keys.set(id, key.value);
  }
  return { ok: true, value: keys };
}

/** Parses one entry. Error messages never include the secret, even an invalid one. */
function parseKey(id: string, entry: unknown): Parsed<FileKey> {
  const { secret, allow, ...others } = isRecord(entry) ? entry : { secret: entry };
  if (!isAccessKeySecret(secret)) {
    return { ok: false, problem: `needs a secret of 1 to 256 visible characters for ${id}` };
  }
  const [other] = Object.keys(others);
  if (other !== undefined) {
    return {
      ok: false,
      problem: `has the unknown field "${other}" for ${id}; the valid fields are secret and allow`,
    };
  }
  if (allow === undefined) return { ok: true, value: { secret, allow } };
  const rights: readonly unknown[] = Array.isArray(allow) ? allow : [allow];
  const texts = rights.filter((right) => typeof right === "string");
  try {
    if (texts.length < rights.length) throw new Error("allow must be a list of rights");
    checkRights(texts);
  } catch (error) {
    const why = errorMessage(error);
    return { ok: false, problem: `has invalid rights for ${id}: ${why}` };
  }
  return { ok: true, value: { secret, allow: texts } };
}

/** Reads the file at `path`; throws CONFIG_INVALID. */
export function readAccessKeys(
  path: string,
  readFile: (path: string) => string = (file) => readFileSync(file, "utf8"),
): AccessKeys {
  let text: string;
  try {
    text = readFile(path);
  } catch (error) {
    const why = errorMessage(error);
    throw new KQueueyError("CONFIG_INVALID", `accessKeysFile ${path} could not be read: ${why}`);
  }
  const parsed = parseAccessKeys(text);
  if (parsed.ok) return parsed.value;
  throw new KQueueyError("CONFIG_INVALID", `accessKeysFile ${path} ${parsed.problem}`);
}
