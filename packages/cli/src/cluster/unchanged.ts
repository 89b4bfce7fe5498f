/**
 * Lets a command say that it changed nothing, although the response to its request does not tell. The command reads the
 * state around the request, and sends the request in any case, so these reads affect only its output.
 */
import { isDeepStrictEqual } from "node:util";
import type { CallOptions } from "@kqueuey/client";
import type { CliContext } from "../environment.ts";
import { print } from "./cluster-command.ts";

/** A cluster that does not respond must not use up the command's timeout twice. */
const READ_TIMEOUT_MS = 2_000;

/** Returns undefined if the read fails, for example because a policy allows only the change itself. */
export function tryRead<T>(
  { signal }: CliContext,
  read: (options: CallOptions) => Promise<T>,
): Promise<T | undefined> {
  return read({ signal, timeoutMs: READ_TIMEOUT_MS }).catch(() => undefined);
}

/** Returns true if both states are known and agree in these fields. */
export function hasSameFields<T extends object>(
  before: T | undefined,
  after: T | undefined,
  fields: readonly (keyof T)[],
): boolean {
  if (before === undefined || after === undefined) return false;
  return fields.every((field) => isDeepStrictEqual(before[field], after[field]));
}

/** Prints the result of a change. If there was none, `unchanged` is the text that says why. */
export function printChange(
  context: CliContext,
  options: { readonly json: boolean | undefined },
  result: { readonly json: object; readonly text: string; readonly unchanged: string | false },
): void {
  const { json, unchanged } = result;
  if (unchanged === false) print(context, options, result);
  else
    print(context, options, {
      json: { ...json, unchanged: true },
      text: `nothing changed: ${unchanged}`,
    });
}
