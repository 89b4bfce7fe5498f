/**
 * Tracks the room in the destinations that a move task reaches through the outbox. A message in the outbox cannot be
 * received, so from feature level 6 a task puts one there only after the leader has reported room for it. The task
 * therefore stops at the first message for a full destination, as it does within its Raft group.
 */

import { readRoomReport } from "../../format/transfers/transfer-commands.ts";
import type { Core } from "../../state/core.ts";
import { type MoveTask, ROOMS_MAX } from "../../state/moves/move-tasks.ts";
import { type Call, finish } from "../call.ts";

/** A move task's request for the room in a destination. */
export interface RoomRequest {
  readonly source: number;
  readonly target: number;
  /** An upper bound of the task's messages that are already on their way to the destination. */
  readonly offered: number;
  /** The cluster time of the step that made the request. Each step repeats it. */
  readonly requestedAt: number;
}

/** Uses up the room for one message. Returns false if the task, which the caller has touched, has to wait for more. */
export function takeRoom(core: Core, task: MoveTask, destination: number): boolean {
  if (!core.rules.movesWaitForRoom || destination === 0) return true;
  const here = core.queues.get(destination);
  if (here !== undefined && here.sealedAtMs === undefined) return true;
  const room = task.rooms.get(destination) ?? 0;
  if (room === 0) task.awaited = destination;
  else task.rooms.set(destination, room - 1);
  return room > 0;
}

/** Applies `reportRoom`. It has no effect unless the queue's task waits for that destination. */
export function applyReportRoom(core: Core, call: Call): void {
  const { source, target, room } = readRoomReport(call.reader());
  const tasks = core.moves.of(source);
  const task = tasks?.running;
  if (tasks === undefined || task?.awaited !== target) {
    finish(call, false);
    return;
  }
  core.moves.touch(tasks);
  core.chain.number(room);
  task.awaited = 0;
  task.rooms.set(target, room);
  const [oldest = 0] = task.rooms.keys();
  if (task.rooms.size > ROOMS_MAX) task.rooms.delete(oldest);
  finish(call, true);
}

/** Makes a queue's task ask again, because other senders have taken the room that was reported. */
export function forgetRooms(core: Core, source: number): void {
  const tasks = core.moves.of(source);
  if (tasks?.running === undefined) return;
  core.moves.touch(tasks);
  tasks.running.rooms.clear();
}

/** Lists the requests of the tasks that wait for room. */
export function roomRequests(core: Core): readonly RoomRequest[] {
  return core.moves.running.flatMap(({ source, running }) => {
    const queue = core.queues.get(source);
    if (queue === undefined || running === undefined || running.awaited === 0) return [];
    const offered = Math.min(queue.outboxMoves, queue.lanes?.get(running.awaited)?.length ?? 0);
    return { source, target: running.awaited, offered, requestedAt: running.steppedAt };
  });
}
