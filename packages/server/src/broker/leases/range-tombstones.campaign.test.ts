/** Tests when the broker acknowledges messages by range. */
import { encodeUtf8, must } from "@kqueuey/base";
import { commandSpec } from "@kqueuey/queue";
import { describe, expect, test } from "vitest";
import { EngineSpy } from "../../../test/engine-spy.ts";
import { MemoryCluster } from "../../testing/memory-cluster.ts";
import { CallAborter } from "../call-signal.ts";

const call = { principal: "tester", signal: new CallAborter() };

describe.each(["packed receipts", "receipt handles"])("acknowledging %s", (form) => {
  /** Acknowledges a batch, repeats that call, and returns the kinds of the submitted commands. */
  async function kindsOf(cluster: MemoryCluster, rejections = 0): Promise<string[]> {
    const { broker } = cluster;
    await broker.createQueue(call, "q", { attributes: {}, extra: {}, tags: {} });
    const batch = ["a", "b", "c"].map((text) => ({ body: encodeUtf8(text), attributes: [] }));
    await broker.send(call, "q", batch);
    const delivery = await broker.receive(call, "q", { maxMessages: 3 });
    const handles = delivery.messages.map(({ receiptHandle }) => receiptHandle);
    const { receipts } = must(delivery.packed(), "new messages");
    const kinds: string[] = [];
    new EngineSpy(cluster.node.engine).stub = (request) => {
      if (request.kind !== "command") return undefined;
      kinds.push(commandSpec(request.command).kind);
      if (kinds.length > rejections) return undefined;
      return { kind: "outcome", outcome: { kind: "rejected", reason: "wrong-state" } };
    };
    const named = { requestId: "r", ...call };
    for (let attempt = 0; attempt < 2; attempt++) {
      const results = await (form === "packed receipts"
        ? broker.tombstoneRuns(named, "q", [receipts])
        : broker.tombstone(named, "q", handles));
      expect(results).toEqual(batch.map(() => ({ ok: true, effective: true })));
    }
    return kinds;
  }

  test("a batch and its retry are logged as ranges", async () => {
    expect(await kindsOf(new MemoryCluster())).toEqual(["tombstoneRanges", "tombstoneRanges"]);
  });

  test("the call can be retried if the leader does not admit the command yet", async () => {
    await expect(kindsOf(new MemoryCluster(), 1)).rejects.toMatchObject({ code: "UNAVAILABLE" });
  });
});
