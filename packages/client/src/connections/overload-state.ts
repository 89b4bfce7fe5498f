/**
 * The overload state of one connection, which decides which single sends the client refuses with `THROTTLED`. The send
 * window stores the state, and only {@link nextState} changes it.
 *
 * ```text
 *             backlog, for 5 s                       timeout, refusal
 *   ┌──────┐ ──────────────────────► ┌───────────┐ ───────────────────► ┌────────────┐
 *   │ open │                         │ congested │                      │ overloaded │
 *   └──────┘ ◄────────────────────── └───────────┘                      └────────────┘
 *       ▲      outage, idle                                                   │
 *       └─────────────────────────────────────────────────────────────────────┘
 *                                        idle
 * ```
 *
 * | State      | A new send is refused if the backlog needs more than | A late send is | The window grows |
 * |------------|------------------------------------------------------|----------------|------------------|
 * | open       | (never)                                              | sent           | quickly          |
 * | congested  | its timeout                                          | sent           | slowly           |
 * | overloaded | its timeout, or a third of it after a refusal        | refused        | slowly           |
 *
 * A send is *late* if it has waited for so long that its response would probably arrive after its timeout. A burst that
 * is stored in time never gets beyond `congested`. An outage ends a congestion but no overload, because an overloaded
 * node often pauses, and the client's memory would grow after each pause.
 */

/** A node, too, treats a backlog as a burst for this long. */
const CONGESTED_AFTER_MS = 5_000;
/** After a refusal, the backlog may need only this share of a timeout, which saves memory and waiting time. */
const TIMEOUT_SHARE_AFTER_REFUSAL = 1 / 3;

/** The three states. */
export type OverloadState =
  /** `backlogSinceMs` is the time of the first `backlog` event, unless an `outage` or `idle` event has followed it. */
  | { readonly kind: "open"; readonly backlogSinceMs?: number }
  | { readonly kind: "congested" }
  /**
   * `hasRefused` is true from a `refusal` until the backlog has `drained`. A timeout alone must not lower the limit,
   * because a send with a short timeout can time out beside a burst that is stored in time.
   */
  | { readonly kind: "overloaded"; readonly hasRefused: boolean };

/** What can change the state. */
export type OverloadEvent =
  /** The node has confirmed a request while others were waiting for the window. */
  | "backlog"
  /** The node has stopped responding, or only stalled flows are waiting. */
  | "outage"
  /** A request has timed out, although its timeout was longer than the response time. */
  | "timeout"
  /** A new send was refused, because the backlog was beyond {@link backlogMsMax}. */
  | "refusal"
  /** The backlog needs less than a second. */
  | "drained"
  /** No request has waited for the window for a second. */
  | "idle";

/** The state of a new connection. */
export const OPEN: OverloadState = { kind: "open" };
const CONGESTED: OverloadState = { kind: "congested" };
const OVERLOADED: OverloadState = { kind: "overloaded", hasRefused: false };
const OVERLOADED_AFTER_REFUSAL: OverloadState = { kind: "overloaded", hasRefused: true };

/** Returns the state after an event. */
export function nextState(
  state: OverloadState,
  event: OverloadEvent,
  nowMs: number,
): OverloadState {
  switch (event) {
    case "backlog":
      if (state.kind !== "open") return state;
      if (state.backlogSinceMs === undefined) return { kind: "open", backlogSinceMs: nowMs };
      return nowMs - state.backlogSinceMs >= CONGESTED_AFTER_MS ? CONGESTED : state;
    case "outage":
      return state.kind === "overloaded" ? state : OPEN;
    case "timeout":
      return state.kind === "congested" ? OVERLOADED : state;
    case "refusal":
      return state.kind === "open" ? state : OVERLOADED_AFTER_REFUSAL;
    case "drained":
      return state.kind === "overloaded" ? OVERLOADED : state;
    case "idle":
      return OPEN;
  }
}

/** Returns the longest time that the backlog ahead of a new send may need. Beyond it, the send is refused. */
export function backlogMsMax(state: OverloadState, timeoutMs: number): number {
  if (state.kind === "open") return Number.POSITIVE_INFINITY;
  const hasRefused = state.kind === "overloaded" && state.hasRefused;
  return hasRefused ? timeoutMs * TIMEOUT_SHARE_AFTER_REFUSAL : timeoutMs;
}
