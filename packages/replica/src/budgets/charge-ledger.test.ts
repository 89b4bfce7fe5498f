/** Tests that the restrictions of a pipeline outlast a change of leader, but not their cause. */
import { groupId, must, nodeId } from "@kqueuey/base";
import { LEVEL_MAX, type QueueId, queueId } from "@kqueuey/queue";
import { expect, test } from "vitest";
import { completeOf, jobOf } from "../../test/job-commands.ts";
import { HANDOVER_MS, RestrictedQueues } from "../health/restricted-queues.ts";
import { creationOf, ManualLog, sendOf } from "../testing/manual-log.ts";
import { ChargeLedger } from "./charge-ledger.ts";

const [FIRST, MIDDLE, LAST] = [queueId(1), queueId(2), queueId(3)];
const STAGES = [FIRST, MIDDLE, LAST];
const PEER = nodeId(2);

/** Each stage has its own Raft group. The peer leads one of them, and this node leads the others. */
class Pipeline {
  readonly own = new RestrictedQueues();
  readonly peer = new RestrictedQueues();
  readonly leaders = new Map<QueueId, ChargeLedger>();
  backlogBytes = 1_000;
  shareBytes = 100;
  isPeerUp = true;
  readonly #logs = new Map(STAGES.map((id) => [id, new ManualLog(groupId(id), LEVEL_MAX)]));
  #nowMs = 0;

  constructor(ledByPeer: QueueId) {
    for (const [id, log] of this.#logs) {
      log.write(creationOf(id, `q${id}`));
      this.elect(id, id === ledByPeer ? this.peer : this.own);
    }
    this.leaders.get(LAST)?.review(LAST);
    this.pass(200);
    this.#passOn(MIDDLE, LAST);
    this.#passOn(FIRST, MIDDLE);
  }

  elect(id: QueueId, restricted: RestrictedQueues): void {
    const ledger = new ChargeLedger({
      restricted,
      machine: () => must(this.#logs.get(id), "a log").machine,
      metadata: () => undefined,
      isShort: () => true,
      shareBytes: () => this.shareBytes,
      heldBytes: (queue) => (queue === LAST ? this.backlogBytes : 0),
      isLocal: (queue) => queue === LAST && id === LAST,
      costOf: (flow) => flow.bodyBytes,
    });
    this.leaders.set(id, ledger);
  }

  pass(ms: number): void {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; this.#nowMs += 100) {
      for (const node of [this.own, this.peer]) node.tick(this.#nowMs);
      for (const ledger of this.leaders.values()) ledger.run(this.#nowMs);
      if (this.isPeerUp) this.own.onReport(PEER, this.peer.takeReport());
      this.peer.onReport(nodeId(1), this.own.takeReport());
    }
  }

  #passOn(source: QueueId, target: QueueId): void {
    const log = must(this.#logs.get(source), "a log");
    log.write(sendOf(source, ["a"]));
    const followUp = { target, isFifo: false, ...jobOf("a follow-up") };
    log.write(completeOf(log.receive(source, 1), "", [followUp]));
    this.pass(200);
  }
}

test.each(STAGES.flatMap((stage) => ["steps down", "crashes"].map((event) => ({ stage, event }))))(
  "a pipeline stays overcharged when the leader of stage $stage $event",
  ({ stage, event }) => {
    const pipeline = new Pipeline(stage);
    const { own, leaders } = pipeline;
    expect(own.causeOf(FIRST)).toBe(LAST);
    pipeline.isPeerUp = event === "steps down";
    if (pipeline.isPeerUp) leaders.get(stage)?.stop();
    else own.onDown(PEER);
    leaders.delete(stage);
    pipeline.pass(HANDOVER_MS / 2);
    pipeline.elect(stage, own);
    pipeline.pass(2 * HANDOVER_MS);
    expect([own.causeOf(FIRST), own.overchargedCount]).toEqual([LAST, 2]);
    pipeline.backlogBytes = 0;
    pipeline.pass(300);
    expect(own.isEmpty).toBe(true);
  },
);

test.each([
  { withinShareMs: 1_000, backlogBytes: 1_000, cause: LAST },
  { withinShareMs: 1_000, backlogBytes: 999, cause: undefined },
  { withinShareMs: 3_000, backlogBytes: 1_000, cause: undefined },
])(
  "a queue that exceeds its share again after $withinShareMs ms with $backlogBytes bytes restricts its sources only if it has not shrunk and their charges are recent",
  ({ withinShareMs, backlogBytes, cause }) => {
    const pipeline = new Pipeline(MIDDLE);
    pipeline.shareBytes = 1_000;
    pipeline.backlogBytes = backlogBytes;
    pipeline.pass(withinShareMs);
    expect(pipeline.own.isEmpty).toBe(true);
    pipeline.shareBytes = 100;
    pipeline.leaders.get(LAST)?.review(LAST);
    pipeline.pass(200);
    expect(pipeline.own.causeOf(FIRST)).toBe(cause);
  },
);
