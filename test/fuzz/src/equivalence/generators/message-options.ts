/** Generates the scenarios for long delays and keys. They assert their rule, which one node must obey too. */
import { strictEqual } from "node:assert";
import { callText, step } from "../step.ts";
import { DURATIONS, ROUND_MS } from "../timing.ts";
import type { Generator } from "./choices.ts";
import { endRound } from "./inspection.ts";

/** The number of rounds after which the shortest retention period has ended. */
const RETENTION_ROUNDS = 8;

/** The generators of these scenarios. */
export const OPTION_GENERATORS = {
  cancelledKey: {
    weight: 2,
    needs: ["keys"],
    generate(choices) {
      const { name } = choices.source();
      const [first, second] = [choices.newLabel(), choices.newLabel()];
      const options = { key: `clé ${first}`, groupId: "Müller & Co" };
      return [
        step(callText("sendCancelAndSendAgain", name, options), async (caller) => {
          const queue = caller.queue(name);
          await queue.send({ body: first, ...options });
          const outcome = await queue.cancel({ key: options.key });
          // The response to a retry would not say whether the message is a duplicate.
          await caller.deployment.avoidFailures();
          const { duplicate = false } = await queue.send({ body: second, ...options });
          strictEqual(duplicate, outcome !== "cancelled");
          return outcome;
        }),
      ];
    },
  },
  delayBeyondRetention: {
    weight: 1,
    needs: ["delays", "retention"],
    generate(choices) {
      const name = `reminders-${choices.newLabel()}`;
      const delayMs = RETENTION_ROUNDS * ROUND_MS + DURATIONS.delay[0];
      return [
        step(callText("createQueueAndSend", name, { delayMs }), async (caller) => {
          await caller.client.createQueue(name, {
            attributes: { retentionMs: DURATIONS.retention[0] },
          });
          await caller.queue(name).send({ body: "reminder", delayMs });
        }),
        endRound(RETENTION_ROUNDS + 1),
        step(callText("expectOneMessageAndDelete", name), async ({ client }) => {
          const { available, delayed } = await client.describeQueue(name);
          strictEqual(available + delayed, 1);
          await client.deleteQueue(name);
          return available;
        }),
      ];
    },
  },
} satisfies Record<string, Generator>;
