/** Tests the parents that a running job sends, through the brokers of a cluster with several Raft groups. */
import { ByteWriter, must } from "@kqueuey/base";
import { formatBatchKey, KQueueyError } from "@kqueuey/contract";
import { COMMAND, encodeCloseParents, messageIdBytes } from "@kqueuey/queue";
import type { EngineRequest } from "@kqueuey/replica";
import { describe, expect, test, vi } from "vitest";
import { JobBench } from "../../../test/job-bench.ts";
import { context, FIFO, message } from "../../../test/partition-bench.ts";
import type { MemoryClusterOptions } from "../../testing/memory-cluster.ts";
import type { CallContext, NewMessage, QueueAttributeChanges, ReceivedMessage } from "../broker.ts";
import { CallAborter } from "../call-signal.ts";
import { callEngine } from "../calls/engine-call.ts";

const CANCELLED = /^RECEIPT_STALE: .* was cancelled/;
const ENDED = /^RECEIPT_STALE: .* has ended/;

/** A collection in `outer` has one job in `q`, which sends documents to `inner`. Its first failure is final. */
class JoinBench extends JobBench {
  outerId = "";

  static async open(
    attributes: QueueAttributeChanges = {},
    options: MemoryClusterOptions = {},
  ): Promise<JoinBench> {
    const bench = new JoinBench(options);
    for (const name of ["outer", "inner"]) await bench.create(name, attributes);
    await bench.createWithDeadLetters(attributes);
    return bench;
  }

  /** Sends a collection and its job, and receives the job. */
  async startJob({ key = "c", queue = "q", allowFailures = false } = {}): Promise<ReceivedMessage> {
    const job = { children: 1, allowFailures };
    this.outerId = await this.sendOne("outer", key, { deduplicationId: key, job });
    const parent = { queue: "outer", id: this.outerId, index: 0 };
    await this.sendOne(queue, "job", { groupId: "g", job: { parent } });
    return this.receiveOne(queue);
  }

  /** Returns "stored", "duplicate", or the error's code and text for each message. */
  async outcomes(messages: readonly NewMessage[], caller = context()): Promise<string[]> {
    const results = await this.run((broker) => broker.send(caller, "inner", messages));
    return results.map((each) => {
      if (!each.ok) return `${each.error.code}: ${each.error.message}`;
      return each.duplicate === true ? "duplicate" : "stored";
    });
  }

  async join(job: ReceivedMessage, key = "d"): Promise<string | undefined> {
    return (await this.outcomes([documentOf(job, key)]))[0];
  }

  async total(): Promise<number | undefined> {
    const query = { messageIds: [this.outerId], waitMs: 0 };
    const [found] = await this.run((broker) => broker.getResult(context(), "outer", query));
    return found?.children?.total;
  }

  /** Acknowledges the available messages of a queue after the reports have arrived, and returns their bodies. */
  finished(queue: string): Promise<string[]> {
    this.settle();
    return this.texts(queue);
  }

  async kill(job: ReceivedMessage): Promise<void> {
    await this.release("q", job, { failure: "broken", isFinal: true });
    this.settle();
  }

  async redrive({ messageId }: ReceivedMessage): Promise<ReceivedMessage> {
    expect(await this.retry("q", messageId)).toBe("retried");
    this.settle();
    return this.receiveOne("q");
  }

  async closeOuter(): Promise<void> {
    const { engine } = this.cluster.leader;
    const group = this.groupOf("outer");
    const { machine } = must(this.cluster.leaderOf(group).engine.replica(group), "a replica");
    const id = must(messageIdBytes(this.outerId), "an id");
    const parents = machine
      .queueIds()
      .flatMap((each) => machine.jobs.result(each, id)?.waitingAt ?? []);
    const writer = new ByteWriter();
    encodeCloseParents(writer, parents);
    const request = { kind: "command", command: writer.view(), caller: undefined } as const;
    await this.finish(callEngine(engine, group, request));
  }

  async cancelJob({ messageId }: ReceivedMessage): Promise<void> {
    const target = { messageId, includesRunning: true } as const;
    await this.run((broker) => broker.cancelMessage(context(), "q", target));
  }

  /** Sends a document, and runs `between` just before the first engine request that `isHeld` selects. */
  async joinAround(
    job: ReceivedMessage,
    isHeld: (request: EngineRequest) => boolean,
    between: () => Promise<unknown>,
    caller: CallContext = context(),
  ): Promise<string> {
    const { engine, broker } = this.cluster.leader;
    const call = engine.call.bind(engine);
    const spy = vi.spyOn(engine, "call");
    const held = new Promise<() => void>((resolve) => {
      spy.mockImplementation((group, request, done) => {
        if (!isHeld(request)) return call(group, request, done);
        resolve(() => call(group, request, done));
        return 0;
      });
    });
    const sent = broker.send(caller, "inner", [documentOf(job, "d")]);
    const resume = await this.finish(held);
    spy.mockRestore();
    await between();
    resume();
    const result = must((await this.finish(sent))[0], "a result");
    if (result.ok) return "stored";
    const { code, message: text } = KQueueyError.from(result.error);
    return `${code}: ${text}`;
  }
}

/** A parent without children, which is available at once. */
function documentOf({ receiptHandle: joins }: ReceivedMessage, key: string): NewMessage {
  return message("document", { deduplicationId: key, job: { children: 0, joins } });
}

function isClaim(request: EngineRequest): boolean {
  return request.kind === "command" && request.command[0] === COMMAND.claimPlace;
}

function isSend(request: EngineRequest): boolean {
  return request.kind === "command" && !isClaim(request);
}

describe.each([{}, { partitions: 3 }])("with the attributes %j", (attributes) => {
  test("the outer parent waits for each key once, whichever node is asked, also after a failover", async () => {
    const bench = await JoinBench.open(attributes);
    const groups = ["outer", "inner", "q"].flatMap((name) => [
      bench.groupOf(name),
      ...bench.partitionsOf(name).map(({ group }) => group),
    ]);
    expect(new Set(groups).size).toBeGreaterThan(2);
    const job = await bench.startJob();
    const long = "k".repeat(128);
    const documents = ["a", long, "a"].map((key) => documentOf(job, key));
    expect(await bench.outcomes(documents)).toEqual(["stored", "stored", "duplicate"]);
    bench.failOver("outer");
    for (const _ of bench.cluster.nodes) expect(await bench.join(job, long)).toBe("duplicate");
    expect(await bench.total()).toBe(3);
    await bench.acknowledge("q", [job]);
    expect(await bench.finished("outer")).toEqual([]);
    expect(await bench.finished("inner")).toHaveLength(2);
    expect(await bench.finished("outer")).toEqual(["c"]);
  });

  test("a job that outlasts its document and dies is awaited, and its redrive finds the same place", async () => {
    const bench = await JoinBench.open(attributes);
    const job = await bench.startJob();
    await bench.join(job);
    expect(await bench.finished("inner")).toHaveLength(1);
    await bench.kill(job);
    expect(await bench.join(job)).toMatch(ENDED);
    expect(await bench.finished("outer")).toEqual([]);
    const again = await bench.redrive(job);
    expect([await bench.join(again), await bench.total()]).toEqual(["duplicate", 2]);
    await bench.acknowledge("q", [again]);
    expect(await bench.finished("outer")).toEqual(["c"]);
  });
});

test("a job in a FIFO queue and an heir join like any other child", async () => {
  const bench = await JoinBench.open();
  await bench.create("jobs.fifo", FIFO);
  const job = await bench.startJob({ queue: "jobs.fifo" });
  expect(await bench.join(job, "a")).toBe("stored");
  const heir = { queue: "q", message: message("heir", { job: { inheritsParent: true } }) };
  await bench.complete("jobs.fifo", job, { messages: [heir] });
  bench.settle();
  const next = await bench.receiveOne("q");
  expect([await bench.join(next, "a"), await bench.join(next, "b")]).toEqual([
    "duplicate",
    "stored",
  ]);
  expect(await bench.total()).toBe(3);
});

test.each(["d", "k".repeat(128)])("a joined parent can use its own key again", async (key) => {
  const bench = await JoinBench.open();
  await bench.join(await bench.startJob(), key);
  const document = await bench.receiveOne("inner");
  expect(await bench.join(document, key)).toBe("stored");
  expect(await bench.join(document, key)).toBe("duplicate");
  expect(await bench.total()).toBe(3);
});

test("a key is private to the outer parent, even after that has stopped waiting", async () => {
  const bench = await JoinBench.open();
  const independent = message("document", { deduplicationId: "d", job: { children: 0 } });
  const first = await bench.startJob({ key: "first" });
  expect(await bench.join(first)).toBe("stored");
  const cancelled = bench.run((broker) => broker.cancelMessage(context(), "inner", { key: "d" }));
  expect(await cancelled).toBe("gone");
  expect(await bench.outcomes([independent])).toEqual(["stored"]);
  await bench.cancel("outer", bench.outerId);
  expect([await bench.join(first), await bench.join(first, "e")]).toEqual(["duplicate", "stored"]);
  expect(await bench.join(await bench.startJob({ key: "second" }))).toBe("stored");
  await bench.sendOne("q", "not a child");
  expect(await bench.join(await bench.receiveOne("q"))).toBe("duplicate");
});

test("a refused parent claims no place, and is no duplicate of an independent parent", async () => {
  const bench = await JoinBench.open({ maximumMessageBytes: 1_024 });
  const job = await bench.startJob();
  await bench.sendOne("inner", "independent", { deduplicationId: "d", job: { children: 0 } });
  const valid = documentOf(job, "d");
  const tooLarge = { ...valid, body: new Uint8Array(2_000) };
  const refusals: [NewMessage, RegExp][] = [
    [tooLarge, /^MESSAGE_TOO_LARGE/],
    [{ ...valid, delayMs: 5 }, /cannot have a delay/],
    [message("x", { job: valid.job }), /must have a deduplication key/],
    [{ ...valid, job: { joins: job.receiptHandle } }, /only a parent can join/],
    [documentOf({ ...job, receiptHandle: "foreign" }, "d"), /^RECEIPT_INVALID/],
  ];
  for (const [each, text] of refusals)
    expect(await bench.outcomes([each])).toEqual([expect.stringMatching(text)]);
  const keyed = context(formatBatchKey("b", bench.cluster.leader.host.wallMs()));
  const batch = await bench.outcomes([valid, message("x".repeat(2_000))], keyed);
  expect(batch).not.toContain("stored");
  expect(await bench.total()).toBe(1);
});

test("only the latest delivery of a job that has not been cancelled can join", async () => {
  const bench = await JoinBench.open();
  await bench.set("q", { deadLetter: { queue: "dead", maximumReceives: 5 } });
  const first = await bench.startJob();
  await bench.release("q", first);
  const second = await bench.receiveOne("q");
  expect(await bench.join(first)).toMatch(/^RECEIPT_STALE: .* delivered again/);
  await bench.cancelJob(second);
  expect(await bench.join(second)).toMatch(CANCELLED);
  expect(await bench.total()).toBe(1);
});

test("the retry of a call stores its other messages once, although the job has ended in between", async () => {
  const bench = await JoinBench.open();
  const job = await bench.startJob();
  const batch = [message("plain"), documentOf(job, "d")];
  await bench.outcomes(batch, context("call"));
  await bench.acknowledge("q", [job]);
  await bench.outcomes(batch, context("call"));
  expect((await bench.finished("inner")).toSorted()).toEqual(["document", "plain"]);
});

test("below feature level 11, a joining parent is refused", async () => {
  const bench = await JoinBench.open({}, { pinnedLevel: 10 });
  expect(await bench.join(await bench.startJob())).toMatch(/^UNSUPPORTED: .* feature level 11/);
  expect(await bench.peek("inner")).toEqual([]);
});

describe.each([
  ["claim", isClaim],
  ["send", isSend],
])("just before the %s", (_, isHeld) => {
  const cancelFlow = async (bench: JoinBench, job: ReceivedMessage): Promise<void> => {
    await bench.closeOuter();
    await bench.cancelJob(job);
    await bench.cancel("outer", bench.outerId);
  };

  test.each<[string, (bench: JoinBench, job: ReceivedMessage) => Promise<unknown>]>([
    ["the outer parent is closed", (bench) => bench.closeOuter()],
    ["the flow is cancelled", cancelFlow],
    [
      "the flow is cancelled and the job's lease ends",
      (bench, job) => cancelFlow(bench, job).then(() => bench.release("q", job)),
    ],
  ])("%s and the caller goes away, so the document does not remain", async (_, between) => {
    const bench = await JoinBench.open();
    const job = await bench.startJob();
    const signal = new CallAborter();
    const act = (): Promise<void> => between(bench, job).then(() => signal.abort());
    const outcome = await bench.joinAround(job, isHeld, act, { ...context(), signal });
    expect(outcome).toMatch(/^RECEIPT_STALE/);
    expect(await bench.peek("inner")).toEqual([]);
  });

  test("only the outer parent is cancelled, so the document is an ordinary parent", async () => {
    const bench = await JoinBench.open();
    const job = await bench.startJob();
    const between = () => bench.cancel("outer", bench.outerId);
    expect(await bench.joinAround(job, isHeld, between)).toBe("stored");
    expect(await bench.finished("inner")).toEqual(["document"]);
  });
});

test("a job that is acknowledged before its claim is refused, and after its claim is awaited", async () => {
  const bench = await JoinBench.open();
  const finish = (job: ReceivedMessage) => () =>
    bench.acknowledge("q", [job]).then(() => bench.settle());
  const early = await bench.startJob({ key: "early" });
  expect(await bench.joinAround(early, isClaim, finish(early))).toMatch(ENDED);
  expect(await bench.finished("outer")).toEqual(["early"]);
  const late = await bench.startJob({ key: "late" });
  expect(await bench.joinAround(late, isSend, finish(late))).toBe("stored");
  expect(await bench.finished("outer")).toEqual([]);
  expect(await bench.finished("inner")).toEqual(["document"]);
  expect(await bench.finished("outer")).toEqual(["late"]);
});
