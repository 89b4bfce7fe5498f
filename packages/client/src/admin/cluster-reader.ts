/**
 * The read-only calls from which the client, the command line and the console describe queues. The console has its own
 * transport, so the code that uses this port must also run in a browser.
 */
import {
  type ErrorCode,
  type PeekedMessage,
  RELAXED_LIMITS,
  type RpcRequestInit,
  type RpcResponse,
  type Subscription,
} from "@kqueuey/contract";

type ReadMethod =
  | "countChildren"
  | "describeQueue"
  | "describeDeadLetters"
  | "listQueues"
  | "listQueueStats"
  | "peekMessages"
  | "describeTopic"
  | "listSubscriptions";

/** The calls of the native API that change nothing, and the classification of their errors. */
export type ClusterReader = {
  readonly [M in ReadMethod]: (request: RpcRequestInit<M>) => Promise<RpcResponse<M>>;
} & {
  /** Returns the code with which the cluster has refused a call, or undefined for any other error. */
  readonly codeOf: (error: unknown) => string | undefined;
};

/** How many messages a count reads. The cluster has no index by age. */
const SCANNED_MESSAGES_MAX = 5_000;
const PAGE_SIZE = RELAXED_LIMITS.peekMessages.max;

/** The oldest messages of a queue, without their bodies. */
export interface Scan {
  readonly messages: readonly PeekedMessage[];
  /** The number of messages beyond the bound of the scan, or all of them if the caller may not read them. */
  readonly unread: number;
}

/** Reads the oldest messages of a queue that has `size` messages. It leaves out those that are leaving. */
export async function scanQueue(
  reader: ClusterReader,
  { queue, size }: { readonly queue: string; readonly size: number },
): Promise<Scan> {
  const messages: PeekedMessage[] = [];
  let after: bigint | undefined = 0n;
  for (let asked = 0; after !== undefined && asked < SCANNED_MESSAGES_MAX; asked += PAGE_SIZE) {
    const page: RpcResponse<"peekMessages"> | undefined = await reader
      .peekMessages({ queue, state: "all", after, limit: PAGE_SIZE, bodyBytes: 0 })
      .catch(ignoring(reader, "ACCESS_DENIED"));
    if (page === undefined) break;
    messages.push(...page.messages.filter(({ state }) => state !== "moving"));
    after = page.nextAfter;
  }
  return { messages, unread: after === undefined ? 0 : Math.max(0, size - messages.length) };
}

/** Yields the subscriptions of one queue, or all that the caller may see. */
export async function* readSubscriptions(
  reader: ClusterReader,
  queue = "",
): AsyncGenerator<Subscription> {
  let after: string | undefined = "";
  while (after !== undefined) {
    const page: RpcResponse<"listSubscriptions"> = await reader.listSubscriptions({ queue, after });
    yield* page.subscriptions;
    after = page.nextAfter;
  }
}

/** Returns the number of messages in a queue. */
export function sizeOf(
  queue: Readonly<Record<"available" | "inFlight" | "delayed", number>>,
): number {
  return queue.available + queue.inFlight + queue.delayed;
}

/** Returns a rejection handler that turns the errors with these codes into undefined. */
export function ignoring(
  reader: ClusterReader,
  ...codes: readonly ErrorCode[]
): (error: unknown) => undefined {
  return (error) => {
    const code = reader.codeOf(error);
    if (codes.some((each) => each === code)) return undefined;
    throw error;
  };
}
