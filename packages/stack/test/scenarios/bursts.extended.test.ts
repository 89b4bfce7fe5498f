/** Tests bursts and sustained overload at a leader that stores about 25 sends per second, with the production waits. */
import { NEW_WORK_WAITS } from "@kqueuey/base";
import { HEALTHY_NETWORK } from "@kqueuey/sim";
import { expect, test } from "vitest";
import { runScenario, type Scenario } from "./scenario.ts";

const SLOW_LEADERS = {
  hasLowCapacity: true,
  waits: NEW_WORK_WAITS,
  network: { ...HEALTHY_NETWORK, delayMs: { from: 19, to: 19 } },
};
/** The leader needs about four seconds for these sends. */
const BURST = 100;
const QUEUE_URL = "/000000000000/jobs";
const TOPIC_ARN = "arn:aws:sns:us-east-1:000000000000:events";

/** Each function makes one call without a retry, and resolves to its HTTP status. */
const SENDERS = {
  SQS: async ({ app }, node) =>
    (await app.sqs("SendMessage", { QueueUrl: QUEUE_URL, MessageBody: "x" }, { node })).status,
  SNS: async ({ app }, node) =>
    (await app.sns("Publish", { TopicArn: TOPIC_ARN, Message: "x" }, { node })).status,
  "the native API": async (scenario, node) =>
    (await scenario.call(node, "Send", { queue: "jobs", messages: [{ text: "x" }] })).status,
} satisfies Record<string, (scenario: Scenario, node: number) => Promise<number>>;

const PATHS = [
  { path: "at the leader", isForwarded: false, edges: 0 },
  { path: "through a follower", isForwarded: true, edges: 0 },
  { path: "through a follower's edge", isForwarded: true, edges: 1 },
];

async function createQueue(scenario: Scenario): Promise<void> {
  await scenario.app.client().createQueue("jobs");
  await scenario.untilHealthy();
}

test.each(PATHS)("a burst is stored $path, over every API", ({ isForwarded, edges }) => {
  let streamAttempts = 0;
  const onCall = (operation: string) => () => {
    if (operation.startsWith("send")) streamAttempts += 1;
  };
  return runScenario(
    async (scenario) => {
      const { app, stack } = scenario;
      await createQueue(scenario);
      const admin = app.client();
      await admin.createTopic("events");
      await admin.topic("events").subscribe("jobs");
      const leader = await scenario.leaderOf("jobs");
      const node = isForwarded ? scenario.otherThan(leader) : leader;
      for (const [api, send] of Object.entries(SENDERS)) {
        const statuses = await Promise.all(
          Array.from({ length: BURST }, () => send(scenario, node)),
        );
        expect(new Set(statuses), api).toEqual(new Set([200]));
      }

      // A client combines its own sends and retries a refusal, so each send has its own client and is counted.
      streamAttempts = 0;
      const options = { endpoints: [stack.urlOf(node)], discover: false };
      await Promise.all(
        Array.from({ length: BURST }, () => app.client(options).queue("jobs").send("x")),
      );
      expect(streamAttempts).toBe(BURST);
      expect(await admin.describeQueue("jobs")).toMatchObject({ available: 4 * BURST });
    },
    { ...SLOW_LEADERS, edges, onCall },
  );
});

test("sends at five times a leader's capacity all get a response within two seconds", () =>
  runScenario(async (scenario) => {
    const { app, stack } = scenario;
    await createQueue(scenario);
    const node = scenario.otherThan(await scenario.leaderOf("jobs"));
    const send = async () => {
      const sentMs = stack.nowMs;
      const status = await SENDERS["the native API"](scenario, node);
      return { status, waitedMs: stack.nowMs - sentMs };
    };
    const sends: ReturnType<typeof send>[] = [];
    for (let atMs = 0; atMs < 4_000; atMs += 8) {
      sends.push(send());
      await app.sleep(8);
    }
    const responses = await Promise.all(sends);
    expect(new Set(responses.map(({ status }) => status))).toEqual(new Set([200, 429]));
    expect(Math.max(...responses.map(({ waitedMs }) => waitedMs))).toBeLessThan(2_000);
    const available = responses.filter(({ status }) => status === 200).length;
    expect(available).toBeGreaterThan(90);
    expect(await app.client().describeQueue("jobs")).toMatchObject({ available });
  }, SLOW_LEADERS));
