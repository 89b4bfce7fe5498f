/**
 * One attempt to capture all groups at one instant. Each step starts when every group has completed the previous one:
 *
 * 1. `prepare`: one replica of the group is ready to take a snapshot.
 * 2. `probe`: its leader serves a read. Without this step, a group without a quorum would stall all the others.
 * 3. `freeze`: the freeze is committed.
 * 4. `end`: the end of the freeze is committed, directly after the freeze.
 * 5. `capture`: the replica has taken its snapshot at that entry.
 *
 * Between steps 3 and 4 there is an instant at which every freeze is committed and nothing after it has been proposed,
 * because each group's next entry is its end. The snapshots are the committed state at that instant.
 */
import type { GroupId, LogIndex, MonotonicMs, WallTimeMs } from "@kqueuey/base";
import { must } from "@kqueuey/base";
import { endFreezeCommand, freezeCommand } from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { GroupSnapshot } from "./group-snapshot.ts";
import type { SnapshotFetcher } from "./snapshot-fetcher.ts";

/** How long the leaders may take for a step, and a replica for reaching the end of the freeze. */
const STEP_MS_MAX = 10_000;
const PROBE: EngineRequest = { kind: "find", name: "" };

/** The collaborators of {@link FreezeAttempt}. */
export interface FreezeAttemptDeps {
  readonly node: {
    /** Sends a request to a group's leader, and returns a handle with which it can be cancelled. */
    call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): number;
    cancel(handle: number): void;
  };
  nowMs(): MonotonicMs;
  wallMs(): WallTimeMs;
}

/** What to capture. */
export interface FreezeAttemptOptions {
  /** Distinguishes this attempt from all others. */
  readonly attempt: number;
  /** The time after which a leader ends the freeze by itself. */
  readonly patienceMs: number;
  /** One for each group. */
  readonly fetchers: readonly SnapshotFetcher[];
}

/** Why an attempt failed: because of another backup, or of a group's leader, freeze or snapshot. */
export interface AttemptFailure {
  readonly kind: "busy" | "leader" | "freeze" | "snapshot";
  readonly group: GroupId;
}

/** The snapshots of a successful attempt, and the wall-clock time of their instant. */
export interface Captured {
  readonly kind: "captured";
  readonly atMs: WallTimeMs;
  readonly snapshots: readonly GroupSnapshot[];
}

type Step = "prepare" | "probe" | "freeze" | "end" | "capture";

/** Takes all groups through the steps. */
export class FreezeAttempt {
  readonly #options: FreezeAttemptOptions;
  readonly #deps: FreezeAttemptDeps;
  readonly #freezeIndexes = new Map<GroupId, LogIndex>();
  /** The groups whose leaders have not completed the current step. */
  readonly #awaited = new Set<GroupId>();
  #calls: number[] = [];
  #step: Step = "prepare";
  #stepMs: MonotonicMs;
  #atMs: WallTimeMs;
  #failure: AttemptFailure | undefined;
  #isStopped = false;

  constructor(options: FreezeAttemptOptions, deps: FreezeAttemptDeps) {
    this.#options = options;
    this.#deps = deps;
    this.#stepMs = deps.nowMs();
    this.#atMs = deps.wallMs();
  }

  /** Advances the attempt, and returns its result once there is one. */
  tick(nowMs: MonotonicMs): Captured | AttemptFailure | undefined {
    const { fetchers } = this.#options;
    const isOverdue = nowMs - this.#stepMs > STEP_MS_MAX;
    for (const { group, state } of fetchers) {
      if (state === "busy") return { kind: "busy", group };
      const isBehind = this.#step === "capture" && (state === "armed" || state === "waiting");
      if (state === "failed" || (isBehind && isOverdue)) return { kind: "snapshot", group };
      if (isOverdue && this.#awaited.has(group)) return { kind: "leader", group };
    }
    if (this.#step === "prepare" && fetchers.every(({ state }) => state === "armed"))
      this.#begin("probe");
    if (this.#step !== "capture") return this.#failure;
    const snapshots = fetchers.flatMap(({ snapshot }) => snapshot ?? []);
    if (snapshots.length < fetchers.length) return undefined;
    return { kind: "captured", atMs: this.#atMs, snapshots };
  }

  /** Cancels the calls in progress. The freezes that have not ended expire by themselves. */
  stop(): void {
    this.#isStopped = true;
    for (const handle of this.#calls.splice(0)) this.#deps.node.cancel(handle);
  }

  #begin(step: Step): void {
    this.#step = step;
    this.#stepMs = this.#deps.nowMs();
    this.#calls = [];
    if (step === "capture") return;
    if (step === "end") this.#atMs = this.#deps.wallMs();
    const groups = this.#options.fetchers.map(({ group }) => group);
    for (const group of groups) this.#awaited.add(group);
    for (const group of groups) {
      const done = (reply: EngineReply): void => this.#onReply(step, group, reply);
      this.#calls.push(this.#deps.node.call(group, this.#requestOf(step, group), done));
    }
  }

  #requestOf(step: Step, group: GroupId): EngineRequest {
    const { attempt, patienceMs } = this.#options;
    if (step === "probe") return PROBE;
    if (step === "freeze") return { kind: "command", command: freezeCommand(attempt, patienceMs) };
    const freezeIndex = must(this.#freezeIndexes.get(group), "every group has logged its freeze");
    return { kind: "command", command: endFreezeCommand(attempt, freezeIndex) };
  }

  #onReply(step: Step, group: GroupId, reply: EngineReply): void {
    if (this.#isStopped) return;
    const outcome = reply.kind === "outcome" ? reply.outcome : undefined;
    if (outcome?.kind === "frozen") this.#freezeIndexes.set(group, outcome.index);
    else if (reply.kind !== "found" && outcome?.kind !== "done") {
      this.#failure ??= { kind: step === "end" ? "freeze" : "leader", group };
      return;
    }
    this.#awaited.delete(group);
    if (this.#awaited.size > 0) return;
    if (step === "probe") this.#begin("freeze");
    else this.#begin(step === "freeze" ? "end" : "capture");
  }
}
