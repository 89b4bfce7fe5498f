/**
 * Parses the access keys file. Keys have their own file because secrets in flags are visible to every user of the
 * machine, and a printed configuration should be safe to share. The file is YAML with one key per line:
 *
 *     AKIDEXAMPLE: secret                                  # all rights
 *     AKIDOTHER: { secret: …, allow: [send:orders-*] }     # only the listed rights
 */
import { hash } from "node:crypto";
import { readFileSync } from "node:fs";
import {
  decodeText,
  errorMessage,
  isAccessKeyId,
  isAccessKeySecret,
  isRecord,
  KQueueyError,
} from "@kqueuey/contract";
import { type ErrorCode, parseDocument } from "yaml";
import type { Parsed } from "./parse.ts";
import { describeReadFailure } from "./read-failure.ts";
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
const HIDDEN = "(not shown, because it may contain a secret)";
const QUOTING_ADVICE =
  "put a secret in quotes if it contains punctuation such as ! & * # or a comma";

/** Descriptions of the common YAML errors. The library's own messages quote the file, so they are never shown. */
const YAML_PROBLEMS: Readonly<Partial<Record<ErrorCode, string>>> = {
  DUPLICATE_KEY: "repeats a name",
  TAB_AS_INDENT: "is indented with a tab: use spaces",
  BAD_INDENT: "is wrongly indented, or lacks a closing bracket",
  BLOCK_AS_IMPLICIT_KEY: "has a second colon, or the next line is wrongly indented",
  MULTILINE_IMPLICIT_KEY: "needs a colon and a space after the name",
  MULTIPLE_DOCS: "starts a second document",
};

/** Parses the content of an access keys file. */
export function parseAccessKeys(text: string): Parsed<AccessKeys> {
  const parsed = parseYaml(text);
  if (!parsed.ok) return parsed;
  const { value } = parsed;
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
        problem: `has the id ${quoteName(id)}; it must be 3 to 128 letters, digits and underscores`,
      };
    }
    const key = parseKey(id, entry);
    if (!key.ok) return key;
    keys.set(id, key.value);
  }
  return { ok: true, value: keys };
}

/** Parses YAML without letting the library print warnings or errors, which would contain secrets. */
function parseYaml(text: string): Parsed<unknown> {
  // The failsafe schema reads every value as a string, so a secret of digits does not become a number.
  const document = parseDocument(text, { schema: "failsafe", logLevel: "error" });
  const [error] = document.errors;
  if (error !== undefined) {
    const what =
      YAML_PROBLEMS[error.code] ??
      `has a syntax error; expected "NAME: SECRET", and ${QUOTING_ADVICE}`;
    const line = error.linePos?.[0].line ?? 1;
    return { ok: false, problem: `is not valid YAML: line ${line} ${what}` };
  }
  try {
    return { ok: true, value: document.toJS() };
  } catch {
    return { ok: false, problem: `is not valid YAML: a value starts with *; ${QUOTING_ADVICE}` };
  }
}

/** Quotes an invalid name only if it is short and plain. A missing space can make a secret part of a name. */
function quoteName(name: string): string {
  return /^[\w .-]{0,20}$/.test(name) ? `"${name}"` : HIDDEN;
}

/** Parses one entry. Error messages never include the secret, even an invalid one. */
function parseKey(id: string, entry: unknown): Parsed<FileKey> {
  const { secret, allow, ...others } = isRecord(entry) ? entry : { secret: entry };
  if (!isAccessKeySecret(secret)) {
    return {
      ok: false,
      problem: `needs a secret of 1 to 256 visible characters for ${id}; ${QUOTING_ADVICE}`,
    };
  }
  const [other] = Object.keys(others);
  if (other !== undefined) {
    return {
      ok: false,
      problem: `has the unknown field ${others[other] === null ? HIDDEN : quoteName(other)} for ${id}; the valid fields are secret and allow`,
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
  readFile: (path: string) => string = (file) => decodeText(readFileSync(file)),
): AccessKeys {
  let text: string;
  try {
    text = readFile(path);
  } catch (error) {
    const why = describeReadFailure(path, error);
    throw new KQueueyError("CONFIG_INVALID", `accessKeysFile ${path} could not be read: ${why}`);
  }
  const parsed = parseAccessKeys(text);
  if (parsed.ok) return parsed.value;
  throw new KQueueyError("CONFIG_INVALID", `accessKeysFile ${path} ${parsed.problem}`);
}

/** Returns a checksum of a key's secret and rights. Its 16 bits reveal an edit, but cannot identify a secret. */
export function accessKeyChecksum({ secret, allow = ["all"] }: FileKey): string {
  return hash("sha256", JSON.stringify([secret, [...allow].sort()])).slice(0, 4);
}
