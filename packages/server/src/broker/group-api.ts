/** The part of `Broker` that controls single message groups. Its calls need feature level 11. */
import type { LimitFields } from "@kqueuey/contract";
import type { CallContext } from "./call-context.ts";

/** A change of one group's own limit. A part that is neither set nor removed stays as it currently is for the group. */
export interface LimitChange extends LimitFields {
  readonly removeInFlight?: boolean | undefined;
  readonly removeRate?: boolean | undefined;
  /** Removes the group's own limit, so that the queue's group limit applies to it again. */
  readonly reset?: boolean | undefined;
}

/** The broker's calls that change message groups. Each resolves once every partition has the change. */
export interface GroupApi {
  /** Pauses or resumes a message group, which need not have any messages. */
  pauseGroup(
    context: CallContext,
    queue: string,
    change: { readonly groupId: string; readonly isPaused: boolean },
  ): Promise<void>;
  /** Changes the own limits of all of these message groups, or of none. */
  setGroupLimits(
    context: CallContext,
    queue: string,
    changes: { readonly groups: Readonly<Record<string, LimitChange>> },
  ): Promise<void>;
}
