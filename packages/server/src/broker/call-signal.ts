/**
 * How a call learns that its caller is gone: the part of `AbortSignal` that is used here, so that either will
 * do. Every request needs one, and the host's own costs as much as reading the request.
 */
export interface CallSignal {
  readonly aborted: boolean;
  /** What people find the call by, in its answer and in the logs of all nodes that worked on it. */
  readonly callId?: string | undefined;
  addEventListener(type: "abort", listener: () => void, options?: { once?: boolean }): void;
  removeEventListener(type: "abort", listener: () => void): void;
}

/** A signal that its owner aborts. Each listener is called once. */
export class HangUp implements CallSignal {
  #aborted = false;
  #listeners: (() => void)[] | undefined;

  get aborted(): boolean {
    return this.#aborted;
  }

  addEventListener(_type: "abort", listener: () => void): void {
    this.#listeners ??= [];
    this.#listeners.push(listener);
  }

  removeEventListener(_type: "abort", listener: () => void): void {
    const at = this.#listeners?.lastIndexOf(listener) ?? -1;
    if (at >= 0) this.#listeners?.splice(at, 1);
  }

  abort(): void {
    if (this.#aborted) return;
    this.#aborted = true;
    const listeners = this.#listeners ?? [];
    this.#listeners = undefined;
    for (const listener of listeners) listener();
  }
}

/** The same signal for a call that has an id. The id is put together when somebody reads it, which is rarely. */
export class KnownCall implements CallSignal {
  readonly #signal: CallSignal;
  readonly #name: string;
  readonly #number: number | undefined;

  /** `number`: which of those with the same name. */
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
