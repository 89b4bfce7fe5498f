/**
 * The context through which a leader's tasks reach the log and other groups. It enforces two rules for all of them:
 *
 * - After a step-down, no command is proposed, and replies and deferred steps are ignored.
 * - A command is proposed only if the group's feature level allows it. See docs/internals/levels.md.
 */
import type { GroupId } from "@kqueuey/base";
import { COMMAND, commandLevel, commandSpec, LEVEL_MAX, type QueueMachine } from "@kqueuey/queue";
import type { EngineReply, EngineRequest } from "../api/engine-request.ts";
import type { PendingCommand } from "./proposals.ts";

/** The context of one period of leadership. Its functions do not use `this`, so a task may take only some of them. */
export interface LeaderContext {
  readonly machine: () => QueueMachine;
  /** Returns true if every member can apply this form of a validated command. */
  readonly allows: (command: Uint8Array) => boolean;
  /**
   * Adds a validated command to the log. After a step-down, or if the feature level does not allow the command, it is
   * reported as lost before this function returns.
   */
  readonly propose: (
    command: Uint8Array,
    operations: number,
    pending: PendingCommand | undefined,
  ) => void;
  /**
   * Sends a request to the leader of any group. The reply may arrive while another replica of this node is running, so
   * `done` is deferred. It is never called after a step-down.
   */
  readonly call: (
    group: GroupId,
    request: EngineRequest,
    done: (reply: EngineReply) => void,
  ) => void;
  /**
   * Schedules a step for the engine's next run, and drops it after a step-down. Work that must happen in any case, such
   * as replying to a caller or releasing memory, uses the node's `later` instead.
   */
  readonly defer: (step: () => void) => void;
  /** Returns true after a step-down, so that a task can abandon expensive work. */
  readonly isStopped: () => boolean;
}

/** The unchecked operations on which a {@link LeaderContext} is built. */
export interface LeaderContextDeps extends Pick<LeaderContext, "machine" | "isStopped"> {
  readonly append: LeaderContext["propose"];
  /** Sends a request to the leader of any group. `done` is called once, possibly synchronously. */
  call(group: GroupId, request: EngineRequest, done: (reply: EngineReply) => void): void;
  later(task: () => void): void;
  /** Returns the highest feature level that all members support. */
  supportedLevel(): number;
  /** Returns the level to which the group rises with only a quorum, because no node that lacks it can replicate. */
  mandatoryLevel(): number;
}

/** Creates the context of one period of leadership. */
export function createLeaderContext(deps: LeaderContextDeps): LeaderContext {
  const { machine, isStopped } = deps;
  const allows = (command: Uint8Array): boolean => {
    // The group does not have the new level yet, so the levels that its members advertise decide.
    if (command[0] === COMMAND.raiseLevel) return levelOf(command) <= deps.supportedLevel();
    const { level } = machine();
    // The newest level allows every command, which saves decoding it.
    return level === LEVEL_MAX || levelOf(command) <= level;
  };
  const isMigration = (command: Uint8Array): boolean =>
    command[0] === COMMAND.raiseLevel && levelOf(command) <= deps.mandatoryLevel();
  const defer = (step: () => void): void =>
    deps.later(() => {
      if (!isStopped()) step();
    });
  return {
    machine,
    allows,
    propose: (command, operations, pending) => {
      if (!isStopped() && (allows(command) || isMigration(command)))
        deps.append(command, operations, pending);
      else pending?.lost();
    },
    call: (group, request, done) => deps.call(group, request, (reply) => defer(() => done(reply))),
    defer,
    isStopped,
  };
}

function levelOf(command: Uint8Array): number {
  return commandLevel(commandSpec(command), command);
}
