/** Tests that the commands name the subscriptions that drop undeliverable copies, and renew them. */
import { KQueueyError } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";

const FILE = `queues:
  billing:
topics:
  orders:
    subscriptions:
      billing: { envelope: true }
`;
const ARN = "arn:aws:sqs:us-east-1:000000000000";

/** Subscribes `billing` through the SNS API. The commands cannot tell that from a subscription of release 1.3.0. */
async function setUpDropping(attributes: Record<string, string> = {}) {
  const cli = setUp({ readFile: () => Buffer.from(FILE) });
  const client = await cli.client("billing", "failed");
  await client.createTopic("orders");
  const form = new URLSearchParams({
    Action: "Subscribe",
    Version: "2010-03-31",
    TopicArn: `${ARN.replace("sqs", "sns")}:orders`,
    Protocol: "sqs",
    Endpoint: `${ARN}:billing`,
  });
  for (const [at, [name, value]] of Object.entries(attributes).entries()) {
    form.set(`Attributes.entry.${at + 1}.key`, name);
    form.set(`Attributes.entry.${at + 1}.value`, value);
  }
  const { response } = await (await cli.cluster()).sqs.requestHandler.handle({
    method: "POST",
    protocol: "http:",
    hostname: "kqueuey.test",
    path: "/",
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: form.toString(),
  });
  expect(response.statusCode).toBe(200);
  const describe = async () => (await client.describeTopic("orders")).subscriptions[0];
  return { ...cli, describe };
}

test("apply renews a declared subscription whose settings are unchanged, and only once", async () => {
  const { run, describe } = await setUpDropping();
  const change =
    "subscription of queue billing to topic orders\n  undeliverable copies: dropped -> kept\n";
  expect((await run("apply", "q.yaml", "--dry-run")).out).toContain(`would update ${change}`);
  expect(await describe()).toMatchObject({ keepsCopies: false });
  expect(await run("apply", "q.yaml")).toMatchObject({
    out: expect.stringContaining(`updated ${change}`),
    err: "",
  });
  expect(await describe()).toMatchObject({ keepsCopies: true });
  expect((await run("apply", "q.yaml")).out).toContain("0 created, 0 updated");
});

test("apply succeeds with a warning if its key may not renew a subscription", async () => {
  const { run, spy } = await setUpDropping();
  spy.beforeCall = (method) => {
    if (method === "subscribe") throw new KQueueyError("ACCESS_DENIED", "denied");
  };
  expect(await run("apply", "q.yaml")).toMatchObject({
    code: 0,
    out: expect.stringContaining("0 updated"),
    err: expect.stringContaining("queue billing to topic orders still drops the copies"),
  });
});

test("doctor and topic show name a subscription that drops copies, until the printed command has renewed it", async () => {
  const { run, spy, describe } = await setUpDropping({
    FilterPolicy: '{"kind":["paid"]}',
    RedrivePolicy: JSON.stringify({ deadLetterTargetArn: `${ARN}:failed` }),
  });
  spy.stubStatus([{}]);
  const before = await describe();
  expect((await run("doctor")).out).toMatch(
    /^NOTE +topics .* drop the copies .*: billing of topic orders\n.*kqueuey topic show orders$/m,
  );
  const [, command = ""] =
    /^ {2}kqueuey (.*)$/m.exec((await run("topic", "show", "orders")).out) ?? [];
  expect((await run(...command.replaceAll("'", "").split(" "))).code).toBe(0);
  expect(await describe()).toEqual({ ...before, keepsCopies: true });
  for (const line of ["doctor", "topic show orders"])
    expect((await run(...line.split(" "))).out).not.toContain("drop the copies");
});
