/**
 * The access keys of clients, from a file of their own: secrets in flags are seen by everybody on the machine,
 * and a printed configuration should be fit to be shown. The file is YAML, one key a line: `AKIDEXAMPLE: secret`. Such a
 * key may do everything; `AKIDEXAMPLE: { secret: …, allow: [send:orders-*] }` is held to its rights.
 */
import { readFileSync } from "node:fs";
import { isAccessKeyId, isAccessKeySecret, KQueueyError } from "@kqueuey/contract";
import { parse as parseYaml } from "yaml";
import { checkRights } from "../auth/rights.ts";
import type { Parsed } from "./parse.ts";

export interface FileKey {
  readonly secret: string;
  /** Its rights; undefined: all. */
  readonly allow: readonly string[] | undefined;
}

/** By access key id. */
export type AccessKeys = ReadonlyMap<string, FileKey>;

const KEYS_MAX = 1_000;

/** The keys in the text of such a file. */
export function parseAccessKeys(text: string): Parsed<AccessKeys> {
  let value: unknown;
  try {
    // With this schema every value is a text: a secret of digits is no number.
    value = parseYaml(text, { schema: "failsafe" });
  } catch {
    return { ok: false, problem: "is not YAML" };
  }
  if (!isMembers(value)) {
    return { ok: false, problem: 'must hold keys, one a line, such as "AKIDEXAMPLE: secret"' };
  }
  const entries = Object.entries(value);
  if (entries.length > KEYS_MAX) {
    return { ok: false, problem: `has ${entries.length} keys; ${KEYS_MAX} are the most` };
  }
  const keys = new Map<string, FileKey>();
  for (const [id, entry] of entries) {
    if (!isAccessKeyId(id)) {
      return { ok: false, problem: `has the id "${id}"; it must be 3 to 128 letters and digits` };
    }
    const key = parseKey(id, entry);
    if (!key.ok) return key;
    keys.set(id, key.value);
  }
  return { ok: true, value: keys };
}

/** What is wrong is named, but the secret itself is never shown, not even a wrong one. */
function parseKey(id: string, entry: unknown): Parsed<FileKey> {
  const { secret, allow, ...others } = isMembers(entry) ? entry : { secret: entry };
  if (!isAccessKeySecret(secret)) {
    return { ok: false, problem: `lacks a secret of 1 to 256 visible characters for ${id}` };
  }
  const [other] = Object.keys(others);
  if (other !== undefined) {
    return { ok: false, problem: `has "${other}" for ${id}; there are secret and allow` };
  }
  if (allow === undefined) return { ok: true, value: { secret, allow } };
  const rights: readonly unknown[] = Array.isArray(allow) ? allow : [allow];
  const texts = rights.filter((right) => typeof right === "string");
  try {
    if (texts.length < rights.length) throw new Error("allow must be a list of rights");
    checkRights(texts);
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    return { ok: false, problem: `has wrong rights for ${id}: ${why}` };
  }
  return { ok: true, value: { secret, allow: texts } };
}

function isMembers(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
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
    const why = error instanceof Error ? error.message : String(error);
    throw new KQueueyError("CONFIG_INVALID", `accessKeysFile ${path} could not be read: ${why}`);
  }
  const parsed = parseAccessKeys(text);
  if (parsed.ok) return parsed.value;
  throw new KQueueyError("CONFIG_INVALID", `accessKeysFile ${path} ${parsed.problem}`);
}
