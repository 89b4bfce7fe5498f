/** Tests that both AWS protocols tell the requests of workers from new work. */
import { expect, test } from "vitest";
import { awsRequestKind } from "./request-kind.ts";

test.each([
  ["AmazonSQS.SendMessage", "{}", "send"],
  ["AmazonSQS.SendMessage", '{"MessageAttributes":{"kqueuey.completes":{}}}', "completion"],
  ["AmazonSQS.DeleteMessageBatch", "{}", "lease"],
  ["AmazonSQS.GetQueueUrl", "{}", "other"],
  [undefined, "Version=2010-03-31&Action=Publish", "send"],
  [undefined, "Action=ChangeMessageVisibility", "lease"],
  [undefined, "Action=ReceiveMessage", "receive"],
  [undefined, "", "operator"],
])("the target %s with the body %s is of kind %s", (target, body, kind) => {
  const head = { method: "POST", path: "/", query: "", header: () => target };
  expect(awsRequestKind(head, Buffer.from(body))).toBe(kind);
});
