/**
 * Looks up the properties of encoded commands. The rows of the command table are resolved once, into objects of one
 * shape that are indexed by kind byte, so that a lookup allocates nothing and property access stays monomorphic.
 */

import { ByteReader, must } from "@kqueuey/base";
import { COMMAND, type CommandKind, fieldsOffset } from "../commands/command.ts";
import { levelOfEntryVersion } from "../level-rules.ts";
import type { CommandRow } from "./command-row.ts";
import { COMMANDS } from "./command-table.ts";

/** A row of the command table with its kind, and with defaults for the optional columns. */
export interface CommandSpec extends Required<Omit<CommandRow, "recordedAs" | "partitionBy">> {
  readonly kind: CommandKind;
  /** The kind byte with which the command's retry record begins. */
  readonly recordedKind: number;
  readonly partitionBy: CommandRow["partitionBy"];
}

const SPECS: readonly (CommandSpec | undefined)[] = resolveRows();

/** Returns the properties of the command with this kind byte, or undefined if the byte is unknown. */
export function findCommandSpec(kindByte: number): CommandSpec | undefined {
  return SPECS[kindByte];
}

/** Returns the properties of the validated command at `start`. */
export function commandSpec(bytes: Uint8Array, start = 0): CommandSpec {
  return must(SPECS[bytes[start] ?? 0], "a known command kind");
}

/** Returns the properties of a kind of command. */
export function specOfKind(kind: CommandKind): CommandSpec {
  return must(SPECS[COMMAND[kind]], "a known command kind");
}

/** Returns the entry version that a command requires. An entry uses the highest version of its commands. */
export function commandVersion(command: Uint8Array): number {
  const spec = findCommandSpec(command[0] ?? 0);
  // Every version rejects an unknown kind as malformed, so such bytes do not raise the version of their entry.
  return spec === undefined ? 1 : versionOf(spec, command);
}

/**
 * Returns the feature level from which a leader may propose a validated command. Level 1 has entry versions 1 and 2,
 * and each later level adds one version.
 */
export function commandLevel(spec: CommandSpec, command: Uint8Array): number {
  return levelOfEntryVersion(versionOf(spec, command));
}

/** Returns true if a validated command needs disk space for message bodies. */
export function storesBodies({ bodies }: CommandSpec, command: Uint8Array): boolean {
  if (bodies === "none") return false;
  if (!bodies.areOptional) return true;
  return bodies.locate(new ByteReader(command, fieldsOffset(command))).length > 0;
}

function versionOf({ version }: CommandSpec, command: Uint8Array): number {
  return typeof version === "number" ? version : version(command, fieldsOffset(command));
}

function resolveRows(): (CommandSpec | undefined)[] {
  const specs = Array.from<CommandSpec | undefined>({ length: 256 });
  for (const kind of Object.keys(COMMANDS) as CommandKind[]) {
    const row = COMMANDS[kind];
    specs[COMMAND[kind]] = {
      kind,
      version: row.version,
      target: row.target,
      walk: row.walk,
      bodies: row.bodies,
      replay: row.replay,
      recordedKind: COMMAND[row.recordedAs ?? kind],
      isSafeToRepeat: row.isSafeToRepeat ?? false,
      partitionBy: row.partitionBy,
      raisesLevel: row.raisesLevel ?? 1,
    };
  }
  return specs;
}
