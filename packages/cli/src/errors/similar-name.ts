/**
 * Explains the error for a queue or topic that does not exist: the user may have confused a queue with a topic, or
 * misspelled the name. The names are looked up while the client is open, and the hint is chosen later, when the
 * failure of the command is reported.
 */
import type { ClusterClient } from "@kqueuey/client";
import { editDistance, KQueueyError, ownerOfManagedQueue } from "@kqueuey/contract";
import type { Command } from "commander";
import { isDestructiveCall } from "../args/command-effects.ts";

/** A replacement for the message of an error, and possibly for its usual next step. */
export interface NameHint {
  readonly message: string;
  readonly nextStep?: string;
}

type Kind = "queue" | "topic";

interface Lookup {
  readonly kind: Kind;
  readonly wanted: string;
  /** Whether a topic has the name of the missing queue, or a queue has the name of the missing topic. */
  readonly isOtherKind: boolean;
  readonly similar: string | undefined;
}

/** A slow cluster must not delay the error for longer than this. */
const LIST_TIMEOUT_MS = 2_000;
const OTHER_KIND = { queue: "topic", topic: "queue" } as const;
const SEND_COMMAND = { queue: "send", topic: "publish" } as const;

const lookups = new WeakMap<KQueueyError, Lookup>();

/** Returns `error`. If it reports a missing queue or topic, `nameHintFor` can explain it afterwards. */
export async function withSimilarName(client: ClusterClient, error: unknown): Promise<unknown> {
  if (
    !KQueueyError.is(error) ||
    (error.code !== "QUEUE_NOT_FOUND" && error.code !== "TOPIC_NOT_FOUND")
  )
    return error;
  const kind = error.code === "QUEUE_NOT_FOUND" ? "queue" : "topic";
  const [, wanted] = /^(?:queue|topic) (\S+) does not exist/.exec(error.message) ?? [];
  if (wanted === undefined) return error;
  const [names, others] = await Promise.all([
    listNames(client, kind, ""),
    listNames(client, OTHER_KIND[kind], wanted),
  ]);
  const similar = mostSimilar(wanted, names);
  lookups.set(error, { kind, wanted, isOtherKind: others.includes(wanted), similar });
  return error;
}

/** Returns the hint for an error of `command`. A destructive command is never pointed at another queue or topic. */
export function nameHintFor(error: KQueueyError, command: Command): NameHint | undefined {
  const lookup = lookups.get(error);
  if (lookup === undefined) return undefined;
  const { kind, wanted, isOtherKind, similar } = lookup;
  const missing = `${kind} ${wanted} does not exist`;
  if (isOtherKind) {
    const other = OTHER_KIND[kind];
    const nextStep =
      command.name() === SEND_COMMAND[kind]
        ? `Use \`kqueuey ${SEND_COMMAND[other]} ${wanted}\` instead.`
        : `See \`kqueuey ${other} show ${wanted}\`.`;
    return { message: `${missing}; ${wanted} is a ${other}`, nextStep };
  }
  // A managed queue cannot be created, and the most similar name would be that of the queue with the live messages.
  if (isDestructiveCall(command) || ownerOfManagedQueue(wanted) !== undefined)
    return { message: missing, nextStep: `Check the name with \`kqueuey ${kind} list\`.` };
  return similar === undefined ? undefined : { message: `${missing}; did you mean ${similar}?` };
}

/** Returns no names if the call fails, because that failure must not replace the command's own error. */
async function listNames(
  client: ClusterClient,
  kind: Kind,
  prefix: string,
): Promise<readonly string[]> {
  const options = { prefix, signal: AbortSignal.timeout(LIST_TIMEOUT_MS) };
  try {
    if (kind === "topic") return (await client.listTopics(options)).topics.map(({ name }) => name);
    const { queues } = await client.listQueues(options);
    return queues.filter((name) => ownerOfManagedQueue(name) === undefined);
  } catch {
    return [];
  }
}

/** Returns the name with the smallest edit distance, provided that at most a third of the characters differ. */
export function mostSimilar(wanted: string, names: readonly string[]): string | undefined {
  let best: string | undefined;
  let least = Math.max(1, Math.floor(wanted.length / 3)) + 1;
  for (const name of names) {
    if (Math.abs(name.length - wanted.length) >= least) continue;
    const distance = editDistance(wanted.toLowerCase(), name.toLowerCase());
    if (distance >= least) continue;
    best = name;
    least = distance;
  }
  return best;
}
