/** Tests what `fanOut` and the options of parents and children refuse, before anything is stored. */
import { describe, expect, test } from "vitest";
import { POSITIVE, startJobCluster, textsIn } from "../../test/job-cluster.ts";
import { js } from "../../test/untyped.ts";

const PARENT = { queue: "q", body: "parent", key: "k" };
const CHILD = { queue: "other", body: "child" };
const PLACE = { queue: "q", id: "0b5d50be-f5df-84f0-97aa-bb784e8820a1", index: 0 };

describe("invalid input", () => {
  test("fanOut stores no parent if any message or queue is invalid", async () => {
    const { client } = await startJobCluster();
    await client.createQueue("small", { attributes: { maximumMessageBytes: 1_024 } });
    await client.createQueue("q.fifo");
    const positive = client.queue("other", { schema: POSITIVE });
    const nested = { ...CHILD, key: "inner", children: 1 };
    const withChild = (child: unknown): object => ({ parent: PARENT, children: [nested, child] });
    const withParent = (changes: object): object => ({
      parent: { ...PARENT, ...changes },
      children: [CHILD],
    });
    const cases: readonly (readonly [unknown, RegExp])[] = [
      [undefined, /an object with parent and children/],
      [{ parent: PARENT, children: new Set([CHILD]) }, /must be an array/],
      [{ parent: PARENT, children: [], allowFailures: true }, /no option allowFailures/],
      [{ parent: PARENT, children: Array(100_001).fill(CHILD) }, /at most 100000/],
      [withParent({ key: undefined }), /the parent's key/],
      [{ parent: { queue: "p", id: "i", key: "k" }, children: [CHILD] }, /repair .*option key/],
      [withParent({ children: 5 }), /fanOut sets it/],
      [withParent({ delayMs: 1 }), /cannot have a delay/],
      [withParent({ slot: "s" }), /cannot have a slot/],
      [withParent({ queue: "q.fifo", groupId: "g" }), /FIFO queues do not support parents/],
      [withChild("text"), /^child 1: .*a message with its queue/],
      [withChild({ ...CHILD, body: "" }), /^child 1: .*empty/],
      [withChild({ ...CHILD, key: "own" }), /^child 1: .*own deduplication key/],
      [withChild({ ...CHILD, slot: "s", replace: false }), /^child 1: .*cannot be unique/],
      [withChild({ ...CHILD, parent: PLACE }), /^child 1: .*fanOut sets it/],
      [withChild({ ...CHILD, inheritsParent: true }), /^child 1: only a follow-up/],
      [withChild({ ...CHILD, attributes: { "a b": "c" } }), /^child 1: attribute name/],
      [withChild({ ...CHILD, page: 7 }), /^child 1: the property page/],
      [withChild(nested), /^child 1: the key/],
      [withChild({ ...CHILD, children: 2 }), /^child 1: the key of a nested parent/],
      [withChild({ ...CHILD, children: [CHILD] }), /^child 1: children is .*handler of a child/],
      [withChild({ queue: "other", data: new Set() }), /^child 1: .*Set/],
      [withChild({ queue: positive, data: -1 }), /^child 1: .*positive number/],
      [withChild({ queue: "q.fifo", body: "a" }), /^child 1: .*needs a groupId/],
      [withChild({ queue: client.topic("t"), body: "a" }), /^child 1: .*not to topics/],
      [withChild({ queue: "small", body: "x".repeat(1_025) }), /^child 1: .*small is 1024/],
      [withChild({ queue: "missing", body: "a" }), /missing/],
    ];
    for (const [fanOut, error] of cases)
      await expect(client.fanOut(js(fanOut))).rejects.toThrow(error);
    expect([await textsIn(client, "q"), await textsIn(client, "other")]).toEqual([[], []]);
  });

  test("topics, schedules and imports refuse the options, and so does a second heir", async () => {
    const { client, queue } = await startJobCluster();
    const refusal = /cannot be a parent or a child/;
    for (const options of [{ children: 1 }, { parent: PLACE }]) {
      const message = { body: "a", ...options };
      await expect(client.topic("t").publish(message)).rejects.toThrow(refusal);
      await expect(queue.putSchedule("s", { everyMs: 60_000, message })).rejects.toThrow(refusal);
      await expect(client.importMessages("q", [{ importId: "i", message }])).rejects.toThrow(
        refusal,
      );
    }
    const heir = { queue: "other", message: { body: "a", inheritsParent: true } };
    await expect(queue.complete("r", { send: [heir, heir] })).rejects.toThrow(/only one follow-up/);
  });
});
