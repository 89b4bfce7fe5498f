/**
 * Replaces the inspection results that the engine's own tasks request from other nodes. A result is self-describing, so
 * it may have any shape, and an error in a task would stop the node. The tasks here archive the counters and the fates
 * of drained partitions, and remove a subscription.
 */
import { ByteReader, ByteWriter, decodeUtf8, encodeUtf8 } from "@kqueuey/base";
import { controlFrame, decodeFrame } from "../../../../packages/replica/src/wire/frame.ts";
import { decodeReply } from "../../../../packages/replica/src/wire/reply.ts";
import { writePlainData } from "../../../../packages/replica/src/wire/self-describing.ts";
import type { Frame } from "../../../../packages/sim/test/harness/scripted-cluster.ts";
import { TopicCluster } from "../../../../packages/sim/test/harness/topic-cluster.ts";
import { mutateJson } from "../mutate-json.ts";
import { concatBytes } from "../samples.ts";
import { ensure, type Target } from "../target.ts";

const COUNTERS = { published: 1, filtered: 2, delivered: 3, deadLettered: 4, dropped: 5 };
const ROW = { id: 0, lastDropAtMs: 6, waiting: 0, ...COUNTERS };
/** An input is a JSON document, which has the replacement for each kind of result. */
const SAMPLE = {
  topics: { kind: "topics", reports: [{ rows: [ROW, { ...ROW, id: 1 }] }] },
  fates: { kind: "fates", fates: "1.2.3;;4.5.6.2;;" },
};
const KINDS = Object.keys(SAMPLE);

/** The `peer-replies` fuzz target. */
export const peerReplies: Target = {
  name: "peer-replies",
  property: "An inspection result of any shape stops no node whose tasks have requested it.",
  smokeInputs: 2,
  open: () => ({
    samples: [encodeUtf8(JSON.stringify(SAMPLE))],
    mutate: (input, mutator) => mutateJson(input, mutator) ?? input,
    run,
  }),
};

/** The cluster throws as soon as a node has exited. */
function run(input: Uint8Array): void {
  const replacements = parse(input);
  const cluster = new TopicCluster({ partitions: 3 });
  const queue = cluster.subscriber("billing", { partitions: 3 });
  const replaced = new Set<string>();
  cluster.delivers = (frame) => {
    const kind = replaceResult(frame, replacements);
    if (kind !== undefined) replaced.add(kind);
    return kind === undefined;
  };
  for (const each of [queue, cluster.topicId]) cluster.repartition(each, 1, [cluster.others[0]]);
  cluster.unsubscribe("billing");
  const hasReplacedAll = cluster.pass(30_000, () => replaced.size === KINDS.length);
  ensure(hasReplacedAll, `the tasks requested only these results: ${[...replaced].join(", ")}`);
  cluster.pass(500);
  for (const { id, engine } of cluster.nodes)
    ensure(engine.stoppedReplicas().length === 0, `a replica of node ${id} has stopped`);
}

function parse(input: Uint8Array): ReadonlyMap<string, unknown> {
  try {
    return new Map(Object.entries(JSON.parse(decodeUtf8(input) ?? "")));
  } catch {
    return new Map();
  }
}

/** Delivers a replacement and returns the kind of the original result, or returns undefined for any other frame. */
function replaceResult(
  { from, to, bytes }: Frame,
  replacements: ReadonlyMap<string, unknown>,
): string | undefined {
  const frame = decodeFrame(bytes);
  if (frame?.kind !== "reply") return undefined;
  const reply = decodeReply(new ByteReader(frame.reply));
  if (reply?.kind !== "inspected" || !KINDS.includes(reply.result.kind)) return undefined;
  const writer = new ByteWriter();
  writer.raw(frame.reply.subarray(0, 1));
  try {
    writePlainData(writer, replacements.get(reply.result.kind) ?? {});
  } catch {
    // The value is nested too deeply for the encoder, so the reply stays truncated.
  }
  const forged = controlFrame({ ...frame, reply: writer.take() });
  to.engine.onFrame(from.id, "main", concatBytes(forged));
  return reply.result.kind;
}
