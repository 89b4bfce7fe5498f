/** Tests GetCallerIdentity with and without authentication. */
import { expect, test } from "vitest";
import { signHeader } from "../../../test/sqs/request-signer.ts";
import { SqsCaller } from "../../../test/sqs/sqs-caller.ts";
import { createAuthenticator } from "../../auth/sigv4/authenticator.ts";

const body = "Action=GetCallerIdentity&Version=2011-06-15";
const authenticate = createAuthenticator({ secretsOf: () => ["right"], wallMs: () => 0 });
const secured = new SqsCaller({ authenticate });
const open = new SqsCaller();

test.each([
  ["sts", "right", "<Arn>arn:aws:iam::000000000000:user/deploy</Arn><UserId>deploy</UserId>"],
  ["sts", "wrong", "<Code>SignatureDoesNotMatch</Code>"],
  ["sqs", "right", "scoped to correct service: 'sts'"],
])("a signature for %s with the %s secret gets %s", async (service, secret, expected) => {
  const date = "19700101T000000Z";
  const headers = { host: "sqs.test:9324", "x-amz-date": date };
  const authorization = signHeader(
    { method: "POST", path: "/", query: [], headers, body },
    { accessKeyId: "deploy", secret, date, service, signedHeaders: Object.keys(headers) },
  );
  expect((await secured.query(body, {}, { authorization, ...headers })).text).toContain(expected);
});

test("an unsigned request gets the account only while authentication is off", async () => {
  expect((await open.query(body)).text).toContain("<Account>000000000000</Account>");
  expect(await secured.query(body)).toMatchObject({ status: 403 });
});

test("another STS action fails with the advice to use an access key", async () => {
  expect(await open.query("Action=AssumeRole&Version=2011-06-15")).toMatchObject({
    status: 400,
    text: expect.stringContaining("use an access key"),
  });
});
