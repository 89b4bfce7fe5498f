/** Tests the SQS Query protocol, whose requests are form parameters and whose responses are XML. */
import { encodeUtf8 } from "@kqueuey/base";
import { beforeEach, describe, expect, test } from "vitest";
import { QUEUES_URL, SqsCaller, type SqsReply } from "../../../../test/sqs/sqs-caller.ts";

const ID = "00000000-0000-4000-8000-0000000000aa";
const XMLNS = 'xmlns="http://queue.amazonaws.com/doc/2012-11-05/"';

let sqs: SqsCaller;
let url: string;

beforeEach(async () => {
  sqs = new SqsCaller();
  url = await sqs.createQueue("q");
});

async function call(action: string, parameters: Record<string, string> = {}): Promise<SqsReply> {
  return sqs.query({ Action: action, Version: "2012-11-05", ...parameters });
}

/** Calls an action and returns the content of its result element, or undefined if there is none. */
async function result(action: string, parameters = {}): Promise<string | undefined> {
  const { text } = await call(action, parameters);
  return resultOf(action, text);
}

function resultOf(action: string, text: string): string | undefined {
  const head = `<?xml version="1.0"?><${action}Response ${XMLNS}>`;
  const tail = `<ResponseMetadata><RequestId>${ID}</RequestId></ResponseMetadata></${action}Response>`;
  if (!text.startsWith(head) || !text.endsWith(tail)) throw new Error(text);
  const content = text.slice(head.length, text.length - tail.length);
  if (content === "") return undefined;
  if (content === `<${action}Result/>`) return "";
  return content.slice(`<${action}Result>`.length, -`</${action}Result>`.length);
}

/** Masks ids, digests and receipt handles, which other tests cover. */
function masked(xml: string | undefined): string | undefined {
  return xml
    ?.replace(/\b[0-9a-f]{8}-[0-9a-f-]{27}\b/g, "ID")
    .replace(/\b[0-9a-f]{32}\b/g, "MD5")
    .replace(/(?<=<ReceiptHandle>)[^<]+/g, "HANDLE");
}

function errorXml(type: string, code: string, message: string): string {
  return `<?xml version="1.0"?><ErrorResponse ${XMLNS}><Error><Type>${type}</Type><Code>${code}</Code><Message>${message}</Message><Detail/></Error><RequestId>${ID}</RequestId></ErrorResponse>`;
}

describe("Query protocol requests", () => {
  test("a form request gets an XML response with the request id", async () => {
    const reply = await call("GetQueueUrl", { QueueName: "q" });
    expect(reply.status).toBe(200);
    expect(reply.headers).toEqual({ "Content-Type": "text/xml", "x-amzn-RequestId": ID });
    expect(resultOf("GetQueueUrl", reply.text)).toBe(`<QueueUrl>${url}</QueueUrl>`);
  });

  test("a form request uses the Query protocol even if it has an X-Amz-Target header", async () => {
    const headers = { "x-amz-target": "AmazonSQS.ListQueues" };
    const reply = await sqs.query("Action=GetQueueUrl&QueueName=q", {}, headers);
    expect(resultOf("GetQueueUrl", reply.text)).toBe(`<QueueUrl>${url}</QueueUrl>`);
  });

  test("a GET request takes its parameters from the query string", async () => {
    const reply = await sqs.query("Action=GetQueueUrl&QueueName=q", { method: "GET" });
    expect(resultOf("GetQueueUrl", reply.text)).toBe(`<QueueUrl>${url}</QueueUrl>`);
  });

  test("a POST request also reads the query string, and form parameters take precedence", async () => {
    const reply = await sqs.query("QueueName=q", {
      query: "Action=GetQueueUrl&QueueName=other",
    });
    expect(resultOf("GetQueueUrl", reply.text)).toBe(`<QueueUrl>${url}</QueueUrl>`);
  });

  test.each([
    "/000000000000/q",
    "/000000000000/q/",
    "//000000000000//q",
    "/queue/eu-west-1/000000000000/q",
    "/q",
  ])("the queue is taken from the request path %s", async (path) => {
    const reply = await sqs.query("Action=SendMessage&MessageBody=test", { path });
    expect(resultOf("SendMessage", reply.text)).toContain("<MessageId>");
  });

  test("QueueUrl takes precedence over the request path", async () => {
    await sqs.createQueue("other");
    const parameters = { Action: "SendMessage", QueueUrl: `${QUEUES_URL}/other`, MessageBody: "x" };
    await sqs.query(parameters, { path: "/000000000000/q" });
    expect((await sqs.call("ReceiveMessage", { QueueUrl: url })).text).toBe("{}");
    expect((await sqs.call("ReceiveMessage", { QueueUrl: "other" })).text).toContain("x");
  });

  test("a request with neither QueueUrl nor a queue path fails with MissingParameter", async () => {
    const message = "The request must contain the parameter QueueUrl.";
    const reply = await call("PurgeQueue");
    expect(reply.text).toBe(errorXml("Sender", "MissingParameter", message));
  });

  test.each(["CreateQueue", "ListQueues"])("%s is rejected on a queue's path", async (action) => {
    const reply = await sqs.query(`Action=${action}&QueueName=x`, { path: "/000000000000/q" });
    expect([reply.status, reply.text]).toEqual([
      400,
      errorXml("Sender", "InvalidAction", `The action ${action} is not valid for this endpoint.`),
    ]);
  });

  test("GetQueueUrl is accepted on another queue's path", async () => {
    await sqs.createQueue("other");
    const reply = await sqs.query("Action=GetQueueUrl&QueueName=other", {
      path: "/000000000000/q",
    });
    expect(resultOf("GetQueueUrl", reply.text)).toBe(`<QueueUrl>${QUEUES_URL}/other</QueueUrl>`);
  });

  test.each([
    ["CreateQueue", "QueueName=new&Attribute.Name=DelaySeconds&Attribute.Value=901"],
    ["ListQueues", "MaxResults=1001"],
    ["ListMessageMoveTasks", "MaxResults=11&SourceArn=a"],
  ])(
    "%s behind a proxy's path prefix reports its validation error instead of treating the path as a queue",
    async (action, parameters) => {
      const reply = await sqs.query(`Action=${action}&${parameters}`, { path: "/queues/" });
      expect(reply.text).toMatch(/<Code>Invalid(?:AttributeValue|ParameterValue)<.Code>/);
    },
  );

  test("an unknown action is named in the error, with XML escaping", async () => {
    const reply = await call("<Dance>");
    const message = "The action &lt;Dance&gt; is not valid for this endpoint.";
    expect([reply.status, reply.text]).toEqual([400, errorXml("Sender", "InvalidAction", message)]);
  });

  test.each(["GET", "POST"])(
    "a %s request to a queue's path without an Action returns 404",
    async (method) => {
      const line = { method, path: "/000000000000/q" };
      const reply = await sqs.query("", line, { accept: "application/json" });
      expect([reply.status, reply.text]).toEqual([404, "<UnknownOperationException/>\n"]);
    },
  );

  test("parameters decode + as a space and %XX as UTF-8, and empty pairs are skipped", async () => {
    const form = `Action=SendMessage&&QueueUrl=q&MessageBody=a+b%2B%E4%BD%A0%26%3D`;
    expect((await sqs.query(form)).status).toBe(200);
    const { output } = await sqs.call("ReceiveMessage", { QueueUrl: url });
    expect(output["Messages"]).toMatchObject([{ Body: "a b+你&=" }]);
  });

  test.each(["Action=ListQueues&x=%FF", "Action=ListQueues&x=%", "Action=ListQueues&%ED%A0%80=x"])(
    "the form %s is rejected as malformed",
    async (form) => {
      const reply = await sqs.query(form);
      const message = "A parameter is not percent-encoded UTF-8.";
      expect([reply.status, reply.text]).toEqual([
        400,
        errorXml("Sender", "MalformedInput", message),
      ]);
    },
  );

  test("a form body that is not valid UTF-8 is rejected as malformed", async () => {
    const reply = await sqs.send(new Uint8Array([0x41, 0xff]), {
      "content-type": "application/x-www-form-urlencoded",
    });
    expect(reply.text).toContain("<Code>MalformedInput</Code>");
  });

  test("too many parameters, or a parameter name with too many parts, is rejected", async () => {
    const many = `Action=ListQueues${"&a".repeat(65_536)}`;
    expect((await sqs.query(many)).text).toContain("too many parameters");
    expect((await sqs.query(`Action=ListQueues${"&a".repeat(65_535)}`)).status).toBe(200);
    const deep = `Action=ListQueues&${"a.".repeat(10)}a=1`;
    expect((await sqs.query(deep)).text).toContain("too many parts");
    expect((await sqs.query(`Action=ListQueues&${"a.".repeat(9)}a=1`)).status).toBe(200);
  });

  test("names such as __proto__ are treated as ordinary parameter names", async () => {
    const form = "Action=ListQueues&__proto__=x&constructor.prototype=y&toString=z";
    expect((await sqs.query(form)).status).toBe(200);
    const message = "Unknown Attribute __proto__.";
    const created = await call("CreateQueue", {
      QueueName: "r",
      "Attribute.1.Name": "__proto__",
      "Attribute.1.Value": "1",
    });
    expect(created.text).toBe(errorXml("Sender", "InvalidAttributeName", message));
  });
});

describe("Query protocol lists and maps", () => {
  async function attributesOf(parameters: Record<string, string>): Promise<string | undefined> {
    return result("GetQueueAttributes", { QueueUrl: "q", ...parameters });
  }
  const both =
    "<Attribute><Name>DelaySeconds</Name><Value>0</Value></Attribute><Attribute><Name>VisibilityTimeout</Name><Value>30</Value></Attribute>";

  test.each([
    [{ "AttributeName.1": "DelaySeconds", "AttributeName.2": "VisibilityTimeout" }],
    [{ "AttributeName.10": "VisibilityTimeout", "AttributeName.9": "DelaySeconds" }],
    [{ "AttributeNames.1": "DelaySeconds", "AttributeNames.2": "VisibilityTimeout" }],
    [
      {
        "AttributeNames.member.1": "DelaySeconds",
        "AttributeNames.member.2": "VisibilityTimeout",
      },
    ],
  ])("a list can be given as %j", async (parameters) => {
    expect(await attributesOf(parameters)).toBe(both);
  });

  test("a single list item needs no index, and an empty value is an empty list", async () => {
    expect(await attributesOf({ AttributeName: "DelaySeconds" })).toBe(
      "<Attribute><Name>DelaySeconds</Name><Value>0</Value></Attribute>",
    );
    expect(await attributesOf({ AttributeName: "" })).toBe("");
    expect(await attributesOf({ AttributeNames: "" })).toBe("");
    expect(await attributesOf({})).toBe("");
  });

  test.each([
    [{ "Attribute.1.Name": "DelaySeconds", "Attribute.1.Value": "7" }],
    [{ "Attribute.Name": "DelaySeconds", "Attribute.Value": "7" }],
    [{ "Attributes.1.Name": "DelaySeconds", "Attributes.1.Value": "7" }],
    [{ "Attributes.entry.1.key": "DelaySeconds", "Attributes.entry.1.value": "7" }],
  ])("a map can be given as %j", async (parameters) => {
    expect(await result("SetQueueAttributes", { QueueUrl: "q", ...parameters })).toBeUndefined();
    expect(await attributesOf({ AttributeName: "DelaySeconds" })).toContain("<Value>7</Value>");
  });

  test("a map entry needs a unique name, and a missing value is the empty string", async () => {
    const set = (parameters: Record<string, string>): Promise<SqsReply> =>
      call("SetQueueAttributes", { QueueUrl: "q", ...parameters });
    expect((await set({ "Attribute.1.Value": "7" })).text).toBe(
      errorXml(
        "Sender",
        "MissingParameter",
        "The request must contain the parameter Attribute.Name.",
      ),
    );
    expect((await set({ "Attribute.1.Name": "Policy" })).status).toBe(200);
    const twice = { "Attribute.1.Name": "Policy", "Attribute.2.Name": "Policy" };
    expect((await set(twice)).text).toContain("Attribute contains the same Name twice.");
  });

  test("an empty batch fails with EmptyBatchRequest in every spelling", async () => {
    const message = "There should be at least one SendMessageBatchRequestEntry in the request.";
    const expected = errorXml("Sender", "AWS.SimpleQueueService.EmptyBatchRequest", message);
    for (const parameters of [{}, { Entries: "" }, { SendMessageBatchRequestEntry: "" }]) {
      const reply = await call("SendMessageBatch", { QueueUrl: "q", ...parameters });
      expect(reply.text).toBe(expected);
    }
  });
});

describe("Query protocol responses", () => {
  test("an action without output has no result element", async () => {
    expect(await result("PurgeQueue", { QueueUrl: "q" })).toBeUndefined();
    expect(await result("DeleteQueue", { QueueUrl: "q" })).toBeUndefined();
  });

  test("ListQueues writes one element per queue, and a token if there are more", async () => {
    await sqs.createQueue("r");
    expect(await result("ListQueues")).toBe(
      `<QueueUrl>${QUEUES_URL}/q</QueueUrl><QueueUrl>${QUEUES_URL}/r</QueueUrl>`,
    );
    expect(await result("ListQueues", { MaxResults: "1" })).toBe(
      `<QueueUrl>${QUEUES_URL}/q</QueueUrl><NextToken>cQ==</NextToken>`,
    );
    expect(await result("ListQueues", { QueueNamePrefix: "zz" })).toBe("");
  });

  test("a message with attributes round-trips through the Query protocol", async () => {
    const sent = await result("SendMessage", {
      QueueUrl: "q",
      MessageBody: "test",
      "MessageAttribute.1.Name": "General",
      "MessageAttribute.1.Value.StringValue": "Kenobi",
      "MessageAttribute.1.Value.DataType": "String",
      "MessageAttribute.2.Name": "raw",
      "MessageAttribute.2.Value.BinaryValue": "AAH/",
      "MessageAttribute.2.Value.DataType": "Binary.x",
      "MessageSystemAttribute.1.Name": "AWSTraceHeader",
      "MessageSystemAttribute.1.Value.StringValue": "Root=1",
      "MessageSystemAttribute.1.Value.DataType": "String",
    });
    expect(masked(sent)).toBe(
      [
        "<MessageId>ID</MessageId><MD5OfMessageBody>MD5</MD5OfMessageBody>",
        "<MD5OfMessageAttributes>MD5</MD5OfMessageAttributes>",
        "<MD5OfMessageSystemAttributes>MD5</MD5OfMessageSystemAttributes>",
      ].join(""),
    );
    const received = await result("ReceiveMessage", {
      QueueUrl: "q",
      "AttributeName.1": "ApproximateReceiveCount",
      "AttributeName.2": "AWSTraceHeader",
      "MessageAttributeName.1": "All",
    });
    expect(masked(received)).toBe(
      [
        "<Message><MessageId>ID</MessageId><ReceiptHandle>HANDLE</ReceiptHandle>",
        "<MD5OfBody>MD5</MD5OfBody><Body>test</Body>",
        "<Attribute><Name>ApproximateReceiveCount</Name><Value>1</Value></Attribute>",
        "<Attribute><Name>AWSTraceHeader</Name><Value>Root=1</Value></Attribute>",
        "<MD5OfMessageAttributes>MD5</MD5OfMessageAttributes>",
        "<MessageAttribute><Name>General</Name>",
        "<Value><StringValue>Kenobi</StringValue><DataType>String</DataType></Value></MessageAttribute>",
        "<MessageAttribute><Name>raw</Name>",
        "<Value><BinaryValue>AAH/</BinaryValue><DataType>Binary.x</DataType></Value></MessageAttribute>",
        "</Message>",
      ].join(""),
    );
  });

  test("MessageSystemAttributeName selects system attributes like AttributeName", async () => {
    await sqs.sendMessage(url, "a");
    const received = await result("ReceiveMessage", {
      QueueUrl: "q",
      "MessageSystemAttributeName.1": "SenderId",
    });
    expect(received).toContain("<Name>SenderId</Name><Value>anonymous</Value>");
  });

  test("an empty receive has an empty result element", async () => {
    expect(await result("ReceiveMessage", { QueueUrl: "q" })).toBe("");
  });

  test("batch responses have separate elements for successful and failed entries", async () => {
    const sent = await result("SendMessageBatch", {
      QueueUrl: "q",
      "SendMessageBatchRequestEntry.1.Id": "a",
      "SendMessageBatchRequestEntry.1.MessageBody": "test",
      "SendMessageBatchRequestEntry.2.Id": "b",
      "SendMessageBatchRequestEntry.2.MessageBody": "x",
      "SendMessageBatchRequestEntry.2.DelaySeconds": "901",
      "SendMessageBatchRequestEntry.3.Id": "c",
      "SendMessageBatchRequestEntry.3.MessageBody": "x",
      "SendMessageBatchRequestEntry.3.MessageAttribute.1.Name": "k",
      "SendMessageBatchRequestEntry.3.MessageAttribute.1.Value.DataType": "String",
      "SendMessageBatchRequestEntry.3.MessageAttribute.1.Value.StringValue": "x",
    });
    expect(masked(sent)).toBe(
      [
        "<SendMessageBatchResultEntry><Id>a</Id><MessageId>ID</MessageId>",
        "<MD5OfMessageBody>MD5</MD5OfMessageBody></SendMessageBatchResultEntry>",
        "<SendMessageBatchResultEntry><Id>c</Id><MessageId>ID</MessageId>",
        "<MD5OfMessageBody>MD5</MD5OfMessageBody><MD5OfMessageAttributes>MD5</MD5OfMessageAttributes>",
        "</SendMessageBatchResultEntry>",
        "<BatchResultErrorEntry><Id>b</Id><SenderFault>true</SenderFault>",
        "<Code>InvalidParameterValue</Code><Message>Value 901 for parameter DelaySeconds is invalid. ",
        "Reason: DelaySeconds must be &gt;= 0 and &lt;= 900.</Message></BatchResultErrorEntry>",
      ].join(""),
    );
    const handle = await sqs.receiveHandle(url);
    const handles = {
      "DeleteMessageBatchRequestEntry.1.Id": "a",
      "DeleteMessageBatchRequestEntry.1.ReceiptHandle": handle,
    };
    expect(await result("DeleteMessageBatch", { QueueUrl: "q", ...handles })).toBe(
      "<DeleteMessageBatchResultEntry><Id>a</Id></DeleteMessageBatchResultEntry>",
    );
    const changes = {
      "ChangeMessageVisibilityBatchRequestEntry.1.Id": "a",
      "ChangeMessageVisibilityBatchRequestEntry.1.ReceiptHandle": "?",
      "ChangeMessageVisibilityBatchRequestEntry.1.VisibilityTimeout": "3",
    };
    expect(await result("ChangeMessageVisibilityBatch", { QueueUrl: "q", ...changes })).toContain(
      "<BatchResultErrorEntry><Id>a</Id><SenderFault>true</SenderFault><Code>ReceiptHandleIsInvalid</Code>",
    );
  });

  test("XML special characters, quotes and carriage returns are escaped", async () => {
    await sqs.sendMessage(url, `<a b="c">&'\r\n\t`);
    expect(await result("ReceiveMessage", { QueueUrl: "q" })).toContain(
      "<Body>&lt;a b=&quot;c&quot;&gt;&amp;'&#xD;\n\t</Body>",
    );
  });

  test("a body with characters that XML forbids arrives in base64, and the digest covers that text", async () => {
    const context = { principal: "native", signal: new AbortController().signal };
    const body = encodeUtf8("a\u0001b");
    await sqs.node.broker.send(context, "q", [{ body, attributes: [] }]);
    // The digest is the MD5 of "YQFi".
    expect(await result("ReceiveMessage", { QueueUrl: "q", VisibilityTimeout: "0" })).toContain(
      "<MD5OfBody>ea310a73cdb9d32bd9d0f7ca1b648c57</MD5OfBody><Body>YQFi</Body>",
    );
    const json = await sqs.call("ReceiveMessage", { QueueUrl: url });
    expect(json.output["Messages"]).toMatchObject([{ Body: "a\u0001b" }]);
  });

  test("a receive response whose lease has nearly expired is replaced by an empty XML result", async () => {
    await sqs.sendMessage(url, "a");
    const { response } = await call("ReceiveMessage", { QueueUrl: "q" });
    expect(resultOf("ReceiveMessage", String(response.deliveryHooks?.stale.body))).toBe("");
    response.deliveryHooks?.undelivered();
    const again = await result("ReceiveMessage", { QueueUrl: "q", WaitTimeSeconds: "1" });
    expect(again).toContain("<Body>a</Body>");
  });
});

describe("Query protocol errors", () => {
  test("a missing queue has the Query protocol's own error message", async () => {
    const reply = await call("GetQueueUrl", { QueueName: "nothing" });
    expect([reply.status, reply.text]).toEqual([
      400,
      errorXml(
        "Sender",
        "AWS.SimpleQueueService.NonExistentQueue",
        "The specified queue does not exist for this wsdl version.",
      ),
    ]);
    expect(reply.headers).toEqual({ "Content-Type": "text/xml", "x-amzn-RequestId": ID });
  });

  test("Query protocol errors have their specific HTTP status even without the x-amzn-query-mode header", async () => {
    const parameters = { QueueUrl: "q", ReceiptHandle: '"x"' };
    const reply = await call("DeleteMessage", parameters);
    expect(reply.status).toBe(404);
    expect(reply.text).toContain(
      "The input receipt handle &quot;&quot;x&quot;&quot; is not a valid receipt handle.",
    );
  });

  test("a rejection by the listener is formatted as a Query protocol error", () => {
    const head = {
      method: "POST",
      path: "/",
      query: "",
      header: (name: string) =>
        name === "content-type" ? "application/x-www-form-urlencoded" : undefined,
    };
    const busy = sqs.api.formatRejection?.(head, { reason: "busy" });
    expect([busy?.status, busy?.body]).toEqual([
      503,
      errorXml(
        "Receiver",
        "ServiceUnavailable",
        "The server is reading too many requests. Retry the request.",
      ),
    ]);
  });
});

const METADATA = {
  ResponseMetadata: { RequestId: "00000000-0000-4000-8000-0000000000aa" },
};

describe("Query protocol responses in JSON", () => {
  const accept = { accept: "application/json" };

  test.each<[string, unknown]>([
    [
      "Action=ListQueues",
      {
        ListQueuesResponse: { ListQueuesResult: { NextToken: null, queueUrls: null }, ...METADATA },
      },
    ],
    ["Action=DeleteQueue&QueueUrl=q", { DeleteQueueResponse: METADATA }],
  ])("GET %s with Accept: application/json gets a JSON response", async (query, expected) => {
    const sqs = new SqsCaller();
    if (query.includes("QueueUrl")) await sqs.createQueue("q");
    const reply = await sqs.query(query, { method: "GET" }, accept);
    expect(reply.headers["Content-Type"]).toBe("application/json");
    expect(JSON.parse(reply.text)).toEqual(expected);
  });

  test("a form post, or a GET that does not ask for JSON, gets XML", async () => {
    const sqs = new SqsCaller();
    const posted = await sqs.query({ Action: "ListQueues" }, {}, accept);
    const plain = await sqs.query("Action=ListQueues", { method: "GET" }, { accept: "*/*" });
    for (const { text } of [posted, plain]) expect(text).toMatch(/^<\?xml/);
  });
});
