/**
 * Loads dead letters in bulk, and groups and searches them. The cluster has no index of failure reasons, so the browser
 * groups a bounded number of messages. The node searches them, because it decodes their bodies.
 */
import type { PeekedMessage } from "@kqueuey/contract";
import { inspectApi } from "../../api/clients.ts";
import { failureOf, sourceOf } from "../../api/dead-letter.ts";
import type { Peek, PeekQuery } from "../../messages/peek.ts";

/** The number of messages that one scan loads. */
export const SCAN_MESSAGES_MAX = 5_000;
/** How much of each body a scan loads. */
const SCAN_BODY_BYTES = 2_048;
const PAGE_SIZE = 100;
/** A page of large messages is shorter, because the leader reads at most 4 MiB for it. This bounds that reading. */
const PAGES_MAX = SCAN_MESSAGES_MAX / PAGE_SIZE;

/** Loads the dead letters after `query.after`, oldest first. The result has a cursor if the scan reached its bound. */
export async function scanDeadLetters(query: PeekQuery, signal: AbortSignal): Promise<Peek> {
  const letters: PeekedMessage[] = [];
  const isDeadLetterQueue = query.state === "dead_letters";
  let { after } = query;
  for (let pages = 1; ; pages++) {
    const request = { ...query, after, limit: PAGE_SIZE, bodyBytes: SCAN_BODY_BYTES };
    const { messages, nextAfter, queue } = await inspectApi.peekMessages(request, { signal });
    const found = messages.filter((one) => isDeadLetterQueue || sourceOf(one) !== undefined);
    // A message that is moving has already been redriven.
    letters.push(...found.filter(({ state }) => state !== "moving"));
    // A queue that starts with ordinary messages is not a dead-letter queue, and its backlog is not worth reading.
    const isOrdinary = after === 0n && messages.length > 0 && found.length === 0;
    if (isOrdinary) return { messages: [], nextAfter: undefined, queue, atMs: Date.now() };
    if (nextAfter === undefined || pages === PAGES_MAX) {
      return { messages: letters, nextAfter, queue, atMs: Date.now() };
    }
    after = nextAfter;
  }
}

/** The dead letters that failed for one reason. */
export interface ReasonGroup {
  readonly reason: string;
  readonly letters: readonly PeekedMessage[];
}

/** The parts of an error that vary between messages. Short numbers, such as an HTTP status, tell failures apart. */
const VARYING_PARTS = {
  url: /\b[a-z]+:\/\/[^\s"'<>]*[^\s"'<>.,:;)]/,
  emailAddress: /[\p{L}\d._%+-]+@[\p{L}\d-]+(?:\.[\p{L}\d-]+)*/u,
  timestamp: /\d{4}-\d\d-\d\d[T ][\d:.]+Z?/,
  uuid: /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b/,
  ipv4Address: /\b\d{1,3}(?:\.\d{1,3}){3}(?::\d+)?/,
  ipv6Address: /(?<![\w:])\[?(?:[\da-f]{0,4}:){2,8}[\da-f]{1,5}\b(?:\](?::\d+)?)?/,
  hostAndPort: /\b[a-z\d-]+(?:\.[a-z\d-]+)+:\d{2,5}\b/,
  unresolvedHost: /(?<=ENOTFOUND |EAI_AGAIN )\S+/,
  hexadecimalId: /\b0x[\da-f]{6,}\b|\b[\da-f]{12,}\b/,
  longNumber: /\d{4,}/,
};
const VARYING = new RegExp(
  Object.values(VARYING_PARTS)
    .map(({ source }) => source)
    .join("|"),
  "giu",
);
/** A reason in an attribute can be very long, and some of the patterns take quadratic time. */
const REASON_LENGTH_MAX = 300;

/** Groups dead letters by the first line of their failure reason without ids and addresses, largest group first. */
export function groupByReason(letters: readonly PeekedMessage[]): readonly ReasonGroup[] {
  const groups = new Map<string, PeekedMessage[]>();
  for (const letter of letters) {
    const [firstLine = ""] = (failureOf(letter) ?? "").trim().split("\n");
    const reason =
      firstLine.slice(0, REASON_LENGTH_MAX).trim().replace(VARYING, "…") ||
      "No reason was reported";
    const group = groups.get(reason) ?? [];
    group.push(letter);
    groups.set(reason, group);
  }
  return [...groups]
    .map(([reason, members]) => ({ reason, letters: members }))
    .sort((a, b) => b.letters.length - a.letters.length);
}

/** The result of a search among the loaded dead letters. */
export interface LetterMatches {
  readonly ids: ReadonlySet<string>;
  readonly partlySearched: number;
}

/** Finds the dead letters that contain `search` or have it in the name of their source, as far as they are loaded. */
export async function searchLetters(
  query: Pick<PeekQuery, "queue" | "state"> & { readonly search: string },
  loaded: readonly PeekedMessage[],
  signal: AbortSignal,
): Promise<LetterMatches> {
  const wanted = query.search.toLowerCase();
  const bySource = loaded.filter(({ deadLetterSource }) =>
    deadLetterSource?.toLowerCase().includes(wanted),
  );
  const ids = new Set(bySource.map(({ messageId }) => messageId));
  const end = loaded.at(-1)?.sequence ?? 0n;
  let partlySearched = 0;
  for (let after = 0n; after < end; ) {
    const request = { ...query, after, limit: PAGE_SIZE, bodyBytes: 0 };
    const page = await inspectApi.peekMessages(request, { signal });
    for (const { messageId } of page.messages) ids.add(messageId);
    partlySearched += page.partlySearched;
    after = page.nextAfter ?? end;
  }
  return { ids, partlySearched };
}
