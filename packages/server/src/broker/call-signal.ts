/**
 * Tells a call that its caller has gone away. This is the subset of `AbortSignal` that the broker uses, so a real one
 * also works. Every request needs a signal, and creating a native one costs as much as parsing the request.
 */
export interface CallSignal {
  readonly aborted: boolean;
  /** The correlation id of the call, shown in its response and in the log output of every node that handles it. */
  readonly callId?: string | undefined;
  addEventListener(type: "abort", listener: () => void, options?: { once?: boolean }): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

/** A lightweight signal that its owner can abort. Each listener is called once. */
export class CallAborter implements CallSignal {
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
  readonly #signal: CallSignal;
  readonly #name: string;
  readonly #number: number | undefined;

  /** `number` distinguishes calls that share the same `name`. */
  constructor(signal: CallSignal, name: string, number?: number) {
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
