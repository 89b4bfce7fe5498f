/** Tests that a watch reports only messages that the following receive can get. Otherwise the two repeat endlessly. */
import { monotonic } from "@kqueuey/base";
import { NO_REQUEST_ID } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { QUEUE, ReceiveHarness } from "../../test/receive-harness.ts";
import type { EngineReply } from "../api/engine-request.ts";

test("a queue that has not yet learned that it is a partition reports a send only after storing it", () => {
  const harness = new ReceiveHarness();
  harness.receive([], { requestId: NO_REQUEST_ID });
  harness.commit();
  harness.send([]);
  const replies: EngineReply[] = [];
  harness.receives.watch(QUEUE, {
    ticket: { reply: (reply) => replies.push(reply), cancelled: false, origin: 0, receive: 0 },
    untilMs: 10_000,
    polls: 1,
    workers: 1,
  });
  expect(replies).toEqual([]);

  harness.commit();
  harness.receives.markWoken(QUEUE);
  harness.receives.wake(monotonic(0));
  expect(replies).toEqual([{ kind: "watched", receivable: 1 }]);
});
