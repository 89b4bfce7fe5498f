/** Corrupts or wipes the data directory of a stopped node while the cluster is under load. */
import { describe, expect, test } from "vitest";
import { until } from "../harness/condition.ts";
import { call } from "../harness/rpc.ts";
import { damageFile, emptyDirectory } from "../nemesis/damage.ts";
import { type Field, shareArena } from "../nemesis/fixture.ts";
import type { DamageKind, FileKind } from "../nemesis/strike.ts";

const startField = shareArena();

describe("files of one of three nodes, damaged while it is down and load goes on", () => {
  // Jepsen found this in NATS JetStream: a flipped bit in one node's files lost entire streams.
  test("a bit in each kind of file: told, mended from the others, never served", {
    timeout: 240_000,
  }, async () => {
    const field = await startField();
    const { arena, load, nemesis, finish } = field;
    await arena.checkpointAll();
    const damages: readonly (readonly [FileKind, DamageKind])[] = [
      ["log", "flip"],
      ["manifest", "flip"],
      ["pages", "truncate"],
      ["current", "remove"],
      ["identity", "flip"],
    ];
    for (const [file, how] of damages) {
      await nemesis.strike({ kind: "damage", who: "follower", file, how, share: 0.4 });
      await load.acknowledged(20);
    }
    expect(await finish()).toEqual([]);
  });
});

describe("data lost on one node while another is down", () => {
  test("a damaged checkpoint does not count: without the third node nothing is acknowledged", async () => {
    const field = await startField();
    const { arena, load, finish } = field;
    await arena.checkpointAll();
    const [damaged = 0, down = 0, good = 0] = arena.ids;
    await arena.kill([damaged, down]);
    const { directory } = arena.cluster.place(damaged);
    for (const file of ["manifest", "pages"] as const) {
      expect(damageFile(directory, { file, how: "flip", share: 0.5 })).toBeDefined();
    }
    arena.start(damaged);
    await inProbation(field, damaged);
    await expectNothingAcknowledged(field, good);
    arena.start(down);
    await arena.whole();
    await load.acknowledged(20);
    expect(await finish()).toEqual([]);
  });

  test("a wiped node is taken in again while another is killed, and killed again", async () => {
    const field = await startField();
    const { arena, load, finish } = field;
    const [wiped = 0, down = 0, good = 0] = arena.ids;
    await arena.kill([wiped]);
    emptyDirectory(arena.cluster.place(wiped).directory);
    await arena.kill([down]);
    arena.start(wiped);
    // The wiped node reaches only one member. That is not enough to readmit it, and it must not bootstrap a new
    // cluster.
    await inProbation(field, wiped);
    await expectNothingAcknowledged(field, good);
    arena.start(down);
    await load.acknowledged(50);
    await arena.kill([down]);
    arena.start(down);
    await arena.whole();
    await load.acknowledged(50);
    expect(await finish()).toEqual([]);
  });
});

/**
 * Expects that the healthy node rejects a call that needs a quorum after its bounded wait, and that no send of the
 * running load is acknowledged during that time.
 */
async function expectNothingAcknowledged({ arena, load }: Field, good: number): Promise<void> {
  const acknowledged = load.acknowledgedCount;
  const url = arena.cluster.url(good);
  const asking = call(url, "QueueService/DescribeQueue", { queue: "any" }, { timeoutMs: 30_000 });
  await expect(asking).rejects.toMatchObject({ code: "UNAVAILABLE" });
  expect(load.acknowledgedCount).toBe(acknowledged);
}

/** Waits until the node reports that it is in probation, where it neither votes nor counts towards a quorum. */
async function inProbation({ arena }: Field, id: number): Promise<void> {
  await until(
    async () => {
      const { nodes } = await arena.cluster.status(id);
      return nodes.find((node) => node.id === id)?.role === "probation";
    },
    { what: `node ${id} to be in probation` },
  );
}
