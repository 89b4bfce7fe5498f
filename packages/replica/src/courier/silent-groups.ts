/**
 * Tracks the Raft groups that do not respond to a courier. A refusal for lack of room counts as a response. Workers may
 * wait for a silent group, but a full one may need those same workers to make room.
 */
import type { GroupId } from "@kqueuey/base";
import type { EngineReply, Failure } from "../api/engine-request.ts";
import { STALLED_AFTER_MS } from "./reply-waits.ts";

const NO_ROOM: ReadonlySet<Failure["code"]> = new Set([
  "STORAGE_FULL",
  "LIMIT_REACHED",
  "THROTTLED",
]);

/** The groups from which one leader's courier awaits a response. */
export class SilentGroups {
  /** The time of the first call since each group's last response. */
  readonly #sinceMs = new Map<GroupId, number>();

  onCall(group: GroupId, nowMs: number): void {
    if (!this.#sinceMs.has(group)) this.#sinceMs.set(group, nowMs);
  }

  onReply(group: GroupId, reply: EngineReply): void {
    if (reply.kind !== "failed" || NO_ROOM.has(reply.code)) this.#sinceMs.delete(group);
  }

  has(group: GroupId, nowMs: number): boolean {
    return nowMs - (this.#sinceMs.get(group) ?? nowMs) >= STALLED_AFTER_MS;
  }
}
