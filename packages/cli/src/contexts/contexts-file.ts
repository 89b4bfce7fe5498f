/**
 * Reads and writes the user's contexts file, which gives names to clusters. The file may contain access keys, so only
 * its owner can read it. The file is replaced atomically, is never overwritten if it cannot be parsed, and keeps any
 * fields that a newer version wrote.
 */
import { randomBytes } from "node:crypto";
import { mkdirSync, realpathSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  type AccessKey,
  contextsFileSegments,
  errorMessage,
  isAccessKeyId,
  isAccessKeySecret,
  isRecord,
  KQueueyError,
} from "@kqueuey/contract";
import { InvalidArgumentError } from "commander";
import { readText } from "../args/input/text-file.ts";
import { parseEndpoints } from "../args/values.ts";
import type { CliContext } from "../environment.ts";

/** The contents of the contexts file. */
export interface SavedContexts {
  /** The name of the default context. */
  readonly current: string | undefined;
  /** The client addresses of each context. */
  readonly contexts: ReadonlyMap<string, readonly string[]>;
  /** The access key of each context that has one. */
  readonly accessKeys: ReadonlyMap<string, AccessKey>;
  /** The absolute path of the CA file of each context that has one. */
  readonly caFiles: ReadonlyMap<string, string>;
  /** The client URLs of the members that each context has last seen. A write keeps those that it leaves out. */
  readonly members?: ReadonlyMap<string, readonly string[]>;
}

const VERSION = 1;

/** Returns the file's path, or undefined if there is no home directory, as in some containers. */
export function contextsPath({ env }: CliContext): string | undefined {
  const segments = contextsFileSegments(env);
  return segments && join(...segments);
}

/** Reads the contexts. A missing file counts as empty; a malformed one throws CONFIG_INVALID. */
export function readContexts(context: CliContext): SavedContexts {
  const path = contextsPath(context);
  const raw = path === undefined ? undefined : readRaw(path);
  if (path === undefined || raw === undefined) {
    return { current: undefined, contexts: new Map(), accessKeys: new Map(), caFiles: new Map() };
  }
  const { current } = raw;
  if (current !== undefined && typeof current !== "string")
    throw invalidFile(path, "current must be a context name");
  const contexts = new Map<string, readonly string[]>();
  const accessKeys = new Map<string, AccessKey>();
  const caFiles = new Map<string, string>();
  const members = new Map<string, readonly string[]>();
  for (const [name, entry] of Object.entries(entriesOf(path, raw))) {
    contexts.set(name, endpointsOf(path, name, entry));
    const accessKey = accessKeyIn(path, name, entry);
    if (accessKey !== undefined) accessKeys.set(name, accessKey);
    const caFile = isRecord(entry) ? entry["caFile"] : undefined;
    if (typeof caFile === "string") caFiles.set(name, caFile);
    else if (caFile !== undefined) throw invalidFile(path, `the caFile of ${name} must be a path`);
    const seen = isRecord(entry) ? entry["members"] : undefined;
    if (Array.isArray(seen)) members.set(name, seen.map(String));
  }
  return { current, contexts, accessKeys, caFiles, members };
}

/** Writes the contexts. Throws CONFIG_INVALID if the file cannot be read or written. */
export function writeContexts(context: CliContext, saved: SavedContexts): void {
  const path = contextsPath(context);
  if (path === undefined) {
    throw new KQueueyError(
      "CONFIG_INVALID",
      "there is no home directory to store contexts in: set KQUEUEY_CONTEXTS to a file path",
    );
  }
  const raw = readRaw(path) ?? {};
  const before = new Map(Object.entries(entriesOf(path, raw)));
  const contexts = [...saved.contexts].map(([name, endpoints]) => {
    const entry = before.get(name);
    const accessKey = saved.accessKeys.get(name);
    const caFile = saved.caFiles.get(name);
    const kept = isRecord(entry) ? entry : {};
    const members = saved.members?.get(name) ?? kept["members"];
    return [name, { ...kept, endpoints, accessKey, caFile, members }] as const;
  });
  const { current } = saved;
  const text = JSON.stringify(
    { ...raw, version: VERSION, current, contexts: Object.fromEntries(contexts) },
    undefined,
    2,
  );
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const target = realPath(path);
    // The name is random, not the pid: in a container pids repeat, and an earlier run may have left its file behind.
    const temporaryPath = `${target}.${randomBytes(4).toString("hex")}.tmp`;
    try {
      writeFileSync(temporaryPath, `${text}\n`, { mode: 0o600, flag: "wx" });
      renameSync(temporaryPath, target);
    } catch (error) {
      rmSync(temporaryPath, { force: true });
      throw error;
    }
  } catch (error) {
    throw invalidFile(path, `it cannot be written: ${errorMessage(error)}`);
  }
}

/** Resolves symlinks, so that the rename replaces the link's target and not the link. */
function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return path;
  }
}

function readRaw(path: string): Readonly<Record<string, unknown>> | undefined {
  let text: string;
  try {
    text = readText(path);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return undefined;
    throw invalidFile(path, `it cannot be read: ${errorMessage(error)}`);
  }
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    // The parser's message quotes the text around the mistake, which may be a secret.
    throw invalidFile(path, "it contains invalid JSON");
  }
  if (!isRecord(value)) throw invalidFile(path, "it must be an object");
  const { version } = value;
  if (version === VERSION) return value;
  throw invalidFile(
    path,
    `its version is ${JSON.stringify(version)}, but this program supports only ${VERSION}`,
  );
}

function entriesOf(
  path: string,
  raw: Readonly<Record<string, unknown>>,
): Readonly<Record<string, unknown>> {
  const { contexts = {} } = raw;
  if (isRecord(contexts)) return contexts;
  throw invalidFile(path, "contexts must be an object");
}

function endpointsOf(path: string, name: string, entry: unknown): readonly string[] {
  const endpoints = isRecord(entry) ? entry["endpoints"] : undefined;
  if (!Array.isArray(endpoints)) throw invalidFile(path, `${name} has no list of endpoints`);
  try {
    return parseEndpoints(endpoints.map(String).join(","));
  } catch (error) {
    if (!(error instanceof InvalidArgumentError)) throw error;
    throw invalidFile(path, `${name}: ${error.message}`);
  }
}

function accessKeyIn(path: string, name: string, entry: unknown): AccessKey | undefined {
  const accessKey = isRecord(entry) ? entry["accessKey"] : undefined;
  if (accessKey === undefined) return undefined;
  const { id, secret } = isRecord(accessKey) ? accessKey : {};
  if (isAccessKeyId(id) && isAccessKeySecret(secret)) return { id, secret };
  throw invalidFile(path, `the accessKey of ${name} needs a valid id and secret`);
}

function invalidFile(path: string, what: string): KQueueyError {
  return new KQueueyError("CONFIG_INVALID", `the contexts file ${path} cannot be used: ${what}`);
}
