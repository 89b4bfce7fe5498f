/** Tests which requests go to the SQS API when their path also belongs to another route. */
import { expect, test } from "vitest";
import { listenerDefaults } from "../../test/default-deps.ts";
import type { PlainHandler } from "../http/exchange.ts";
import { createListener } from "../http/listener.ts";
import { exactPath, pathPrefix } from "../http/router.ts";
import { withAwsRoutes } from "./aws-routes.ts";

const FORM = "application/x-www-form-urlencoded";

function named(body: string): PlainHandler {
  return { handle: () => Promise.resolve({ status: 200, headers: {}, body }) };
}

test.each([
  ["/members", "application/x-amz-json-1.0", "{}", "sqs"],
  ["/members", FORM, "Version=2012-11-05&Action=SendMessage", "sqs"],
  ["/members?Action=PurgeQueue", "text/plain", "", "sqs"],
  ["/backup", FORM, "Action=SendMessage", "sqs"],
  ["/members", "application/json", "{}", "members"],
  ["/members", FORM, '{"action":"remove"}', "members"],
])("a POST to %s as %s with the body %j goes to %s", async (path, type, body, handler) => {
  const requests = withAwsRoutes(named("sqs"), [
    exactPath("/members", named("members")),
    pathPrefix("/backup", (_, response) => response.end("backup")),
  ]);
  const listener = createListener(
    { ...listenerDefaults(), host: "127.0.0.1", port: 0 },
    { requests, upgrades: [] },
  );
  const { port } = await listener.listen();
  try {
    const init = { method: "POST", headers: { "content-type": type }, body };
    expect(await (await fetch(`http://127.0.0.1:${port}${path}`, init)).text()).toBe(handler);
  } finally {
    await listener.stop(0);
  }
});
