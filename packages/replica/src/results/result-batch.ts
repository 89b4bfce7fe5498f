/**
 * Collects the replies to the waits of one `ResultsRequest`. As one call, these waits share a confirmation of the
 * leadership, and cost a single retry if the leader changes.
 */
import type { EngineReply, FoundResult } from "../api/engine-request.ts";
import type { Ticket } from "../api/ticket.ts";

/** A reply takes no further result once its results have this size. */
const RESULTS_BYTES_MAX = 256 * 1_024;

/** The waits of one request. */
export class ResultBatch {
  readonly tickets: Ticket[] = [];
  readonly #found: FoundResult[] = [];
  readonly #onFirstReply: () => void;
  #bytes = 0;
  #firstReply: EngineReply | undefined;

  constructor(onFirstReply: () => void) {
    this.#onFirstReply = onFirstReply;
  }

  /** The results so far, or the first failure if there are none. */
  get reply(): EngineReply {
    if (this.#found.length === 0 && this.#firstReply !== undefined) return this.#firstReply;
    return { kind: "results", found: [...this.#found] };
  }

  /** Returns the ticket for the request's next id. */
  add({ origin }: Ticket): Ticket {
    const index = this.tickets.length;
    const ticket: Ticket = {
      reply: (reply) => this.record(index, reply),
      cancelled: false,
      origin,
      receive: 0,
    };
    this.tickets.push(ticket);
    return ticket;
  }

  /** Records the reply for the request's id at `index`. */
  record(index: number, reply: EngineReply): void {
    if (reply.kind === "result" && this.#bytes < RESULTS_BYTES_MAX) {
      this.#found.push({ index, result: reply.result });
      this.#bytes += (reply.result?.value.length ?? 0) + (reply.result?.places?.states.length ?? 0);
    }
    if (this.#firstReply !== undefined) return;
    this.#firstReply = reply;
    this.#onFirstReply();
  }
}
