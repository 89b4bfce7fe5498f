/** Test helpers that bring a Raft group's store into the states that its tests start from. */
import { crc32 } from "node:zlib";
import { logIndex } from "@kqueuey/base";
import type { GroupStoreLimits } from "../src/api/group-deps.ts";
import type { BodyRef } from "../src/api/store-types.ts";
import { body } from "../src/testing/body-fixture.ts";
import { ToyNode } from "../src/testing/toy-node.ts";

export const KIB = 1024;

export function started(limits: Partial<GroupStoreLimits> = {}): ToyNode {
  const node = new ToyNode(crc32, { limits });
  node.start();
  return node;
}

export function bytesOf(node: ToyNode, from: number, upTo: number): number {
  return node.entries(from, upTo).reduce((sum, { data }) => sum + data.length, 0);
}

/**
 * Adds 60 bodies and releases most of them, which leaves WAL segments that are mostly garbage. Returns the live bodies.
 */
export function sparse(node: ToyNode): readonly BodyRef[] {
  const refs = Array.from({ length: 30 }, (_, at) => {
    return node.add([body(at, 4 * KIB), body(at + 1, 2 * KIB)]);
  }).flat();
  const alive = refs.filter((_, at) => at % 5 === 0);
  node.add(
    [],
    refs.filter((_, at) => at % 5 !== 0),
  );
  return alive;
}

export function beginCheckpoint(node: ToyNode): boolean {
  const index = logIndex(node.machine.appliedIndex);
  const [entry] = node.entries(index, index);
  if (entry === undefined) throw new Error("expected the last applied entry to be readable");
  const meta = { index, term: entry.term, membership: new Uint8Array(0) };
  return node.store.checkpoint(node.machine, meta, () => undefined);
}

export function areReadable(node: ToyNode, refs: readonly BodyRef[]): boolean {
  const read = node.call<readonly Uint8Array[]>((done) => node.store.readBodies(refs, done));
  return read.ok && read.value.every((record) => record.length > KIB);
}
