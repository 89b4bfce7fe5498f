/** Reads and verifies the data directory of a stopped node, for `kqueuey verify` and `kqueuey recover`. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { KQueueyError } from "@kqueuey/contract";
import { checkDirectory, describeFault, rejectionText, type VerifiedQueue } from "@kqueuey/server";
import { print } from "../cluster/cluster-command.ts";
import type { CliContext } from "../environment.ts";
import { CommandExit, EXIT_CODE } from "../errors/exit-code.ts";
import { whenAborted } from "../process/when-aborted.ts";
import { Progress } from "../render/progress.ts";
import { formatCount, formatMessages } from "../render/table.ts";
import { describeContents } from "./stored-contents.ts";

/** Whether `path` looks like a node's data directory. */
export function isDataDirectory(path: string): boolean {
  return ["node.meta", "wal", "groups"].some((name) => existsSync(join(path, name)));
}

/** Reads and verifies a whole data directory, and reports progress. Rejects with CANCELLED after Ctrl-C. */
export async function readDataDirectory(
  context: CliContext,
  path: string,
  purpose: "verify" | "salvage",
): ReturnType<typeof checkDirectory> {
  const { signal } = context;
  const progress = new Progress(context, purpose === "verify" ? "checked" : "read", "%");
  const show = (fraction: number): void => {
    // The check cannot be cancelled. After Ctrl-C it keeps reading until the process exits, which is soon.
    if (!signal.aborted) progress.show({ done: fraction * 100, fraction });
  };
  const result = checkDirectory(path, show, purpose);
  const interrupted = whenAborted(signal).then(() => {
    throw new KQueueyError("CANCELLED", "interrupted");
  });
  return Promise.race([result, interrupted]).finally(() => progress.end());
}

/** Prints the result of verifying a data directory, and exits with code 2 if it is corrupt or unusable. */
export async function verifyDataDirectory(
  context: CliContext,
  path: string,
  options: { readonly json: boolean | undefined },
): Promise<void> {
  const result = await readDataDirectory(context, path, "verify");
  if (result.kind === "read") {
    const corrupt = result.queues.filter((queue) => queue.damaged > 0);
    const { node, queues, faults, identityProblem: problem } = result;
    const isWhole = corrupt.length === 0 && faults.length === 0 && problem === undefined;
    const lines = isWhole ? [intactLine(path, result)] : [];
    if (problem !== undefined) lines.push(`${path} cannot be used: ${problem}`, ...IDENTITY_ADVICE);
    for (const fault of faults) lines.push(`${path}: ${describeFault(fault)}`);
    if (faults.length > 0) lines.push(...FAULT_ADVICE);
    if (corrupt.length > 0) lines.push(...corruptionLines(path, corrupt));
    const json = {
      directory: path,
      node,
      isWhole,
      problem,
      queues,
      ...(faults.length > 0 && { faults }),
    };
    print(context, options, { json, text: `${lines.join("\n")}\n` });
    if (isWhole) return;
  } else {
    const problem =
      result.kind === "refused" ? rejectionText(result.rejection) : result.failure.message;
    const isNewer = result.kind === "failed" && result.failure.code === "newer-format";
    const advice = result.kind === "refused" || isNewer ? [] : LOST_STATE_ADVICE;
    const lines = [`${path} cannot be used: ${problem}`, ...advice];
    const json = { directory: path, isWhole: false, problem };
    print(context, options, { json, text: `${lines.join("\n")}\n` });
  }
  throw new CommandExit(EXIT_CODE.usage);
}

function intactLine(
  path: string,
  { node, queues }: { readonly node: number; readonly queues: readonly VerifiedQueue[] },
): string {
  return `${path} is intact: node ${node} has ${describeContents(queues)} as of its last log entry`;
}

function corruptionLines(path: string, queues: readonly VerifiedQueue[]): readonly string[] {
  return [
    `${path} has corrupt message bodies:`,
    ...queues.map(
      ({ name, messages, damaged, isTopic }) =>
        `  ${isTopic ? "" : "queue "}${name}: ${formatCount(damaged)} of ${formatMessages(messages)}`,
    ),
    "Start the node while the others are running: it repairs the bodies from its peers. `kqueuey cluster lost` then",
    "lists the messages that no node has. Without other nodes, these messages can only be restored from a backup.",
  ];
}

const IDENTITY_ADVICE = [
  "If other nodes have the data, move the directory away and start the node empty. Otherwise, export its messages with",
  "`kqueuey recover DIRECTORY --to FILE`, and restore that file into an empty directory.",
];

const FAULT_ADVICE = [
  "The checksums are valid, so this is a bug in KQueuey. Please report it with the output of `--json`.",
  "`kqueuey recover DIRECTORY... --to FILE` exports the data that can be loaded, and says what is missing.",
];

const LOST_STATE_ADVICE = [
  "Leave the directory as it is and start the node while a quorum of the others is running: it reports that it lost",
  "its state and copies all data from them. If there is no quorum any more, restore the latest backup.",
  "If the node starts without that report, it no longer needs the corrupt data.",
];
