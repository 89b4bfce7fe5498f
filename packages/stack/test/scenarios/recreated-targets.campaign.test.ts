/** Tests that a queue or topic does not inherit the deduplication keys of a deleted one with the same name. */
import { expect, test } from "vitest";
import { runScenario, type Scenario } from "./scenario.ts";

const NAME = "events";
const MESSAGE = { body: "m", key: "k" };

function callsAt({ app, stack }: Scenario, node: number, kind: string) {
  const client = app.client({ endpoints: [stack.urlOf(node)], discover: false });
  const isTopic = kind === "topic";
  return {
    create: () => (isTopic ? client.createTopic(NAME) : client.createQueue(NAME)),
    remove: () => (isTopic ? client.deleteTopic(NAME) : client.deleteQueue(NAME)),
    send: () => (isTopic ? client.topic(NAME).publish(MESSAGE) : client.queue(NAME).send(MESSAGE)),
  };
}

// After five minutes, the leader finds the key in its archive and not in the replicated state.
test.each([8_000, 300_000])(
  "an edge publishes a key to a topic that is recreated %i ms later",
  (ms) =>
    runScenario(
      async (scenario) => {
        const { create, remove, send } = callsAt(scenario, 1, "topic");
        await create();
        const first = await send();
        await remove();
        await scenario.app.sleep(ms);
        await create();
        const second = await send();
        expect(second.messageId).not.toBe(first.messageId);
        expect((await send()).messageId).toBe(second.messageId);
      },
      { edges: 1 },
    ),
);

test.each(["queue", "topic"])(
  "a node that has missed the recreation of a %s stores a key again",
  (kind) =>
    runScenario(async (scenario) => {
      const { stack, app } = scenario;
      const { create, remove } = callsAt(scenario, 1, kind);
      const { send } = callsAt(scenario, 3, kind);
      await create();
      const first = await send();
      await app.sleep(1_000);
      stack.links.separate([1, 2], [3]);
      await remove();
      await create();
      const second = send();
      await app.sleep(20);
      stack.links.heal();
      expect((await second).messageId).not.toBe(first.messageId);
    }),
);
