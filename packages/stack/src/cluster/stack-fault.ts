/** The faults of a stack run. They are data in the plan and are never drawn during the run, so that they shrink. */
import type { Fault } from "@kqueuey/sim";

/** A fault that waits from `atMs` on for the next frame or HTTP message that it matches. */
interface Trigger {
  readonly atMs: number;
  /** The name of the application process. By default, every process matches. */
  readonly process?: string;
  /** A native method or an AWS action in any case, "messages" for a response that carries messages, or "any". */
  readonly match: string;
}

/** Loses a response that the node has written, and resets its connection. */
export interface LostResponse extends Trigger {
  readonly kind: "lost-response";
  /** How long the process is unreachable afterwards. */
  readonly refuseMs: number;
}

/** Delays a frame, and thus all later frames in the same direction of its connection. */
export interface LateFrame extends Trigger {
  readonly kind: "late-frame";
  readonly direction: "request" | "response";
  readonly delayMs: number;
}

/** Resets the connections of an application process, and refuses new ones. */
export interface Unreachable {
  readonly kind: "unreachable";
  readonly atMs: number;
  readonly process: string;
  readonly durationMs: number;
}

/** Kills an edge, which its node replaces after a short time. */
export interface KillEdge {
  readonly kind: "kill-edge";
  readonly atMs: number;
  readonly node: number;
  /** The position of the victim among the node's running edges, modulo their number. */
  readonly edge: number;
}

/** Asks the clients of a node to leave, as a graceful shutdown does, and resets their connections after `graceMs`. */
export interface GoAway {
  readonly kind: "go-away";
  readonly atMs: number;
  readonly node: number;
  readonly graceMs: number;
}

/** A fault of the nemesis, of a client connection or of an edge. */
export type StackFault = Fault | LostResponse | LateFrame | Unreachable | KillEdge | GoAway;
