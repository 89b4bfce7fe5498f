/**
 * Tells a call that its caller has gone away. This is the subset of `AbortSignal` that the broker uses, so a real one
 * also works. Every request needs a signal, and creating a native one costs as much as parsing the request.
 */
export interface CallSignal {
  readonly aborted: boolean;
  /** The correlation id of the call, shown in its response and in the log output of every node that handles it. */
  readonly callId?: string | undefined;
  /** Set if the call's response will be written to a socket of this process. */
  readonly response?: ResponseMemory | undefined;
  addEventListener(type: "abort", listener: () => void, options?: { once?: boolean }): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

/** The part of the response budget that one call holds until its response has been written. */
export interface ResponseMemory {
  /** False if any reservation would succeed at once. */
  readonly isContended: boolean;
  /** Resolves to true once the memory is reserved, or to false if the call must be refused. */
  reserve(request: ResponseRequest): Promise<boolean>;
  /** Calls `run` once the response no longer refers to the result from which it was encoded. */
  whenEncoded(run: () => void): void;
}

/** A request for the memory of a large response. */
export interface ResponseRequest {
  readonly caller: string;
  /** Empty for a call that addresses no single queue. */
  readonly queue: string;
  /** A request for 0 bytes only waits until the responses of its queue leave room for another. */
  readonly bytes: number;
  /** What the call keeps in memory while it waits. */
  readonly keeps: "nothing" | "result" | "leases";
  readonly waitMs: number;
  readonly signal: Pick<CallSignal, "aborted">;
}

/** A lightweight signal that its owner can abort. Each listener is called once. */
export class CallAborter implements CallSignal {
  response: ResponseMemory | undefined;
  #aborted = false;
  /** Most calls have one listener, which needs no collection. A connection has one for each call in flight. */
  #first: (() => void) | undefined;
  #later: Set<() => void> | undefined;

  get aborted(): boolean {
    return this.#aborted;
  }

  addEventListener(_type: "abort", listener: () => void): void {
    if (this.#later === undefined) this.#first ??= listener;
    if (this.#first === listener) return;
    this.#later ??= new Set();
    this.#later.add(listener);
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    if (this.#first === listener) this.#first = undefined;
    else this.#later?.delete(listener);
  }

  abort(): void {
    if (this.#aborted) return;
    this.#aborted = true;
    const [first, later = []] = [this.#first, this.#later];
    this.#first = undefined;
    this.#later = undefined;
    first?.();
    for (const listener of later) listener();
  }
}

/** Wraps a signal and adds a correlation id. The id string is built only when it is read, which is rare. */
export class IdentifiedSignal implements CallSignal {
  response: ResponseMemory | undefined;
  readonly #signal: CallSignal;
  readonly #name: string;
  readonly #number: number | undefined;

  /** `number` distinguishes calls that share the same `name`. */
  constructor(signal: CallSignal, name: string, number?: number) {
    this.response = signal.response;
    this.#signal = signal;
    this.#name = name;
    this.#number = number;
  }

  get aborted(): boolean {
    return this.#signal.aborted;
  }

  get callId(): string {
    return this.#number === undefined ? this.#name : `${this.#name}-${this.#number}`;
  }

  addEventListener(type: "abort", listener: () => void, options?: { once?: boolean }): void {
    this.#signal.addEventListener(type, listener, options);
  }

  removeEventListener(type: "abort", listener: () => void): void {
    this.#signal.removeEventListener(type, listener);
  }
}

/** Calls `run` with a signal that is aborted when `parent` is, and also when `run` has settled. */
export async function withChildSignal<T>(
  parent: CallSignal,
  run: (signal: CallSignal) => Promise<T>,
): Promise<T> {
  const child = new CallAborter();
  const abort = (): void => child.abort();
  if (parent.aborted) abort();
  parent.addEventListener("abort", abort);
  const { callId } = parent;
  try {
    return await run(callId === undefined ? child : new IdentifiedSignal(child, callId));
  } finally {
    parent.removeEventListener("abort", abort);
    abort();
  }
}
