/** Applies each edit of the declarations file for `kqueuey dev --watch`. It cannot prompt, so it never deletes data. */
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { ClusterClient } from "@kqueuey/client";
import { errorMessage, isShorterRetention, KQueueyError } from "@kqueuey/contract";
import { type DeclaredQueue, readDeclarations } from "@kqueuey/server";
import type { CliContext } from "../../environment.ts";
import { escapeControls } from "../../render/table.ts";
import { renderStep, warnerOf } from "./apply.ts";
import { readEach, unlessMissing } from "./inventory.ts";
import { namingLine, planApply } from "./plan.ts";

/** The file is polled, because editors replace it, and because a mounted folder may report no events. */
const POLL_MS = 250;

/** The bytes of the file, or the reason why it cannot be read. */
type Contents = Uint8Array | string;

/** Applies the file. Then it applies each edit in the background, until `context.signal` is aborted. */
export async function followDeclarations(
  context: CliContext,
  client: ClusterClient,
  file: string,
): Promise<void> {
  const read = (): Contents => {
    try {
      return context.readFile(file);
    } catch (error) {
      return errorMessage(error);
    }
  };
  let seen = read();
  let handled = await handle(context, client, file, seen);
  const poll = async (): Promise<void> => {
    while (await sleep(POLL_MS, true, { signal: context.signal }).catch(() => false)) {
      const before = seen;
      seen = read();
      // A file that has just changed may be half written.
      if (isDeepStrictEqual(seen, before) && !isDeepStrictEqual(seen, handled))
        handled = await handle(context, client, file, seen);
    }
  };
  void poll();
}

/** Applies the contents or reports their mistakes. Returns them, unless the cluster was unavailable. */
async function handle(
  context: CliContext,
  client: ClusterClient,
  file: string,
  contents: Contents,
): Promise<Contents | undefined> {
  try {
    if (typeof contents === "string") throw new Error(contents);
    const declared = readDeclarations(file, () => contents);
    const queues = await readEach(declared.queues, (queue) => keepingData(context, client, queue));
    const warn = warnerOf(context);
    for (const step of await planApply(client, { ...declared, queues }, context.signal)) {
      for (const { text } of step.warnings ?? []) warn(text);
      if (step.outcome === "unchanged") continue;
      const outcome = await step.run(warn).catch(namingLine(file, step.line));
      context.err(renderStep({ ...step, outcome }, false));
    }
  } catch (error) {
    if (context.signal.aborted) return undefined;
    const lines = errorMessage(error).split("\n").map(escapeControls);
    context.err(`kqueuey: cannot apply ${file}: ${lines.join("\n")}\n`);
    if (KQueueyError.is(error) && error.retryable) return undefined;
  }
  return contents;
}

/** Returns the declaration without a shorter retention or history, which would delete messages or their records. */
async function keepingData(
  { signal, err }: CliContext,
  client: ClusterClient,
  queue: DeclaredQueue,
): Promise<DeclaredQueue> {
  const current = await client.describeQueue(queue.name, { signal }).catch(unlessMissing);
  if (current === undefined) return queue;
  const { retentionMs, historyMs = 0 } = current.attributes;
  let { attributes } = queue;
  const report = (setting: string): void =>
    err(
      `warning: skipped the shorter ${setting} of queue ${queue.name}, which can delete data; kqueuey apply sets it\n`,
    );
  if (isShorterRetention(attributes.retentionMs ?? retentionMs, retentionMs)) {
    report("retention");
    attributes = { ...attributes, retentionMs };
  }
  if ((attributes.jobs.historyMs ?? historyMs) < historyMs) {
    report("history");
    attributes = { ...attributes, jobs: { ...attributes.jobs, historyMs } };
  }
  return { ...queue, attributes };
}
