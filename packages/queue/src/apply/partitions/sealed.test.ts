/** Tests which new messages may be stored in the partition of an existing message. */

import { groupId } from "@kqueuey/base";
import { expect, test } from "vitest";
import { queueId } from "../../format/ids.ts";
import { Core } from "../../state/core.ts";
import { FifoState } from "../../state/order/fifo-state.ts";
import { QueueState } from "../../state/queue.ts";
import { appendMessage, openPage } from "../messages/state-transitions.ts";
import { sharesRoute } from "./sealed.ts";

// The new message has no group, because the comparison of groups would reject one in a FIFO queue in any case.
test.each([
  ["standard", true],
  ["FIFO", false],
])("whether a message without routing keys may stay in a %s partition is %s", (kind, mayStay) => {
  const core = new Core(groupId(0));
  core.now = 1_000;
  const queue = new QueueState(queueId(1));
  if (kind === "FIFO") queue.fifo = new FifoState(core, queue.id);
  core.addQueue(queue);
  const page = openPage(core, queue, 1, 1);
  const position = appendMessage(core, page, { entry: 1, offset: 1, sizeClass: 1 });
  expect(sharesRoute({ page, position }, {})).toBe(mayStay);
});
