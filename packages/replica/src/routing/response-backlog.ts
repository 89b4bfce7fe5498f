/**
 * Buffers large responses while the connection to a peer is under backpressure. The responses are sent in order as the
 * connection drains, unless their callers cancel first.
 */
import type { NodeId } from "@kqueuey/base";

/** A response that is waiting to be sent to a peer. */
export interface BackloggedResponse {
  readonly peer: NodeId;
  /** The peer's serial for the request. */
  readonly serial: number;
  readonly frame: readonly Uint8Array[];
  /** Called when the response has been sent. */
  sent(): void;
  /** Called when the response is dropped. */
  lost(): void;
}

/** The limit on the total size of all buffered responses. */
const BYTES_MAX = 64 * 1_048_576;

/** The buffered responses to all peers, keyed by request. */
export class ResponseBacklog {
  readonly #responses = new Map<
    string,
    { readonly response: BackloggedResponse; readonly bytes: number }
  >();
  #bytes = 0;

  /** Buffers a response, replacing any earlier one to the same request. Returns false if the backlog is full. */
  add(key: string, response: BackloggedResponse): boolean {
    this.drop(key);
    let bytes = 0;
    for (const chunk of response.frame) bytes += chunk.length;
    if (this.#bytes + bytes > BYTES_MAX) return false;
    this.#bytes += bytes;
    this.#responses.set(key, { response, bytes });
    return true;
  }

  get isEmpty(): boolean {
    return this.#responses.size === 0;
  }

  /** Tries to send each peer's responses in order, stopping at the first one that its connection rejects. */
  run(send: (response: BackloggedResponse) => boolean): void {
    if (this.#responses.size === 0) return;
    const full = new Set<NodeId>();
    for (const [key, { response }] of this.#responses) {
      if (full.has(response.peer)) continue;
      if (send(response)) {
        this.#remove(key);
        response.sent();
      } else full.add(response.peer);
    }
  }

  /** Drops a response that is no longer needed. */
  drop(key: string): void {
    this.#remove(key)?.lost();
  }

  /** Drops and returns all responses to a peer whose connection closed. */
  dropAllFor(peer: NodeId): readonly BackloggedResponse[] {
    const lost: BackloggedResponse[] = [];
    for (const [key, { response }] of this.#responses) {
      if (response.peer !== peer) continue;
      this.drop(key);
      lost.push(response);
    }
    return lost;
  }

  #remove(key: string): BackloggedResponse | undefined {
    const found = this.#responses.get(key);
    if (found === undefined) return undefined;
    this.#responses.delete(key);
    this.#bytes -= found.bytes;
    return found.response;
  }
}
