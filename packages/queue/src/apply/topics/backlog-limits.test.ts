/** Tests which backlogs hold up the follow-up messages for a topic. */
import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { queueId } from "../../format/ids.ts";
import { rulesOf } from "../../format/level-rules.ts";
import { Core } from "../../state/core.ts";
import { QueueState } from "../../state/queue.ts";
import { TopicState } from "../../state/topics/topic-state.ts";
import { refusesMessage } from "./backlog-limits.ts";

const GIB = 2 ** 30;

test.each([
  { level: 10, ownBytes: 0, isRefused: false },
  { level: 10, ownBytes: GIB, isRefused: true },
  { level: 9, ownBytes: 0, isRefused: true },
])("a follow-up message in a Raft group with a large backlog: %j", (row) => {
  const core = new Core(groupId(1));
  core.rules = rulesOf(row.level);
  core.backlogMemory.all = GIB;
  const queue = new QueueState(queueId(1));
  queue.topic = new TopicState();
  queue.topic.memory = { all: row.ownBytes, full: 0 };
  expect(refusesMessage(core, queue, { matches: new Uint8Array() }, true)).toBe(row.isRefused);
});
