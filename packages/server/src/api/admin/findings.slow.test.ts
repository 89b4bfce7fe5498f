/** Tests what `GET /findings` shows to each access key. */
import { type AccessKey, authorizationOf, parseNodeFindings } from "@kqueuey/contract";
import { expect, test } from "vitest";
import { startGuardedNode, TOPOLOGIES } from "../../../test/auth/guarded-node.ts";

test.each(TOPOLOGIES)(
  "%s gives its verdicts to every key, and figures and names only to keys with the right to them",
  async (topology) => {
    await using node = await startGuardedNode({}, topology);
    const shop = await node.keys.create("shop", ["receive:secret", "metrics"], "test");
    const scraper = await node.keys.create("scraper", ["metrics"], "test");
    const tenant = await node.keys.create("tenant", ["send:other"], "test");
    const request = (key: AccessKey, path: string, body?: object): Promise<Response> => {
      const headers = { authorization: authorizationOf(key), "content-type": "application/json" };
      const post = body && { method: "POST", body: JSON.stringify(body) };
      return fetch(`${node.url}/${path}`, { headers, ...post });
    };
    const read = async (key: AccessKey) =>
      parseNodeFindings(await (await request(key, "findings")).text());
    await request(shop, "kqueuey.v1.QueueService/Receive", { queue: "secret", worker: "web" });
    await expect
      .poll(async () => (await read(shop))?.diagnoses)
      .toContainEqual({ missingQueue: "secret", worker: "web" });

    const full = await read(scraper);
    expect(full?.diagnoses).toContainEqual({ missingQueue: "secret" });
    expect(full?.findings.find(({ kind }) => kind === "memory.high")?.what).toMatch(/\d MiB/);
    const limited = await read(tenant);
    expect(limited?.findings).toContainEqual(
      expect.objectContaining({ kind: "memory.high", severity: "ok" }),
    );
    expect(JSON.stringify(limited)).not.toMatch(/secret|diagnoses|MiB|GiB|backup|loopUtilization/);

    expect((await fetch(`${node.url}/findings`)).status).toBe(401);
    expect((await request(shop, "findings", {})).status).toBe(405);
    expect((await request(shop, "findings?node=x")).status).toBe(400);
    expect((await request(shop, "findings?node=9")).status).toBe(503);
  },
);
