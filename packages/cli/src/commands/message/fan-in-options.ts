/** The options of `kqueuey send` that make its message a parent or a child. */
import type { FanInOptions, ParentRef } from "@kqueuey/client";
import { JOB_LIMITS } from "@kqueuey/contract";
import { type Command, InvalidArgumentError } from "commander";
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
      "--parent <queue:id:index>",
      "send a child of this parent; the index counts from 0",
      parseParent,
    );
}

/** Returns the options that were given, or throws a usage error. `readsLines` says whether there are many messages. */
export function fanInOptionsOf(
  { env }: CliContext,
  { children, allowFailures, parent }: FanInFlags,
  readsLines: boolean,
): FanInFlags {
  if (allowFailures === true && children === undefined)
    throw new UsageError("--allow-failures requires --children");
  if (children === undefined && parent === undefined) return {};
  if (readsLines) {
    throw new UsageError(
      '--children and --parent apply to a single message: with --jsonl, give each line its own "parent"',
    );
  }
  // `kqueuey work` sets this variable, and the client has the same rule.
  if (parent === undefined && env["KQUEUEY_HAS_PARENT"] === "true") {
    throw new UsageError(
      "this job is a child, and its parent would not wait for a new parent: find all numbers of children in a job that is not a child, and send nested parents from there",
    );
  }
  return { children, allowFailures, parent };
}

function parseParent(text: string): ParentRef {
  const [, queue, id, index] = /^([^:]+):([^:]+):(\d+)$/.exec(text) ?? [];
  if (queue !== undefined && id !== undefined) return { queue, id, index: Number(index) };
  throw new InvalidArgumentError(
    "It must be the parent's queue, its message id and the child's index, separated by colons.",
  );
}
