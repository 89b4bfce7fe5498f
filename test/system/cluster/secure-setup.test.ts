/** Runs the section "Set up a secure cluster" of docs/operate/security.md against three real nodes. */
import { expect, test } from "vitest";
import { call } from "../harness/rpc.ts";
import { codeBlock, SecureSite } from "../harness/secure-site.ts";
import { succeeds } from "../tools/run.ts";

const NODE_IDS = [1, 2, 3];

test("the documented secure cluster serves a client with a key through a follower over TLS, and rejects one without", async ({
  skip,
}) => {
  if (!(await succeeds("curl", "--version"))) return skip("curl is not installed");
  if (!(await succeeds("openssl", "version"))) return skip("openssl is not installed");
  const site = await SecureSite.create();
  await site.shell(codeBlock(1, "sh"));
  for (const id of NODE_IDS) {
    site.configure(id);
    site.start(id);
  }
  await site.waitUntilReady(...NODE_IDS);

  const createKeys = codeBlock(3, "sh");
  expect(await site.shell(createKeys)).toContain("KQUEUEY_ACCESS_KEY=admin:");
  // The page continues in the same shell, so later commands need the variables that this step exported.
  const variables = createKeys.match(/^export .*$/gm)?.join("\n") ?? "";
  const findLeader = async (): Promise<number> => {
    const status = await site.shell(`${variables}\nkqueuey cluster status --json`);
    return Number(/"leader":\s*(\d+)/.exec(status)?.[1]);
  };
  const leader = await findLeader();
  expect(NODE_IDS).toContain(leader);
  const follower = leader === 2 ? 3 : 2;

  const clientCalls = codeBlock(4, "sh").replaceAll("10.0.0.2", `10.0.0.${follower}`);
  const output = await site.shell(`${variables}\n${clientCalls}`);
  expect(output).toContain("from kqueuey");
  expect(output).toContain("from curl");
  expect(await findLeader()).toBe(leader);

  const send = { queue: "orders", messages: [{ text: "anonymous" }] };
  await expect(
    call(`https://${site.address(follower)}`, "QueueService/Send", send, { ca: site.ca }),
  ).rejects.toMatchObject({ status: 401, message: expect.stringMatching(/unauthenticated/i) });
  await expect(fetch(`http://${site.address(follower)}/readyz`)).rejects.toThrow();
});
