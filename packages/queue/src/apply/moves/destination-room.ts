/**
 * Tracks the room in the destinations that a move task reaches through the outbox. A message in the outbox cannot be
 * received, so from feature level 6 a task puts one there only after the leader has reported room for it. The task
 * therefore stops at the first message for a full destination, as it does within its Raft group. A task with a plan
 * waits there for one step. It then continues with other destinations, and keeps asking those that it has postponed.
 */

import { MOVE_STEP_MS } from "../../format/limits.ts";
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
  /** The cluster time of the request. The task repeats the request with a later time until it is answered. */
  readonly requestedAt: number;
}

/** Whether a destination is in this Raft group and has reached its maximum length or is capped. */
export function isFull(core: Core, id: number): boolean {
  const destination = core.queues.get(id);
  if (destination === undefined) return false;
  // Schedules can keep an empty queue capped, and its workers could then never end the wait.
  const lacksMemory = destination.isCapped && destination.stored > 0;
  return (lacksMemory && core.rules.movesWaitForMemory) || core.roomIn(destination) <= 0;
}

/** Whether a task reaches a destination through the outbox, and knows of no room there. */
export function needsReport(core: Core, task: MoveTask, destination: number): boolean {
  return !isLocal(core, destination) && (task.rooms.get(destination) ?? 0) === 0;
}

/** Uses up the room for one message. Returns false if the task, which the caller has touched, has to wait for more. */
export function takeRoom(core: Core, task: MoveTask, destination: number): boolean {
  if (!core.rules.movesWaitForRoom || destination === 0 || isLocal(core, destination)) return true;
  const room = task.rooms.get(destination) ?? 0;
  if (room === 0) task.awaited = destination;
  else task.rooms.set(destination, room - 1);
  return room > 0;
}

/** Applies `reportRoom`. It has no effect unless the queue's task waits for that destination or has postponed it. */
export function applyReportRoom(core: Core, call: Call): void {
  const { source, target, room } = readRoomReport(call.reader());
  const tasks = core.moves.of(source);
  const task = tasks?.running;
  const isWanted = task?.awaited === target || task?.redrive?.backlogs.has(target) === true;
  if (tasks === undefined || task === undefined || !isWanted) {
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
    if (queue === undefined || running === undefined) return [];
    const { awaited, steppedAt, redrive } = running;
    const request = (target: number, requestedAt: number): RoomRequest => {
      const offered = Math.min(queue.outboxMoves, queue.lanes?.get(target)?.length ?? 0);
      return { source, target, offered, requestedAt };
    };
    // A task that is moving other letters takes a step in every entry, which is too often to ask a full destination.
    const postponed = [...(redrive?.backlogs.keys() ?? [])]
      .filter((target) => target !== awaited && needsReport(core, running, target))
      .map((target) => request(target, steppedAt - (steppedAt % MOVE_STEP_MS)));
    return awaited === 0 ? postponed : [request(awaited, steppedAt), ...postponed];
  });
}

function isLocal(core: Core, destination: number): boolean {
  const here = core.queues.get(destination);
  return here !== undefined && here.sealedAtMs === undefined;
}
