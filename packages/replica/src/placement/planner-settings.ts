/**
 * Changes the planner's settings from any node. The settings are part of the layout, which group 0 replaces only with
 * its next version. A change is therefore repeated on a newer layout until it is accepted.
 */
import type { GroupId, MonotonicMs } from "@kqueuey/base";
import { ByteWriter } from "@kqueuey/base";
import { encodeSetLayout } from "@kqueuey/queue";
import type { EngineReply, EngineRequest, Failure } from "../api/engine-request.ts";
import { failure } from "../api/engine-request.ts";
import { encodeLayout, type Layout, METADATA_GROUP } from "../layout/layout.ts";

/** The reply to a change of the layout before the planner has written the first one. */
export const NO_LAYOUT: Failure = failure(
  "UNAVAILABLE",
  "the cluster has not created its data groups yet: retry shortly",
);

/** The settings that an operator can change. An omitted one keeps its value. */
export interface PlannerSettings {
  readonly isStopped?: boolean | undefined;
  /** The replication factor, from 3 to 63. */
  readonly replicas?: number | undefined;
}

/** The part of the node engine that {@link PlannerSettingsWriter} uses. */
export interface PlannerSettingsDeps {
  readonly layout: Layout | undefined;
  call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): unknown;
}

/** Fewer replicas tolerate no failure. */
const REPLICAS_MIN = 3;
/** A Raft group has at most 64 members, and a move needs one more than the replication factor. */
const REPLICAS_MAX = 63;
const RETRY_EVERY_MS = 100;
const ATTEMPTS_MAX = 50;

/** Writes the planner's settings to group 0. */
export class PlannerSettingsWriter {
  readonly #deps: PlannerSettingsDeps;
  readonly #retries: (() => void)[] = [];
  #nextRetryMs = 0;

  constructor(deps: PlannerSettingsDeps) {
    this.#deps = deps;
  }

  /** Calls `done` once, without a failure if the change is committed. */
  write(settings: PlannerSettings, done: (failed: Failure | undefined) => void): void {
    const { replicas = REPLICAS_MIN } = settings;
    if (Number.isInteger(replicas) && replicas >= REPLICAS_MIN && replicas <= REPLICAS_MAX) {
      this.#attempt(settings, ATTEMPTS_MAX, done);
      return;
    }
    const text = `the number of replicas must be from ${REPLICAS_MIN} to ${REPLICAS_MAX}, not ${replicas}`;
    done(failure("INVALID_ARGUMENT", text));
  }

  /** Repeats the rejected changes. */
  tick(nowMs: MonotonicMs): void {
    if (this.#retries.length === 0 || nowMs < this.#nextRetryMs) return;
    this.#nextRetryMs = nowMs + RETRY_EVERY_MS;
    for (const retry of this.#retries.splice(0)) retry();
  }

  #attempt(
    settings: PlannerSettings,
    attemptsLeft: number,
    done: (failed: Failure | undefined) => void,
  ): void {
    const { layout } = this.#deps;
    if (layout === undefined) {
      done(NO_LAYOUT);
      return;
    }
    const { isStopped = layout.isStopped, replicas = layout.replicas } = settings;
    const next = { ...layout, version: layout.version + 1, isStopped, replicas };
    const writer = new ByteWriter();
    encodeSetLayout(writer, encodeLayout(next));
    this.#deps.call(METADATA_GROUP, { kind: "command", command: writer.take() }, (reply) => {
      if (reply.kind === "failed") done(reply);
      else if (reply.kind === "outcome" && reply.outcome.kind === "done") done(undefined);
      else if (attemptsLeft > 1)
        this.#retries.push(() => this.#attempt(settings, attemptsLeft - 1, done));
      else done(failure("UNAVAILABLE", "this node's copy of the layout is out of date: try again"));
    });
  }
}
