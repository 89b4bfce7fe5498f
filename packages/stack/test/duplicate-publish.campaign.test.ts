/** Tests that the result of a duplicate publish does not depend on an edge's cache of the topic. */
import { expect, test } from "vitest";
import { simulate } from "../src/cluster/stack-cluster.ts";

test.each(["", ".fifo"])(
  "a duplicate publish to events%s counts the current subscriptions",
  (suffix) =>
    simulate({ edges: 1 }, async (stack) => {
      const client = stack.spawn("app").client();
      await client.createQueue("jobs");
      await client.createTopic(`events${suffix}`);
      const topic = client.topic(`events${suffix}`);
      const message = { body: "text", key: "key", groupId: "group" };
      expect(await topic.publish(message)).toMatchObject({ matched: 0 });
      await topic.subscribe("jobs");
      expect(await topic.publish(message)).toMatchObject({ duplicate: true, matched: 1 });
    }),
);
