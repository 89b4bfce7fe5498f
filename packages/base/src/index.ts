/** Basic building blocks for every layer: assertions, binary encoding, branded ids and collections. No dependencies. */
export { AssertionError, assert, must, unreachable } from "./assert.ts";
export type { Brand } from "./brand.ts";
export { BufferPool } from "./buffer-pool.ts";
export { ByteReader, ByteWriter, equalBytes, toHex } from "./bytes.ts";
export type { Codec, FieldCodecs, Variants } from "./codec.ts";
export {
  blob,
  bool,
  copied,
  custom,
  decodeWith,
  encodeWith,
  list,
  MALFORMED,
  mapped,
  nonZero,
  oneOf,
  optional,
  raw,
  repeated,
  struct,
  text,
  u8,
  u16,
  u32,
  u48,
  u53,
  union,
  zeroAs,
} from "./codec.ts";
export { LEVEL_MAX, LEVEL_MIN, lastReleaseOf } from "./feature-levels.ts";
export { StateHasher } from "./hash.ts";
export { Heap } from "./heap.ts";
export type {
  ClusterTimeMs,
  DurationMs,
  GroupId,
  Incarnation,
  LogIndex,
  MonotonicMs,
  NodeId,
  Term,
  WallTimeMs,
} from "./ids.ts";
export {
  clusterTime,
  duration,
  groupId,
  incarnation,
  logIndex,
  monotonic,
  nodeId,
  term,
  wallTime,
} from "./ids.ts";
export type { NewerFormat } from "./newer-format.ts";
export { describeNewer } from "./newer-format.ts";
export { NODE_CAPS } from "./node-caps.ts";
export { PartialSort } from "./partial-sort.ts";
export type { Clock, Crc32 } from "./ports.ts";
export type { Random } from "./prng.ts";
export { between, Prng } from "./prng.ts";
export { RecentMap } from "./recent-map.ts";
export { Ring } from "./ring.ts";
export { TransientMap } from "./transient-map.ts";
export { decodeUtf8, encodeUtf8, encodeUtf8Transiently } from "./utf8.ts";
export { NEW_WORK_WAITS, type WaitLimits, WorkQueue } from "./work-queue.ts";
export { assertWriterRanges } from "./writer-ranges.ts";
