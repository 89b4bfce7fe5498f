/** Compares messages with the query of a search, and collects the matches and the gaps of one call. */
import { listGapQueues, ownerOfManagedQueue } from "@kqueuey/contract";
import type { Host } from "../../host/host-port.ts";
import type { FindQuery, FoundMessage, FoundPage, SearchGap } from "../find-api.ts";
import type { PeekedMessage } from "../inspect-api.ts";
import { MessageMatcher } from "./message-matcher.ts";

/** A call reads no further page once it has this many matches, or once they have this size. */
const MATCHES_MAX = 100;
const RESPONSE_BYTES = 1_048_576;
/** How much of a matching body is returned. */
export const RETURNED_BODY_BYTES = 1_024;
/** A shorter text, such as an order number, would occur in random ids by chance. */
const ID_PREFIX_LENGTH_MIN = 8;
/** The deduplication keys that a FIFO queue generates, which are as random as ids. */
const GENERATED_KEY = /^([0-9a-f]{64}|[0-9a-f]{32}-\d+)$/;

type Reason = SearchGap["reason"];

/** The results of one call. */
export class SearchResults {
  queuesSearched = 0;
  readonly #query: FindQuery;
  readonly #lowerText: string;
  readonly #matcher: MessageMatcher;
  readonly #mayRead: (queue: string) => boolean;
  readonly #matches: FoundMessage[] = [];
  readonly #gaps = new Map<Reason, Set<string>>();
  #examined = 0;
  #bytes = 0;
  /** All histories that were searched are complete from this Unix time on. */
  #historySinceMs = 0;

  constructor(host: Host, query: FindQuery, mayRead: (queue: string) => boolean) {
    this.#query = query;
    this.#lowerText = query.text.toLowerCase();
    this.#matcher = new MessageMatcher(host, query.text);
    this.#mayRead = mayRead;
  }

  /** The work of decoding so far, in bytes. */
  get decodedBytes(): number {
    return this.#matcher.work;
  }

  get isFull(): boolean {
    return this.#matches.length >= MATCHES_MAX || this.#bytes >= RESPONSE_BYTES;
  }

  /** Compares a message or history record of the queue `holder`, and keeps it if it matches. */
  async examine(holder: string, message: PeekedMessage): Promise<void> {
    const { queues, sinceMs = 0, untilMs = Number.POSITIVE_INFINITY } = this.#query;
    const { sentAtMs, finished, attributes } = message;
    this.#examined += 1;
    if (sentAtMs > untilMs || Math.max(sentAtMs, finished?.finishedAtMs ?? 0) < sinceMs) return;
    if (!(await this.#compare(holder, message))) return;
    // The history records of a managed queue are no dead letters, but also belong to its owner.
    const source = message.deadLetterSource ?? ownerOfManagedQueue(holder);
    const queue = source !== undefined && this.#mayRead(source) ? source : holder;
    if (queues.length > 0 && !queues.includes(queue) && !queues.includes(holder)) return;
    const body = message.body.slice(0, RETURNED_BODY_BYTES);
    const deadLetterSource = queue === source ? message.deadLetterSource : undefined;
    const state = stateOf(message);
    this.#matches.push({ queue, state, holder, message: { ...message, body, deadLetterSource } });
    this.#bytes += attributes.reduce((sum, { value }) => sum + value.length, body.length);
  }

  /** Records that a part of a queue was left out. Dead letters count as a part of their queue. */
  addGap(reason: Reason, holder: string): void {
    const owner = ownerOfManagedQueue(holder);
    const queue = owner !== undefined && this.#mayRead(owner) ? owner : holder;
    this.#gaps.set(reason, (this.#gaps.get(reason) ?? new Set<string>()).add(queue));
  }

  /** Records that the history of a queue reaches back only to a Unix time. */
  addShortHistory(queue: string, sinceMs: number): void {
    this.addGap("short_history", queue);
    this.#historySinceMs = Math.max(this.#historySinceMs, sinceMs);
  }

  /** Returns the response. `hasMoreQueues` says that the search has not started every queue. */
  toPage(cursor: string, hasMoreQueues: boolean): FoundPage {
    const gaps = [...this.#gaps].map(([reason, names]): SearchGap => {
      const queues = [...names].sort();
      return { reason, queues, text: this.#describe(reason, listGapQueues(queues), hasMoreQueues) };
    });
    return {
      matches: this.#matches.sort(inTimeOrder),
      gaps: gaps.sort((one, other) => one.reason.localeCompare(other.reason, "en")),
      examined: this.#examined,
      queuesSearched: this.queuesSearched,
      cursor,
    };
  }

  /** Returns whether a message matches, and records a gap if a part of it could not be searched. */
  async #compare(holder: string, message: PeekedMessage): Promise<boolean> {
    const { by, text } = this.#query;
    const { messageId, publishId = "", deduplicationId: key = "" } = message;
    const wanted = this.#lowerText;
    const isId =
      wanted.length >= ID_PREFIX_LENGTH_MIN &&
      (messageId.startsWith(wanted) || publishId.startsWith(wanted));
    if (by === "id") return isId;
    if (by !== undefined) return text === (by === "key" ? key : message.groupId);
    if (key === text || isId) return true;
    // The name of a worker is left out too, because it has a process id.
    const deduplicationId = GENERATED_KEY.test(key) ? undefined : key;
    const { isMatch, gaps } = await this.#matcher.compare({
      ...message,
      messageId: "",
      publishId: undefined,
      finished: undefined,
      deduplicationId,
    });
    for (const reason of gaps) this.addGap(reason, holder);
    return isMatch;
  }

  #describe(reason: Reason, queues: string, hasMoreQueues: boolean): string {
    switch (reason) {
      case "unfinished":
        return `The search stopped before the end of ${queues}${hasMoreQueues ? ", and has not started all queues" : ""}.`;
      case "unavailable":
        return `The search skipped what is unavailable now: ${queues}.`;
      case "in_transit":
        return `Follow-up messages or copies in transit from or to ${queues} can be found only when they have arrived.`;
      case "no_history":
        return `Finished jobs were not searched where history is off: ${queues}.`;
      case "short_history":
        return `Jobs that finished before ${new Date(this.#historySinceMs).toISOString()} may be missing from the history of ${queues}.`;
      case "long_bodies":
        return `Only the start of long messages was searched in ${queues}: 16 KiB, or 256 bytes in history.`;
      case "undecoded":
        return `Some messages in ${queues} may contain the text in data that could not be decoded, such as a binary or encrypted body.`;
    }
  }
}

function stateOf({ state, isDeadLetter }: PeekedMessage): FoundMessage["state"] {
  if (state === "finished" || state === "moving") return state;
  if (isDeadLetter) return "dead";
  return state === "ready" ? "available" : state;
}

/** The copies of a publish have the same send time, and so have a message and its earlier history records. */
function inTimeOrder(one: FoundMessage, other: FoundMessage): number {
  const endOf = ({ message }: FoundMessage): number =>
    message.finished?.finishedAtMs ?? Number.MAX_SAFE_INTEGER;
  return (
    one.message.sentAtMs - other.message.sentAtMs ||
    endOf(one) - endOf(other) ||
    one.queue.localeCompare(other.queue, "en")
  );
}
