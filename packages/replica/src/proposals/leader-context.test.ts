/** Tests the two rules that the context enforces for all tasks of a leader: the step-down and the feature level. */
import { ByteWriter, groupId } from "@kqueuey/base";
import {
  commandLevel,
  commandSpec,
  encodeLimitMemory,
  LEVEL_MAX,
  LEVEL_MIN,
  queueId,
} from "@kqueuey/queue";
import { describe, expect, test, vi } from "vitest";
import { type EngineReply, failure } from "../api/engine-request.ts";
import { ManualLog, raiseOf } from "../testing/manual-log.ts";
import { createLeaderContext } from "./leader-context.ts";

const REPLY = failure("UNAVAILABLE", "the group has no leader");

function taskCommand(): Uint8Array {
  const writer = new ByteWriter();
  encodeLimitMemory(writer, queueId(1), { isCapped: true, evictBytes: 0 });
  return writer.take();
}

function leaderAt(level: number) {
  const log = new ManualLog(groupId(0), level);
  const state = { isStopped: false, supportedLevel: level, mandatoryLevel: 0 };
  const tasks: (() => void)[] = [];
  const calls: ((reply: EngineReply) => void)[] = [];
  const events: string[] = [];
  const context = createLeaderContext({
    machine: () => log.machine,
    isStopped: () => state.isStopped,
    append: () => events.push("appended"),
    call: (_group, _request, done) => calls.push(done),
    later: (task) => tasks.push(task),
    supportedLevel: () => state.supportedLevel,
    mandatoryLevel: () => state.mandatoryLevel,
  });
  const propose = (command: Uint8Array): readonly string[] => {
    context.propose(command, 1, {
      settled: () => events.push("settled"),
      lost: () => events.push("lost"),
    });
    return events.splice(0);
  };
  const reply = (): void => calls.shift()?.(REPLY);
  const run = (): void => tasks.shift()?.();
  return { log, state, context, propose, reply, run };
}

describe("a leader's context", () => {
  const request = { kind: "locate", queueId: queueId(1) } as const;

  test("a reply reaches its task in the next run of the engine", () => {
    const { context, reply, run } = leaderAt(LEVEL_MAX);
    const done = vi.fn<(reply: EngineReply) => void>();
    context.call(groupId(0), request, done);
    reply();
    expect(done).not.toHaveBeenCalled();
    run();
    expect(done.mock.calls).toEqual([[REPLY]]);
  });

  test.each(["before", "after"])(
    "a reply is ignored if the leader steps down just %s it arrives",
    (when) => {
      const { context, state, reply, run } = leaderAt(LEVEL_MAX);
      const done = vi.fn<() => void>();
      context.call(groupId(0), request, done);
      state.isStopped = when === "before";
      reply();
      state.isStopped = true;
      run();
      expect(done).not.toHaveBeenCalled();
    },
  );

  test("a deferred step is dropped after a step-down", () => {
    const { context, state, run } = leaderAt(LEVEL_MAX);
    const step = vi.fn<() => void>();
    context.defer(step);
    state.isStopped = true;
    run();
    expect(step).not.toHaveBeenCalled();
  });

  test("a proposal after a step-down is reported as lost, so that its caller gets a reply", () => {
    const { state, propose } = leaderAt(LEVEL_MAX);
    expect(propose(taskCommand())).toEqual(["appended"]);
    state.isStopped = true;
    expect(propose(taskCommand())).toEqual(["lost"]);
  });

  test("a command is reported as lost until the group has its level, even if all members support it", () => {
    const command = taskCommand();
    const level = commandLevel(commandSpec(command), command);
    const { log, state, propose } = leaderAt(level - 1);
    state.supportedLevel = LEVEL_MAX;
    state.mandatoryLevel = LEVEL_MAX;
    expect(propose(command)).toEqual(["lost"]);
    log.write(raiseOf(level));
    expect(propose(command)).toEqual(["appended"]);
  });

  test("the level is raised only once all members support it", () => {
    const { state, propose } = leaderAt(LEVEL_MAX - 1);
    expect(propose(raiseOf(LEVEL_MAX))).toEqual(["lost"]);
    state.supportedLevel = LEVEL_MAX;
    expect(propose(raiseOf(LEVEL_MAX))).toEqual(["appended"]);
  });

  test("a migration raises the level without the support of all members, but a request cannot", () => {
    const { context, state, propose } = leaderAt(1);
    state.mandatoryLevel = LEVEL_MIN;
    expect(context.allows(raiseOf(LEVEL_MIN))).toBe(false);
    expect(propose(raiseOf(LEVEL_MIN))).toEqual(["appended"]);
    expect(propose(raiseOf(LEVEL_MAX))).toEqual(["lost"]);
  });
});
