/** Tests how queue policies are evaluated for access keys. */
import { expect, test } from "vitest";
import { type Asker, PolicyJudge } from "./policy-judge.ts";

const PLACE = { account: "000000000000", region: "us-east-1", queue: "orders" };
const ARN = "arn:aws:sqs:us-east-1:000000000000:orders";
const USER = "arn:aws:iam::000000000000:user/shop";
const ROOT = "arn:aws:iam::000000000000:root";
const SHOP: Asker = { principal: "shop", from: "10.0.0.7", isEncrypted: false };

function judge(statement: object | string): PolicyJudge {
  const all = { Principal: "*", Action: "sqs:*", Resource: ARN };
  const policy = { Version: "2012-10-17", Statement: [{ ...all, ...Object(statement) }] };
  return new PolicyJudge(typeof statement === "string" ? statement : JSON.stringify(policy), PLACE);
}

/** Returns whether the statement allows as an Allow, and whether it denies as a Deny. */
function verdicts(statement: object, asker: Partial<Asker> = {}): [boolean, boolean] {
  const who = { ...SHOP, ...asker };
  return [
    judge({ ...statement, Effect: "Allow" }).allows(who, ["SendMessage"]),
    judge({ ...statement, Effect: "Deny" }).denies(who, ["SendMessage"]),
  ];
}

const MEANT = [true, true];
const OTHER = [false, false];
/** The result for a statement that is not understood: it never allows, but it denies. */
const UNKNOWN = [false, true];

test.each<[object, readonly boolean[]]>([
  [{}, MEANT],
  [{ Principal: { AWS: "*" } }, MEANT],
  [{ Principal: { AWS: USER } }, MEANT],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:user/teams/eu/shop" } }, MEANT],
  [{ Principal: { AWS: ["111111111111", USER] } }, MEANT],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:user/shop2" } }, OTHER],
  [{ Principal: { AWS: "arn:aws:iam::111111111111:user/shop" } }, OTHER],
  [{ Principal: { AWS: "arn:aws:iam::000000000000:role/shop" } }, OTHER],
  [{ Principal: { AWS: "111111111111" } }, OTHER],
  [{ Principal: { Service: "sns.amazonaws.com" } }, OTHER],
  // A Deny for the whole account applies to every key, but an Allow for it grants nothing to a key.
  [{ Principal: { AWS: ROOT } }, UNKNOWN],
  [{ Principal: { AWS: "000000000000" } }, UNKNOWN],
  [{ Principal: { AWS: "AIDACKCEVSQ6C2EXAMPLE" } }, UNKNOWN],
  [{ Principal: undefined, NotPrincipal: { AWS: USER } }, OTHER],
  [{ Principal: undefined, NotPrincipal: { AWS: ROOT } }, UNKNOWN],
  [{ Principal: undefined }, UNKNOWN],
  [{ Action: ["sqs:ReceiveMessage", "SQS:sendmessage"] }, MEANT],
  [{ Action: "sqs:Send*" }, MEANT],
  [{ Action: "sqs:SendMessageBatch" }, MEANT],
  [{ Action: "sqs:?endMessage" }, MEANT],
  [{ Action: "*" }, MEANT],
  [{ Action: "sqs:ReceiveMessage" }, OTHER],
  [{ Action: "sns:Publish" }, UNKNOWN],
  [{ Action: undefined, NotAction: "sqs:ReceiveMessage" }, MEANT],
  [{ Action: undefined, NotAction: "sqs:Send*" }, OTHER],
  [{ Resource: undefined }, MEANT],
  [{ Resource: "*" }, MEANT],
  [{ Resource: "arn:aws:sqs:*:*:ord*" }, MEANT],
  [{ Resource: "ARN:*:sqs:*rd?rs" }, MEANT],
  [{ Resource: "*orders**" }, MEANT],
  [{ Resource: "*orders?" }, OTHER],
  [{ Resource: "*:order" }, OTHER],
  [{ Resource: "rn:*" }, OTHER],
  [{ Resource: "arn:aws:sqs:eu-west-1:123456789012:orders" }, MEANT],
  [{ Resource: "arn:aws:sqs:us-east-1:000000000000:bills" }, OTHER],
  [{ Resource: undefined, NotResource: ARN }, OTHER],
  [{ Condition: { Bool: { "aws:SecureTransport": "false" } } }, MEANT],
  [{ Condition: { Bool: { "aws:SecureTransport": false } } }, MEANT],
  [{ Condition: { Bool: { "aws:SecureTransport": "true" } } }, OTHER],
  [{ Condition: { IpAddress: { "aws:SourceIp": ["192.168.0.0/16", "10.0.0.0/24"] } } }, MEANT],
  [{ Condition: { IpAddress: { "aws:SourceIp": "192.168.0.1" } } }, OTHER],
  [{ Condition: { NotIpAddress: { "aws:SourceIp": "10.0.0.0/24" } } }, OTHER],
  [{ Condition: { IpAddress: { "aws:SourceIp": "home" } } }, UNKNOWN],
  [{ Condition: { ArnEquals: { "aws:SourceArn": "arn:aws:sns:us-east-1:1:t" } } }, UNKNOWN],
  [
    {
      Condition: {
        Bool: { "aws:SecureTransport": "true" },
        ArnEquals: { "aws:SourceArn": "arn:aws:sns:us-east-1:1:t" },
      },
    },
    OTHER,
  ],
])("%j", (statement, expected) => {
  expect(verdicts(statement)).toEqual(expected);
});

test("another account is the key that is named by its number", () => {
  const asker = { principal: "111111111111" };
  expect(verdicts({ Principal: { AWS: "111111111111" } }, asker)).toEqual(MEANT);
  const root = "arn:aws:iam::111111111111:root";
  expect(verdicts({ Principal: { AWS: root } }, asker)).toEqual(MEANT);
});

test("where it is not known how a call came, conditions on it are not met, and deny", () => {
  const asker = { from: undefined, isEncrypted: undefined };
  const isSecure = { Bool: { "aws:SecureTransport": "false" } };
  expect(verdicts({ Condition: isSecure }, asker)).toEqual(UNKNOWN);
  const isNear = { IpAddress: { "aws:SourceIp": "10.0.0.0/8" } };
  expect(verdicts({ Condition: isNear }, asker)).toEqual(UNKNOWN);
});

test("a text that is no policy denies", () => {
  expect(judge("hello").denies(SHOP, ["SendMessage"])).toBe(true);
  expect(judge("hello").allows(SHOP, ["SendMessage"])).toBe(false);
});

test("a pattern with many asterisks is read at once, and holds nobody up", () => {
  const queue = "a".repeat(80);
  const statement = {
    Effect: "Allow",
    Principal: "*",
    Action: "sqs:*",
    Resource: `${"*a".repeat(40)}*b`,
  };
  const text = JSON.stringify({ Version: "2012-10-17", Statement: [statement] });
  expect(new PolicyJudge(text, { ...PLACE, queue }).allows(SHOP, ["SendMessage"])).toBe(false);
});
