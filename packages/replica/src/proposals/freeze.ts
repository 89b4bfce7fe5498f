/**
 * The leader's part of a backup's freeze. Once it has proposed a `freeze`, the leader queues all other commands until the
 * matching `endFreeze` arrives or the freeze expires. The backup's correctness does not depend on this class, because the
 * state machine rejects an `endFreeze` that does not directly follow its freeze.
 */
import type { MonotonicMs } from "@kqueuey/base";
import { attemptOfEndFreeze, COMMAND, readFreeze } from "@kqueuey/queue";
import type { PendingCommand } from "./proposals.ts";

/** The leader's operations on the entry that is being batched. */
export interface FreezeDeps {
  add(command: Uint8Array, operations: number, pending: PendingCommand | undefined): void;
  /** Proposes the entry, unless it has no commands. */
  flush(): void;
  nowMs(): MonotonicMs;
}

interface QueuedCommand {
  readonly command: Uint8Array;
  readonly operations: number;
  readonly pending: PendingCommand | undefined;
}

/** Passes commands on to the log, except during a freeze. */
export class Freeze {
  readonly #deps: FreezeDeps;
  #active: { readonly attempt: number; readonly untilMs: number } | undefined;
  #queued: QueuedCommand[] = [];
  #queuedBytes = 0;

  constructor(deps: FreezeDeps) {
    this.#deps = deps;
  }

  /** True while the leader must not propose an entry. */
  get isActive(): boolean {
    return this.#active !== undefined;
  }

  /** The size of the queued commands, which counts towards the leader's limit on commands in flight. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Adds a validated command to the log, or queues a copy of it during a freeze. */
  propose(command: Uint8Array, operations: number, pending: PendingCommand | undefined): void {
    const deps = this.#deps;
    const active = this.#active;
    const kind = command[0];
    if (kind === COMMAND.endFreeze && (!active || active.attempt === attemptOfEndFreeze(command))) {
      deps.flush();
      deps.add(command, operations, pending);
      deps.flush();
      this.#end();
    } else if (active !== undefined) {
      this.#queued.push({ command: new Uint8Array(command), operations, pending });
      this.#queuedBytes += command.length;
    } else {
      deps.add(command, operations, pending);
      if (kind !== COMMAND.freeze) return;
      const { attempt, patienceMs } = readFreeze(command);
      this.#active = { attempt, untilMs: deps.nowMs() + patienceMs };
      deps.flush();
    }
  }

  /** Ends a freeze that has expired. */
  tick(nowMs: MonotonicMs): void {
    if (this.#active !== undefined && nowMs >= this.#active.untilMs) this.#end();
  }

  /** Fails the queued commands after a step-down. */
  loseAll(): void {
    for (const { pending } of this.#takeQueued()) pending?.lost();
  }

  #end(): void {
    for (const { command, operations, pending } of this.#takeQueued())
      this.propose(command, operations, pending);
  }

  #takeQueued(): readonly QueuedCommand[] {
    const queued = this.#queued;
    this.#active = undefined;
    this.#queued = [];
    this.#queuedBytes = 0;
    return queued;
  }
}
