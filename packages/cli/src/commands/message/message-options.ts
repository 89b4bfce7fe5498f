/** The job control options of a new message, which `send` and `schedule put` share. */
import type { JobOptions, Priority } from "@kqueuey/client";
import { JOB_LIMITS } from "@kqueuey/contract";
import { type Command, Option } from "commander";
import { PRIORITIES } from "../../args/input/json-message.ts";
import { UsageError } from "../../args/usage-error.ts";
import { countParser, durationParser } from "../../args/values.ts";

/** The parsed options. */
export interface MessageJobOptions {
  readonly priority?: Priority;
  readonly ttl?: number;
  readonly cost?: number;
  readonly slot?: string;
  readonly replace?: boolean;
  readonly maxDelay?: number;
  readonly keepResult?: number;
}

/** Adds the options that a published message can have too. */
export function addCopyOptions(command: Command): Command {
  return command
    .addOption(
      new Option("--priority <level>", "higher priorities are delivered first").choices(PRIORITIES),
    )
    .option(
      "--ttl <time>",
      "time to live: no delivery starts later than this after the message is due",
      durationParser(JOB_LIMITS.ttlMs),
    )
    .option(
      "--cost <count>",
      "what each delivery takes from a rate in costs (default: 1)",
      countParser(JOB_LIMITS.cost.min, JOB_LIMITS.cost.max),
    );
}

/** Adds the options, except for `--max-delay`, which makes sense only for a message with a delay. */
export function addMessageJobOptions(command: Command): Command {
  return addCopyOptions(command)
    .option(
      "--keep-result <time>",
      "keep the result for `kqueuey message result`: up to 1d",
      durationParser(JOB_LIMITS.keepResultMs),
    )
    .option("--slot <name>", "replace the waiting message that has this slot")
    .option(
      "--no-replace",
      "with --slot: send nothing while the slot has a waiting or running message",
    );
}

/** Throws a usage error if an option that modifies a slot would have no effect. A JSON line may have its own slot. */
export function checkSlotOptions(options: MessageJobOptions & { readonly jsonl?: boolean }): void {
  const { slot, replace, maxDelay, jsonl } = options;
  if (replace === false && maxDelay !== undefined)
    throw new UsageError("give either --no-replace or --max-delay, not both");
  if (slot !== undefined || jsonl === true) return;
  if (maxDelay !== undefined) throw new UsageError("--max-delay requires --slot");
  if (replace === false) throw new UsageError("--no-replace requires --slot");
}

/** Converts the options to those of the client, leaving out those that were not given. */
export function jobOptionsOf(options: MessageJobOptions): JobOptions {
  const { priority, ttl, cost, slot, replace, maxDelay, keepResult } = options;
  return {
    ...(priority === undefined ? {} : { priority }),
    ...(ttl === undefined ? {} : { ttlMs: ttl }),
    ...(cost === undefined ? {} : { cost }),
    ...(slot === undefined ? {} : { slot }),
    ...(replace === false ? { replace } : {}),
    ...(maxDelay === undefined ? {} : { maxDelayMs: maxDelay }),
    ...(keepResult === undefined ? {} : { keepResultMs: keepResult }),
  };
}
