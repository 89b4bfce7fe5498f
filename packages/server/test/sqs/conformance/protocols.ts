/** Conformance rows that apply to every action: wire protocols, errors, queue URLs and SDK retries. */
import assert from "node:assert/strict";
import type { SqsCaller } from "../sqs-caller.ts";
import { assertRejected, type Behaviour, ok, receive } from "./behaviour.ts";

async function xml(sqs: SqsCaller, parameters: Record<string, string>): Promise<string> {
  return (await sqs.query(parameters)).text;
}

export const PROTOCOLS: readonly Behaviour[] = [
  {
    action: "Every action",
    behaviour: "AWS JSON 1.0, or Query with XML (2012-11-05)",
    service: "detected per request, on any path",
    test: async (sqs) => {
      await sqs.createQueue("q");
      assert.match(await xml(sqs, { Action: "GetQueueUrl", QueueName: "q" }), /<QueueUrl>/);
      const { output } = await sqs.call("GetQueueUrl", { QueueName: "q" });
      assert.ok("QueueUrl" in output);
    },
  },
  {
    action: "Every action",
    behaviour: "an error in the JSON protocol",
    service: "`__type` has the shape name, and `x-amzn-query-error` has the Query protocol's code",
    test: async (sqs) => {
      const reply = await sqs.call("GetQueueUrl", { QueueName: "x" });
      assert.equal(reply.output["__type"], "com.amazonaws.sqs#QueueDoesNotExist");
      await assertRejected(reply, "AWS.SimpleQueueService.NonExistentQueue");
    },
  },
  {
    action: "Every action",
    behaviour: "the queue does not exist",
    service: "the two protocols have different error messages",
    test: async (sqs) => {
      const text = await xml(sqs, { Action: "GetQueueUrl", QueueName: "x" });
      assert.match(text, /The specified queue does not exist for this wsdl version\./);
      const reply = await sqs.call("GetQueueUrl", { QueueName: "x" });
      assert.equal(reply.output["message"], "The specified queue does not exist.");
    },
  },
  {
    action: "Every action",
    behaviour: "the queue does not exist and the request is also invalid",
    service: "the missing queue is reported",
    test: async (sqs) =>
      assertRejected(
        sqs.call("SendMessage", { QueueUrl: "x", MessageBody: "" }),
        "AWS.SimpleQueueService.NonExistentQueue",
      ),
  },
  {
    action: "Every action",
    behaviour: "the queue is given in the path, in a parameter, or in both",
    service: "the parameter takes precedence",
    test: async (sqs) => {
      await sqs.createQueue("a");
      await sqs.createQueue("b");
      const form = "Action=SendMessage&MessageBody=x";
      await sqs.query(form, { path: "/000000000000/a" });
      await sqs.query(`${form}&QueueUrl=b`, { path: "/000000000000/a" });
      assert.equal((await receive(sqs, "a")).length, 1);
      assert.equal((await receive(sqs, "b")).length, 1);
    },
  },
  {
    action: "Every action",
    behaviour: "the first use of a queue that was never created",
    service: "`AWS.SimpleQueueService.NonExistentQueue`",
    ours: "the same; with `createQueuesOnUse`, GetQueueUrl, SendMessage, SendMessageBatch and ReceiveMessage create it",
    test: async (sqs) =>
      assertRejected(sqs.sendMessage("q", "a"), "AWS.SimpleQueueService.NonExistentQueue"),
  },
  {
    action: "Every action",
    behaviour: "an unknown action",
    service: "`InvalidAction`",
    test: async (sqs) =>
      assertRejected(sqs.call("Dance", {}), "InvalidAction", "The action Dance is not valid"),
  },
  {
    action: "Every action",
    behaviour: "a Query request without an action on a queue's path",
    service: "404 and `<UnknownOperationException/>`",
    test: async (sqs) => {
      const reply = await sqs.query("", { method: "GET", path: "/000000000000/q" });
      assert.deepEqual([reply.status, reply.text], [404, "<UnknownOperationException/>\n"]);
    },
  },
  {
    action: "Every action",
    behaviour: "`Accept: application/json` on a Query request by `GET`",
    service:
      "a distinct JSON format: `messages` and `queueUrls` in lower case, maps as lists of `Name` and `Value`, `null` for absent members",
    ours: "the same format. The format of errors has not been verified against Amazon SQS; no SDK requests this format",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", "a");
      const get = async (query: string): Promise<unknown> =>
        JSON.parse(
          (await sqs.query(query, { method: "GET" }, { accept: "application/json" })).text,
        );
      const received = Object(await get("Action=ReceiveMessage&QueueUrl=q"));
      assert.equal(received.ReceiveMessageResponse.ReceiveMessageResult.messages[0].Body, "a");
      const empty = Object(await get("Action=ReceiveMessage&QueueUrl=q"));
      assert.equal(empty.ReceiveMessageResponse.ReceiveMessageResult.messages, null);
      const attributesQuery = "Action=GetQueueAttributes&QueueUrl=q&AttributeName=DelaySeconds";
      const shown = Object(await get(attributesQuery));
      assert.deepEqual(shown.GetQueueAttributesResponse.GetQueueAttributesResult, {
        Attributes: [{ Name: "DelaySeconds", Value: "0" }],
      });
      const missing = Object(await get("Action=GetQueueUrl&QueueName=x"));
      assert.equal(missing.Error.Code, "AWS.SimpleQueueService.NonExistentQueue");
      const { text } = await sqs.query("", { method: "GET", path: "/000000000000/q" });
      assert.equal(text, "<UnknownOperationException/>\n");
    },
  },
  {
    action: "Every action",
    behaviour: "a value that consists only of white space, in XML",
    service: "written as is; some clients treat it as formatting and drop it",
    ours: "wrapped in CDATA (`<![CDATA[ ]]>`), so that those clients keep it",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await sqs.sendMessage("q", " ");
      const text = await xml(sqs, { Action: "ReceiveMessage", QueueUrl: "q" });
      assert.match(text, /<Body><!\[CDATA\[ \]\]><\/Body>/);
    },
  },
  {
    action: "Every action",
    behaviour: "the host and account in a queue URL",
    service: "must match the queue's",
    ours: "are ignored, and a bare queue name also works: any node serves any queue",
    test: async (sqs) => {
      await sqs.createQueue("q");
      await ok(sqs, "GetQueueAttributes", { QueueUrl: "https://elsewhere/123456789012/q" });
      await ok(sqs, "GetQueueAttributes", { QueueUrl: "q" });
    },
  },
  {
    action: "Every action",
    behaviour: "queue URLs in responses",
    service: "use the region's host",
    ours: "use `sqsUrl` if it is set; otherwise the scheme and host of the request, or those that a proxy in `trustedProxies` reports in `Forwarded`, `X-Forwarded-Proto`, `X-Forwarded-Host` and `X-Forwarded-Prefix`",
    test: async (sqs) => {
      const forwarded = { "x-forwarded-host": "other.test", "x-forwarded-proto": "https" };
      const headers = { host: "queues.test", ...forwarded };
      const { output } = await sqs.call("CreateQueue", { QueueName: "q" }, headers);
      assert.equal(output["QueueUrl"], "http://queues.test/000000000000/q");
    },
  },
  {
    action: "Every action",
    behaviour: "an SDK retry (same `amz-sdk-invocation-id`)",
    service: "treated as a new call, so a message may be stored twice",
    ours: "an identical retry returns the original result, also after a failover: for 5 minutes for sends, and 60 seconds for other calls",
    test: async (sqs) => {
      await sqs.createQueue("q");
      const headers = { "amz-sdk-invocation-id": "one" };
      const send = () => sqs.call("SendMessage", { QueueUrl: "q", MessageBody: "a" }, headers);
      const first = await send();
      assert.deepEqual((await send()).output, first.output);
      assert.equal((await receive(sqs, "q")).length, 1);
    },
  },
];
