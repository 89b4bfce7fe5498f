/** Compares messages with the text of a search. Peeks and the search across queues share it, so that they agree. */
import { describeExpiredLease } from "@kqueuey/contract";
import { type Host, yieldToEventLoop } from "../../host/host-port.ts";
import type { PeekedMessage } from "../inspect-api.ts";
import { DecodingSearch } from "./decoding-search.ts";

/** How much of a body or of an attribute is searched. */
export const SEARCHED_BODY_BYTES = 16_384;
/** A search runs on the thread that serves sends, so it yields after it has read or decoded this many bytes. */
const BYTES_PER_ITERATION = 131_072;

/** The result for one message. */
export interface Comparison {
  readonly isMatch: boolean;
  /** Why a message that does not match may still contain the text. */
  readonly gaps: readonly ("long_bodies" | "undecoded")[];
}

/** The comparisons of one call. */
export class MessageMatcher {
  /** The work of decoding so far, in bytes. */
  work = 0;
  readonly #host: Host;
  readonly #wanted: string;
  #bytesSinceYield = 0;

  constructor(host: Host, wanted: string) {
    this.#host = host;
    this.#wanted = wanted;
  }

  /** Searches the names, the body, the attributes and the errors of a message. */
  async compare(message: PeekedMessage): Promise<Comparison> {
    if (this.#bytesSinceYield >= BYTES_PER_ITERATION) {
      this.#bytesSinceYield = 0;
      await yieldToEventLoop(this.#host);
    }
    const search = new DecodingSearch(this.#wanted);
    const values = [message.body, ...message.attributes.map(({ value }) => value)];
    const isMatch =
      namesOf(message).some((name) => name !== undefined && search.isInPlainText(name)) ||
      values.some((value) => search.isIn(value.subarray(0, SEARCHED_BODY_BYTES))) ||
      errorsOf(message).some((error) => error !== undefined && search.isIn(error));
    this.work += search.work;
    this.#bytesSinceYield += values.reduce((sum, { length }) => sum + length, search.work);
    const gaps: Comparison["gaps"][number][] = [];
    if (!isMatch && isCut(message)) gaps.push("long_bodies");
    if (!isMatch && (search.hasUndecoded || message.isLost)) gaps.push("undecoded");
    return { isMatch, gaps };
  }
}

function namesOf(message: PeekedMessage): readonly (string | undefined)[] {
  const { messageId, publishId, groupId, deduplicationId, job, finished } = message;
  return [
    messageId,
    publishId,
    groupId,
    deduplicationId,
    job?.slot,
    finished?.outcome,
    finished?.worker,
  ];
}

function errorsOf(message: PeekedMessage): readonly (string | undefined)[] {
  const failures = (message.job?.attempts ?? []).map(({ failure }) => failure);
  return [describeExpiredLease(message), message.lastFailure, ...failures];
}

function isCut({ body, bodyLength, attributes, omittedAttributes = 0 }: PeekedMessage): boolean {
  return (
    Math.min(body.length, SEARCHED_BODY_BYTES) < bodyLength ||
    omittedAttributes > 0 ||
    attributes.some(({ value }) => value.length > SEARCHED_BODY_BYTES)
  );
}
