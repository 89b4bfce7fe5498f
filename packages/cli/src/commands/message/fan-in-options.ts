/** The options of `kqueuey send` that make its message a parent or a child. */
import type { FanInOptions, ParentRef } from "@kqueuey/client";
import { JOB_LIMITS, KQueueyError } from "@kqueuey/contract";
import { type Command, InvalidArgumentError } from "commander";
import type { MessageObject } from "../../args/input/json-message.ts";
import { UsageError } from "../../args/usage-error.ts";
import { countParser } from "../../args/values.ts";
import type { CliContext } from "../../environment.ts";

/** The parsed options, which have the names of the client's. */
export type FanInFlags = Omit<FanInOptions, "inheritsParent">;

/** Adds the options. */
export function addFanInOptions(command: Command): Command {
  return command
    .option(
      "--children <count>",
      "send a parent, which waits until this many children are done: 0 to 100000",
      countParser(JOB_LIMITS.children.min, JOB_LIMITS.children.max),
    )
    .option("--allow-failures", "with --children: also run the parent if children have failed")
    .option(
      "--joins <receipt>",
      "with --children and --key: the parent of this running job also waits for the new one (KQUEUEY_JOINS)",
    )
    .option("--no-joins", "send an independent parent, even from the command of a child")
    .option(
      "--parent <queue:id:index>",
      "send a child of this parent; the index counts from 0",
      parseParent,
    );
}

/** Returns the options that were given, or throws a usage error. `readsLines` says whether there are many messages. */
export function fanInOptionsOf(
  { children, allowFailures, parent, joins }: FanInFlags,
  readsLines: boolean,
): FanInFlags {
  if (allowFailures === true && children === undefined)
    throw new UsageError("--allow-failures requires --children");
  if (typeof joins === "string" && children === undefined && !readsLines)
    throw new UsageError("--joins requires --children");
  if (children === undefined && parent === undefined) return {};
  if (readsLines) {
    throw new UsageError(
      '--children and --parent apply to a single message: with --jsonl, give each line its own "parent"',
    );
  }
  return { children, allowFailures, parent };
}

/**
 * Makes a parent that the command of a child sends join that child's own parent, as the client does in a handler.
 * `kqueuey work` sets both variables. Throws INVALID_ARGUMENT if the outer parent would not wait for the message.
 */
export function withJoins(
  { env }: CliContext,
  flags: FanInFlags,
  message: MessageObject,
): MessageObject {
  const joins = flags.joins ?? (env["KQUEUEY_JOINS"] || undefined);
  const isInChild =
    joins !== false && (joins !== undefined || env["KQUEUEY_HAS_PARENT"] === "true");
  const { children, parent } = message;
  // A message with no children and a place replaces a failed child.
  const isReplacement = children === 0 && parent !== undefined;
  if (!isInChild || children === undefined || isReplacement) return message;
  if (joins !== undefined && parent === undefined) return { ...message, joins };
  const advice =
    parent === undefined
      ? "upgrade kqueuey work, so that it sets KQUEUEY_JOINS"
      : "send it without a parent, and it gets a place of its own";
  const text = `this job is a child, and its parent would not wait for the new parent: ${advice}`;
  throw new KQueueyError("INVALID_ARGUMENT", text);
}

function parseParent(text: string): ParentRef {
  const [, queue, id, index] = /^([^:]+):([^:]+):(\d+)$/.exec(text) ?? [];
  if (queue !== undefined && id !== undefined) return { queue, id, index: Number(index) };
  throw new InvalidArgumentError(
    "It must be the parent's queue, its message id and the child's index, separated by colons.",
  );
}
