import { expect, test } from "vitest";
import { setUp } from "../../testing/command-line.ts";
import { deliveredMessage } from "../../testing/fake-client.ts";

test("poll --ack deletes messages once the reader of its output has them, and not before", async () => {
  const done: string[] = [];
  const t = setUp({
    outTaken: async () => {
      done.push(...t.cluster.calls.map(([name]) => String(name)), "taken");
      return true;
    },
  });
  t.cluster.deliveries.push([deliveredMessage("a")]);
  expect((await t.run("poll", "q", "--ack", "--json")).code).toBe(0);
  expect([...done, t.cluster.calls.at(-1)?.[0]]).toEqual(["receive", "taken", "tombstone"]);
});

test("poll --ack deletes nothing that its reader never got", async () => {
  const t = setUp({ outTaken: async () => false });
  t.cluster.deliveries.push([deliveredMessage("a")]);
  expect((await t.run("poll", "q", "--ack", "--json")).code).toBe(130);
  expect(t.cluster.calls.map(([name]) => name)).toEqual(["receive"]);
});
