/**
 * Gives the command line and the tests access to the native calls for move tasks. Such a task can move live messages,
 * so the public client offers only `redrive`, which moves dead letters.
 */
import type { ClusterClient } from "../api/client-types.ts";
import { Admin } from "./admin.ts";

/** The native calls. Each names the queue that holds the messages, and none validates its options. */
export type MoveTasks = Pick<Admin, "startMoveTask" | "listMoveTasks" | "cancelMoveTask">;

/** The property in which a client keeps its `MoveTasks`. */
export const MOVE_TASKS: unique symbol = Symbol("moveTasks");

/** Returns the native calls of a client that `createClient` has returned. */
export function moveTasksOf(client: ClusterClient): MoveTasks {
  return adminOf(client);
}

/** Returns the administrative calls behind a client that `createClient` has returned. */
export function adminOf(client: ClusterClient): Admin {
  const admin: unknown = Reflect.get(client, MOVE_TASKS);
  if (admin instanceof Admin) return admin;
  throw new TypeError("the client must be one that createClient has returned");
}
