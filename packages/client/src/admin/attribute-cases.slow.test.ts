/**
 * Replays the recorded results of queue attributes in the client. Each line of testdata/attributes/client.txt has calls
 * on a new queue, and after "=>" the error or the resulting attributes. The first line shows the defaults, which the
 * other lines leave out. `vitest --update` records the result of a new line.
 */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { KQueueyError } from "@kqueuey/contract";
import { expect, onTestFinished, test } from "vitest";
import type { ClusterClient } from "../api/client-types.ts";
import { startTestCluster } from "../testing/index.ts";

const FILE = fileURLToPath(new URL("../../testdata/attributes/client.txt", import.meta.url));

async function run(
  client: ClusterClient,
  queue: string,
  input: string,
): Promise<readonly string[]> {
  const results: string[] = [];
  for (const step of input.split(" ; ")) {
    const attributes = JSON.parse(step.slice(step.indexOf(" ")));
    if (step.startsWith("create")) await client.createQueue(queue, { attributes });
    else if (step.startsWith("set")) await client.setQueueAttributes(queue, attributes);
    else {
      const { changed } = await client.ensureQueue(queue, { attributes });
      results.push(`changed=[${changed.join()}]`);
    }
  }
  const described = Object.entries((await client.describeQueue(queue)).attributes);
  await client.deleteQueue(queue);
  return [...results, ...described.map(([name, value]) => `${name}=${JSON.stringify(value)}`)];
}

test("the client gives the recorded result for each attribute value", async () => {
  const cluster = await startTestCluster();
  onTestFinished(() => cluster.stop());
  const client = cluster.client();
  await client.createQueue("dead");
  let defaults: readonly string[] | undefined;
  let transcript = "";
  for (const line of readFileSync(FILE, "utf8").trimEnd().split("\n")) {
    const [input = ""] = line.split(" => ");
    const queue = input.includes(".fifo") ? "q.fifo" : "q";
    const all = await run(client, queue, input).catch((error: unknown) => {
      const { code, message } = KQueueyError.from(error);
      return [code, message];
    });
    const shown = all.filter((each) => defaults?.includes(each) !== true);
    transcript += `${input} => ${shown.join(" ") || "defaults"}\n`;
    defaults ??= all;
  }
  await expect(transcript).toMatchFileSnapshot(FILE);
});
