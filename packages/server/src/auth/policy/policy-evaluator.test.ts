/** Tests how queue policies are evaluated for access keys. */
import { expect, test } from "vitest";
import { type PolicyCaller, PolicyEvaluator } from "./policy-evaluator.ts";

const RESOURCE = {
  account: "000000000000",
  region: "us-east-1",
  service: "sqs",
  name: "orders",
} as const;
const ARN = "arn:aws:sqs:us-east-1:000000000000:orders";
const USER = "arn:aws:iam::000000000000:user/shop";
const ROOT = "arn:aws:iam::000000000000:root";
const SHOP: PolicyCaller = { principal: "shop", from: "10.0.0.7", isEncrypted: false };

function evaluatorFor(statement: object | string): PolicyEvaluator {
  const all = { Principal: "*", Action: "sqs:*", Resource: ARN };
  const policy = { Version: "2012-10-17", Statement: [{ ...all, ...Object(statement) }] };
  return new PolicyEvaluator(
    typeof statement === "string" ? statement : JSON.stringify(policy),
    RESOURCE,
  );
}

/** Returns whether the statement allows as an Allow, and whether it denies as a Deny. */
function evaluate(statement: object, overrides: Partial<PolicyCaller> = {}): [boolean, boolean] {
  const caller = { ...SHOP, ...overrides };
  return [
    evaluatorFor({ ...statement, Effect: "Allow" }).allows(caller, ["SendMessage"]),
    evaluatorFor({ ...statement, Effect: "Deny" }).denies(caller, ["SendMessage"]),
  ];
}

const MATCHES = [true, true];
const NO_MATCH = [false, false];
/** The result for a statement that is not understood: it never allows, but it denies. */
const UNKNOWN = [false, true];

test.each<[object, readonly boolean[]]>([
  [{}, MATCHES],
  [{ Principal: { AWS: "*" } }, MATCHES],
  [{ Principal: { AWS: USER } }, MATCHES],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:user/teams/eu/shop" } }, MATCHES],
  [{ Principal: { AWS: ["111111111111", USER] } }, MATCHES],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:user/shop2" } }, NO_MATCH],
  [{ Principal: { AWS: "arn:aws:iam::111111111111:user/shop" } }, NO_MATCH],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:role/shop" } }, NO_MATCH],
  [{ Principal: { AWS: "111111111111" } }, NO_MATCH],
  [{ Principal: { Service: "sns.amazonaws.com" } }, NO_MATCH],
  // A Deny for the whole account applies to every key, but an Allow for it grants nothing to a key.
  [{ Principal: { AWS: ROOT } }, UNKNOWN],
  [{ Principal: { AWS: "000000000000" } }, UNKNOWN],
  [{ Principal: { AWS: "AIDACKCEVSQ6C2EXAMPLE" } }, UNKNOWN],
  [{ Principal: undefined, NotPrincipal: { AWS: USER } }, NO_MATCH],
  [{ Principal: undefined, NotPrincipal: { AWS: ROOT } }, UNKNOWN],
  [{ Principal: undefined }, UNKNOWN],
  [{ Action: ["sqs:ReceiveMessage", "SQS:sendmessage"] }, MATCHES],
  [{ Action: "sqs:Send*" }, MATCHES],
  [{ Action: "sqs:SendMessageBatch" }, MATCHES],
  [{ Action: "sqs:?endMessage" }, MATCHES],
  [{ Action: "*" }, MATCHES],
  [{ Action: "sqs:ReceiveMessage" }, NO_MATCH],
  [{ Action: "sns:Publish" }, UNKNOWN],
  [{ Action: undefined, NotAction: "sqs:ReceiveMessage" }, MATCHES],
  [{ Action: undefined, NotAction: "sqs:Send*" }, NO_MATCH],
  [{ Action: "sqs:*Batch" }, MATCHES],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:user/*" } }, UNKNOWN],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:user/sho?" } }, UNKNOWN],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:*" } }, UNKNOWN],
  [{ Resource: "arn:aws:sqs:*:123456789012:orders" }, MATCHES],
  [{ Resource: "arn:aws-cn:sqs:cn-north-1:123456789012:ord*" }, MATCHES],
  [{ Resource: "arn:aws:sqs:eu-west-1:*" }, MATCHES],
  [{ Resource: "arn:aws:sqs:eu-west-1:123456789012:bill*" }, NO_MATCH],
  [{ Resource: "arn:aws:sns:eu-west-1:123456789012:orders" }, NO_MATCH],
  [{ Resource: "arn:aws:sqs:orders" }, UNKNOWN],
  [{ Resource: "orders" }, UNKNOWN],
  [{ Resource: "https://localhost:9324/000000000000/orders" }, UNKNOWN],
  [{ Resource: `arn:aws:sqs:*:*:\${aws:username}` }, UNKNOWN],
  [{ Condition: { Bool: { "aws:SecureTransport": "False" } } }, MATCHES],
  [{ Condition: { Bool: { "aws:SecureTransport": "no" } } }, UNKNOWN],
  [{ Condition: { Bool: { "aws:SecureTransport": [] } } }, UNKNOWN],
  [{ Condition: { StringEquals: { "aws:SourceAccount": { toString: 1 } } } }, UNKNOWN],
  [{ Resource: undefined }, MATCHES],
  [{ Resource: "*" }, MATCHES],
  [{ Resource: "arn:aws:sqs:*:*:ord*" }, MATCHES],
  [{ Resource: "ARN:*:sqs:*rd?rs" }, MATCHES],
  [{ Resource: "*orders**" }, MATCHES],
  [{ Resource: "*orders?" }, NO_MATCH],
  [{ Resource: "*:order" }, NO_MATCH],
  [{ Resource: "rn:*" }, NO_MATCH],
  [{ Resource: "arn:aws:sqs:eu-west-1:123456789012:orders" }, MATCHES],
  [{ Resource: "arn:aws:sqs:us-east-1:000000000000:bills" }, NO_MATCH],
  [{ Resource: undefined, NotResource: ARN }, NO_MATCH],
  [{ Condition: { Bool: { "aws:SecureTransport": "false" } } }, MATCHES],
  [{ Condition: { Bool: { "aws:SecureTransport": false } } }, MATCHES],
  [{ Condition: { Bool: { "aws:SecureTransport": "true" } } }, NO_MATCH],
  [{ Condition: { IpAddress: { "aws:SourceIp": ["192.168.0.0/16", "10.0.0.0/24"] } } }, MATCHES],
  [{ Condition: { IpAddress: { "aws:SourceIp": "192.168.0.1" } } }, NO_MATCH],
  [{ Condition: { NotIpAddress: { "aws:SourceIp": "10.0.0.0/24" } } }, NO_MATCH],
  [{ Condition: { IpAddress: { "aws:SourceIp": "home" } } }, UNKNOWN],
  [{ Condition: { ArnEquals: { "aws:SourceArn": "arn:aws:sns:us-east-1:1:t" } } }, UNKNOWN],
  [
    {
      Condition: {
        Bool: { "aws:SecureTransport": "true" },
        ArnEquals: { "aws:SourceArn": "arn:aws:sns:us-east-1:1:t" },
      },
    },
    NO_MATCH,
  ],
])("the statement %j evaluates to [allows, denies] = %j", (statement, expected) => {
  expect(evaluate(statement)).toEqual(expected);
});

test("a foreign account matches the access key whose id is that account number", () => {
  const overrides = { principal: "111111111111" };
  expect(evaluate({ Principal: { AWS: "111111111111" } }, overrides)).toEqual(MATCHES);
  const root = "arn:aws:iam::111111111111:root";
  expect(evaluate({ Principal: { AWS: root } }, overrides)).toEqual(MATCHES);
});

test("a condition on an unknown client address or unknown TLS state never allows and always denies", () => {
  const overrides = { from: undefined, isEncrypted: undefined };
  const isSecure = { Bool: { "aws:SecureTransport": "false" } };
  expect(evaluate({ Condition: isSecure }, overrides)).toEqual(UNKNOWN);
  const isInternal = { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } };
  expect(evaluate({ Condition: isInternal }, overrides)).toEqual(UNKNOWN);
});

test("a pattern for batch actions covers only the actions that have a batch form", () => {
  const policy = evaluatorFor({ Effect: "Allow", Action: "sqs:*Batch" });
  const actions = ["DeleteMessage", "PurgeQueue", "ReceiveMessage"];
  expect(actions.filter((action) => policy.allows(SHOP, [action]))).toEqual(["DeleteMessage"]);
});

test("an unparsable policy denies everything", () => {
  expect(evaluatorFor("hello").denies(SHOP, ["SendMessage"])).toBe(true);
  expect(evaluatorFor("hello").allows(SHOP, ["SendMessage"])).toBe(false);
});

test("a pattern with many asterisks is matched without exponential backtracking", () => {
  const queue = "a".repeat(80);
  const statement = {
    Effect: "Allow",
    Principal: "*",
    Action: "sqs:*",
    Resource: `${"*a".repeat(40)}*b`,
  };
  const text = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  expect(
    new PolicyEvaluator(text, { ...RESOURCE, name: queue }).allows(SHOP, ["SendMessage"]),
  ).toBe(false);
});

const TOPIC = "arn:aws:sns:us-east-1:000000000000:events";
const SNS = { Service: "sns.amazonaws.com" };
const when = (operator: string, key: string, value: unknown): object => ({
  Condition: { [operator]: { [key]: value } },
});

test.each<[object, boolean | undefined]>([
  [{}, true],
  [{ Principal: SNS }, true],
  [{ Principal: { AWS: "*" } }, true],
  [{ Principal: { Service: "s3.amazonaws.com" } }, false],
  [{ Principal: { AWS: [ROOT, USER] } }, false],
  [{ Action: "sqs:ReceiveMessage" }, false],
  [when("ArnEquals", "aws:SourceArn", TOPIC), true],
  [when("ArnEquals", "aws:SourceArn", "arn:aws:sns:eu-west-1:123456789012:events"), true],
  [when("ArnEquals", "aws:SourceArn", TOPIC.replace("events", "Events")), false],
  [when("ArnLike", "AWS:SourceArn", [`${TOPIC}2`, "arn:aws:sns:*:*:ev?n*"]), true],
  [when("ArnLike", "aws:SourceArn", "arn:aws:s3:*:*:*"), false],
  [when("ForAllValues:ArnEqualsIfExists", "aws:SourceArn", TOPIC), true],
  [when("ArnNotEquals", "aws:SourceArn", [TOPIC, `${TOPIC}2`]), false],
  [when("ArnNotLike", "aws:SourceArn", `${TOPIC}-*`), true],
  [when("StringEquals", "aws:SourceArn", `${TOPIC}*`), false],
  [when("StringEqualsIgnoreCase", "aws:SourceArn", TOPIC.toUpperCase()), true],
  [when("StringEquals", "aws:SourceAccount", "000000000000"), true],
  [when("StringNotEquals", "aws:SourceOwner", "123456789012"), true],
  [when("Bool", "aws:SecureTransport", false), false],
  [when("IpAddress", "aws:SourceIp", "10.0.0.0/8"), false],
  [when("StringEquals", "aws:SourceVpc", "vpc-1"), undefined],
  [when("ArnNotEquals", "aws:SourceArn", []), undefined],
])("for a copy from the topic events, the match of %j is %s", (statement, isMatch) => {
  const allow = evaluatorFor({ ...statement, Effect: "Allow" });
  const deny = evaluatorFor({ ...statement, Effect: "Deny" });
  expect(allow.acceptsCopies("events", false)).toBe(isMatch === true);
  expect(allow.acceptsCopies("events", true)).toBe(true);
  expect(deny.acceptsCopies("events", true)).toBe(isMatch === false);
});

test.each(["ArnLike", "ArnNotLike", "ArnLikeIfExists", "ForAllValues:StringLike"])(
  "a source condition with %s fails closed for an access key",
  (operator) => expect(evaluate(when(operator, "aws:SourceArn", "*"))).toEqual([false, true]),
);
