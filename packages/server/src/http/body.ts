/** Reading a request's body whole, within a bound of its own and one that all bodies share. */

import type { BodyTurns, EndTurn } from "./body-turns.ts";
import type { Refusal } from "./exchange.ts";
import type { HttpLimits } from "./limits.ts";
import type { NodeRequest } from "./node-types.ts";

/** What became of a body. `gone`: the client hung up or broke the protocol; nobody waits for an answer. */
export type BodyResult =
  | { readonly kind: "read"; readonly bytes: Uint8Array; readonly endTurn?: EndTurn | undefined }
  | { readonly kind: "refused"; readonly refusal: Refusal }
  | { readonly kind: "gone" };

/** Bytes of bodies in hand, over all connections. */
export class BodyBudget {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Takes `bytes`, or nothing and gives false. */
  take(bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax) return false;
    this.#bytes += bytes;
    return true;
  }

  give(bytes: number): void {
    this.#bytes -= bytes;
  }
}

/** What all bodies share. */
export interface BodyRoom {
  readonly budget: BodyBudget;
  readonly turns: BodyTurns;
}

/** Larger bodies wait for their turn. */
const LARGE_BYTES = 65_536;
/** What a body without a declared length is taken for, once it is large. */
const UNDECLARED_BYTES = 1_048_576;
/** A sender that pauses for so long has others read before it goes on. */
const STALLED_MS = 3_000;

/**
 * Reads to the end of the body, and past `bodyBytesMax` only to throw away: a client that is still
 * writing would not see an answer. One that goes on for four times the bound is cut off ("gone").
 * The bytes read stay taken from the budget, and a large body's turn lasts: the caller gives `bytes.length` back and
 * ends the turn when it has answered.
 */
export function readBody(
  request: NodeRequest,
  limits: HttpLimits,
  room: BodyRoom,
): Promise<BodyResult> {
  const declared = request.headers["content-length"];
  if (declared === "0" || hasNoBody(request)) {
    request.resume();
    return Promise.resolve(EMPTY_BODY);
  }
  return new Promise((resolve) => new BodyReading(request, limits, { room, resolve }).start());
}

class BodyReading {
  readonly #request: NodeRequest;
  readonly #limits: HttpLimits;
  readonly #room: BodyRoom;
  readonly #resolve: (result: BodyResult) => void;
  readonly #chunks: Buffer[] = [];
  #seen = 0;
  #taken = 0;
  #refusal: Refusal | undefined;
  #isSettled = false;
  #hasAsked = false;
  #endTurn: EndTurn | undefined;
  #stalled: NodeJS.Timeout | undefined;

  constructor(
    request: NodeRequest,
    limits: HttpLimits,
    rest: { readonly room: BodyRoom; readonly resolve: (result: BodyResult) => void },
  ) {
    this.#request = request;
    this.#limits = limits;
    this.#room = rest.room;
    this.#resolve = rest.resolve;
  }

  start(): void {
    const request = this.#request;
    const declared = Number(request.headers["content-length"]);
    // Both also come after "end".
    request.on("error", () => this.#settle({ kind: "gone" }));
    request.on("close", () => this.#settle({ kind: "gone" }));
    request.on("end", () => this.#ended());
    if (declared > this.#limits.bodyBytesMax) this.#refuse(this.#tooLarge);
    else if (declared > LARGE_BYTES) this.#askForTurn(declared);
    request.on("data", (chunk: Buffer) => this.#read(chunk));
  }

  get #tooLarge(): Refusal {
    return { reason: "too-large", bytesMax: this.#limits.bodyBytesMax };
  }

  #read(chunk: Buffer): void {
    this.#seen += chunk.length;
    const { bodyBytesMax } = this.#limits;
    if (this.#seen > bodyBytesMax * 4) this.#request.destroy();
    if (this.#refusal !== undefined) return;
    this.#stalled?.refresh();
    if (this.#seen > bodyBytesMax) {
      this.#refuse(this.#tooLarge);
    } else if (this.#room.budget.take(chunk.length)) {
      this.#taken += chunk.length;
      this.#chunks.push(chunk);
      if (this.#seen > LARGE_BYTES && !this.#hasAsked) this.#askForTurn(UNDECLARED_BYTES);
    } else {
      this.#refuse({ reason: "busy" });
    }
  }

  /** Nothing is read until it comes. */
  #askForTurn(bytes: number): void {
    const request = this.#request;
    this.#hasAsked = true;
    let isWaiting = true;
    this.#room.turns.ask(bytes, (end) => {
      isWaiting = false;
      if (this.#isSettled) {
        end?.();
        return;
      }
      if (end === undefined) this.#refuse({ reason: "busy" });
      else {
        this.#endTurn = end;
        this.#stalled = setTimeout(end, STALLED_MS);
      }
      request.resume();
    });
    if (isWaiting) request.pause();
  }

  #refuse(why: Refusal): void {
    this.#refusal = why;
    this.#chunks.length = 0;
  }

  #ended(): void {
    const refusal = this.#refusal;
    if (refusal !== undefined) this.#settle({ kind: "refused", refusal });
    else {
      const bytes = joined(this.#chunks, this.#seen);
      this.#settle({ kind: "read", bytes, endTurn: this.#endTurn });
    }
  }

  #settle(result: BodyResult): void {
    // A promise would settle once by itself, but tells the runtime of each further try.
    if (this.#isSettled) return;
    this.#isSettled = true;
    clearTimeout(this.#stalled);
    if (result.kind !== "read") {
      this.#room.budget.give(this.#taken);
      this.#endTurn?.();
    }
    this.#resolve(result);
  }
}

const EMPTY_BODY: BodyResult = { kind: "read", bytes: new Uint8Array(0) };

/** HTTP/1.1 says by its headers that nothing follows; HTTP/2 by a flag that shows as an ended stream. */
function hasNoBody(request: NodeRequest): boolean {
  return (
    request.httpVersionMajor === 1 &&
    request.headers["content-length"] === undefined &&
    request.headers["transfer-encoding"] === undefined
  );
}

function joined(chunks: readonly Buffer[], length: number): Uint8Array {
  const [first] = chunks;
  return chunks.length === 1 && first !== undefined ? first : Buffer.concat(chunks, length);
}
