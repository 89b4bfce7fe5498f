/**
 * Conformance rows for invalid requests, with the exact error code and message, because clients compare both. Each row
 * is tested in the JSON and the Query protocol.
 */
import assert from "node:assert/strict";
import { queryForm } from "../query-form.ts";
import type { SqsCaller } from "../sqs-caller.ts";
import { ARN, type Behaviour, redriveTo } from "./behaviour.ts";

interface InvalidRequest {
  readonly action: string;
  /** The situation, as a short phrase. */
  readonly situation: string;
  readonly input: Readonly<Record<string, unknown>>;
  readonly code: string;
  readonly message: string;
  /** Defaults to 400. */
  readonly status?: number;
}

const INVALID = "InvalidParameterValue";
const MISSING = "MissingParameter";
const NAME = "InvalidAttributeName";
const VALUE = "InvalidAttributeValue";
const q = { QueueUrl: "q" };
const statementBase = { Effect: "Allow", Principal: "*", Action: "sqs:SendMessage" };
const grant = { AWSAccountIds: ["111111111111"], Actions: ["SendMessage"] };

function attribute(name: string, value: string): InvalidRequest["input"] {
  return { ...q, Attributes: { [name]: value } };
}

function policy(situation: string, statement: unknown): InvalidRequest {
  return {
    action: "SetQueueAttributes",
    situation: `a \`Policy\` ${situation}`,
    input: attribute("Policy", JSON.stringify({ Statement: statement })),
    code: VALUE,
    message: "Invalid value for the parameter Policy.",
  };
}

function outOfRange(name: string, value: string): InvalidRequest {
  return {
    action: "SetQueueAttributes",
    situation: `\`${name}\` of ${value}`,
    input: attribute(name, value),
    code: VALUE,
    message: `Invalid value for the parameter ${name}.`,
  };
}

function redrive(situation: string, text: string, reason: string): InvalidRequest {
  return {
    action: "SetQueueAttributes",
    situation: `a \`RedrivePolicy\` ${situation}`,
    input: attribute("RedrivePolicy", text),
    code: INVALID,
    message: `Value ${text} for parameter RedrivePolicy is invalid. Reason: ${reason}`,
  };
}

function tag(situation: string, tags: Record<string, string>, message: string): InvalidRequest {
  return {
    action: "TagQueue",
    situation,
    input: { ...q, Tags: tags },
    code: INVALID,
    message,
  };
}

const TAG_KEYS = "Tag keys must be between 1 and 128 characters in length.";

const INVALID_REQUESTS: readonly InvalidRequest[] = [
  {
    action: "Every action",
    situation: "a queue URL with only a host",
    input: { QueueUrl: "http://nowhere" },
    code: "AWS.SimpleQueueService.NonExistentQueue",
    message: "The specified queue does not exist.",
  },
  outOfRange("DelaySeconds", "901"),
  outOfRange("MaximumMessageSize", "1023"),
  outOfRange("MessageRetentionPeriod", "59"),
  outOfRange("ReceiveMessageWaitTimeSeconds", "21"),
  outOfRange("VisibilityTimeout", "43201"),
  outOfRange("KmsDataKeyReusePeriodSeconds", "59"),
  {
    action: "SetQueueAttributes",
    situation: "a read-only attribute",
    input: attribute("QueueArn", `${ARN}:r`),
    code: NAME,
    message: "Unknown Attribute QueueArn.",
  },
  {
    action: "SetQueueAttributes",
    situation: "no attributes",
    input: { ...q, Attributes: {} },
    code: MISSING,
    message: "The request must contain the parameter Attribute.Name.",
  },
  policy("without statements", []),
  policy("whose effect is neither `Allow` nor `Deny`", { ...statementBase, Effect: "Maybe" }),
  policy("with an action of another service", { ...statementBase, Action: "s3:PutObject" }),
  redrive(
    "without `maxReceiveCount`",
    JSON.stringify({ deadLetterTargetArn: `${ARN}:q` }),
    "Redrive policy does not contain mandatory attribute: maxReceiveCount.",
  ),
  redrive(
    "without `deadLetterTargetArn`",
    JSON.stringify({ maxReceiveCount: 1 }),
    "Redrive policy does not contain mandatory attribute: deadLetterTargetArn.",
  ),
  redrive(
    "with a `maxReceiveCount` of 1,001",
    redriveTo("q", 1_001),
    "Invalid value for maxReceiveCount: 1001, valid values are from 1 to 1000 both inclusive.",
  ),
  {
    action: "SetQueueAttributes",
    situation: "a `RedriveAllowPolicy` of `byQueue` without queues",
    input: attribute("RedriveAllowPolicy", '{"redrivePermission":"byQueue"}'),
    code: INVALID,
    message:
      'Value {"redrivePermission":"byQueue"} for parameter RedriveAllowPolicy is invalid. Reason: Amazon SQS can\'t create the redrive allow policy. When you specify the byQueue permission type, you must also specify one or more sourceQueueArns values.',
  },
  {
    action: "ListQueues",
    situation: "`MaxResults` of 1,001",
    input: { MaxResults: 1_001 },
    code: INVALID,
    message:
      "Value for parameter MaxResults is invalid. Reason: MaxResults must be an integer between 1 and 1000.",
  },
  tag("a key of 129 characters", { ["k".repeat(129)]: "" }, TAG_KEYS),
  tag(
    "a value of 257 characters",
    { k: "v".repeat(257) },
    "Tag values must be between 0 and 256 characters in length.",
  ),
  tag(
    "a key that begins with `aws:`",
    { "aws:k": "" },
    "Caller is an end user and not allowed to mutate system tags",
  ),
  {
    action: "UntagQueue",
    situation: "an empty list of keys",
    input: { ...q, TagKeys: [] },
    code: INVALID,
    message: TAG_KEYS,
  },
  {
    action: "AddPermission",
    situation: "an unknown action",
    input: { ...q, ...grant, Label: "l", Actions: ["Dance"] },
    code: INVALID,
    message:
      "Value SQS:Dance for parameter ActionName is invalid. Reason: Please refer to the appropriate WSDL for a list of valid actions.",
  },
  {
    action: "SendMessage",
    situation: "an empty body",
    input: { ...q, MessageBody: "" },
    code: MISSING,
    message: "The request must contain the parameter MessageBody.",
  },
  {
    action: "SendMessage",
    situation: "`DelaySeconds` of 901",
    input: { ...q, MessageBody: "a", DelaySeconds: 901 },
    code: INVALID,
    message:
      "Value 901 for parameter DelaySeconds is invalid. Reason: DelaySeconds must be >= 0 and <= 900.",
  },
  {
    action: "SendMessage",
    situation: "an attribute with an empty value",
    input: {
      ...q,
      MessageBody: "a",
      MessageAttributes: { n: { DataType: "String", StringValue: "" } },
    },
    code: INVALID,
    message: "Message (user) attribute 'n' must contain a non-empty value of type 'String'.",
  },
  {
    action: "SendMessage",
    situation: "`MessageDeduplicationId` on a standard queue",
    input: { ...q, MessageBody: "a", MessageDeduplicationId: "d" },
    code: INVALID,
    message:
      "Value d for parameter MessageDeduplicationId is invalid. Reason: The request includes a parameter that is not valid for this queue type.",
  },
  {
    action: "ChangeMessageVisibility",
    situation: "`VisibilityTimeout` of 43,201",
    input: { ...q, ReceiptHandle: "x", VisibilityTimeout: 43_201 },
    code: INVALID,
    message:
      "Value 43201 for parameter VisibilityTimeout is invalid. Reason: VisibilityTimeout must be an integer between 0 and 43200.",
  },
  {
    action: "StartMessageMoveTask",
    situation: "a source queue that does not exist",
    input: { SourceArn: `${ARN}:x` },
    status: 404,
    code: "ResourceNotFoundException",
    message: "The resource that you specified for the SourceArn parameter doesn't exist.",
  },
  {
    action: "ListMessageMoveTasks",
    situation: "`MaxResults` of 11",
    input: { SourceArn: `${ARN}:q`, MaxResults: 11 },
    code: INVALID,
    message:
      "Value for parameter MaxResults is invalid. Reason: You must enter a number that's between 1 and 10.",
  },
];

export const REJECTIONS: readonly Behaviour[] = INVALID_REQUESTS.map((request) => ({
  action: request.action,
  behaviour: request.situation,
  service: `\`${request.code}\`: ${request.message}`,
  test: (sqs) => assertRejectedInBothProtocols(sqs, request),
}));

async function assertRejectedInBothProtocols(
  sqs: SqsCaller,
  request: InvalidRequest,
): Promise<void> {
  const { input, code, message, status = 400 } = request;
  const action = request.action === "Every action" ? "GetQueueAttributes" : request.action;
  await sqs.createQueue("q");
  const json = await sqs.call(action, input);
  const header = json.headers["x-amzn-query-error"];
  assert.deepEqual(
    [json.status, header, json.output["message"]],
    [status, `${code};Sender`, message],
  );
  const xml = await sqs.query(queryForm(action, input));
  assert.equal(xml.status, status);
  assert.ok(xml.text.includes(`<Code>${code}</Code>`), xml.text);
  const text = /<Message>(.*)<\/Message>/.exec(xml.text)?.[1]?.replaceAll("&quot;", '"');
  const unescaped = text
    ?.replaceAll("&gt;", ">")
    .replaceAll("&lt;", "<")
    .replace(" for this wsdl version", "");
  assert.equal(unescaped, message);
}
