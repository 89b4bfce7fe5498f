/** Selects and parses the access key that a command authenticates with. */
import { ACCESS_KEY_RULE, type AccessKey, accessKeyFromText } from "@kqueuey/contract";
import { UsageError } from "../args/usage-error.ts";
import type { CliContext } from "../environment.ts";
import { readContexts } from "./contexts-file.ts";
import type { Target } from "./target.ts";

/** Returns the access key of the target's context if it has one, otherwise that of KQUEUEY_ACCESS_KEY. */
export function accessKeyOf(context: CliContext, target: Target): AccessKey | undefined {
  if (target.context !== undefined) {
    const saved = readContexts(context).accessKeys.get(target.context);
    if (saved !== undefined) return saved;
  }
  const { KQUEUEY_ACCESS_KEY: text } = context.env;
  return text === undefined || text === "" ? undefined : parseAccessKey("KQUEUEY_ACCESS_KEY", text);
}

/** Parses `ID:SECRET`, the line format of `accessKeysFile`. The error never quotes the input, which may be a secret. */
export function parseAccessKey(source: string, text: string): AccessKey {
  const key = accessKeyFromText(text);
  if (key !== undefined) return key;
  throw new UsageError(`${source} must contain ID:SECRET: ${ACCESS_KEY_RULE}`);
}
