/** Branded number types for the identifiers and times that several layers share, with validating constructors. */
import { assert } from "./assert.ts";
import type { Brand } from "./brand.ts";

/** Identifies a cluster node: 1 … 65,535. It is set by configuration and never reused for another machine's data. */
export type NodeId = Brand<number, "NodeId">;
/**
 * Counts how often a node has been admitted to the cluster. It is 0 during probation (while a node that may have lost
 * data is not allowed to vote), and otherwise at least 1. A wiped node rejoins with a new incarnation.
 */
export type Incarnation = Brand<number, "Incarnation">;
/** A Raft group of the cluster: 0 … 65,535. Group 0 holds the catalogue of queues. */
export type GroupId = Brand<number, "GroupId">;
/** A Raft term, 0 … 2^53 - 1; 0 is before the first election. */
export type Term = Brand<number, "Term">;
/** A position in a group's log, from 1; 0 is before the first entry. */
export type LogIndex = Brand<number, "LogIndex">;
/**
 * Cluster time in ms, advanced by the monotonic clocks of successive leaders and recorded in the Raft log. It is
 * unrelated to Unix time, so only differences are meaningful.
 */
export type ClusterTimeMs = Brand<number, "ClusterTimeMs">;
/** Wall-clock time in ms since 1970 UTC. It is for display only, never for deadlines. */
export type WallTimeMs = Brand<number, "WallTimeMs">;
/** A reading of one process's monotonic clock in ms, possibly fractional. It is meaningless on another node. */
export type MonotonicMs = Brand<number, "MonotonicMs">;
/** A span of time in ms. */
export type DurationMs = Brand<number, "DurationMs">;

function isIntegerInRange(value: number, from: number, to: number): boolean {
  return Number.isSafeInteger(value) && value >= from && value <= to;
}

/** Validates `value` and brands it as a `NodeId`. */
export function nodeId(value: number): NodeId {
  assert(isIntegerInRange(value, 1, 0xffff), "node id must be 1 to 65535");
  return value as NodeId;
}

/** Validates `value` and brands it as an `Incarnation`. */
export function incarnation(value: number): Incarnation {
  assert(isIntegerInRange(value, 0, 0xffff_ffff), "incarnation must be 0 to 2^32 - 1");
  return value as Incarnation;
}

/** Validates `value` and brands it as a `GroupId`. */
export function groupId(value: number): GroupId {
  assert(isIntegerInRange(value, 0, 0xffff), "group id must be 0 to 65535");
  return value as GroupId;
}

/** Validates `value` and brands it as a `Term`. */
export function term(value: number): Term {
  assert(isIntegerInRange(value, 0, Number.MAX_SAFE_INTEGER), "term must be a safe integer");
  return value as Term;
}

/** Validates `value` and brands it as a `LogIndex`. */
export function logIndex(value: number): LogIndex {
  assert(isIntegerInRange(value, 0, Number.MAX_SAFE_INTEGER), "log index must be a safe integer");
  return value as LogIndex;
}

/** Validates `value` and brands it as a `ClusterTimeMs`. */
export function clusterTime(value: number): ClusterTimeMs {
  assert(isIntegerInRange(value, 0, Number.MAX_SAFE_INTEGER), "cluster time must be whole ms");
  return value as ClusterTimeMs;
}

/** Validates `value` and brands it as a `WallTimeMs`. */
export function wallTime(value: number): WallTimeMs {
  assert(isIntegerInRange(value, 0, Number.MAX_SAFE_INTEGER), "wall time must be whole ms");
  return value as WallTimeMs;
}

/** Validates `value` and brands it as a `MonotonicMs`. */
export function monotonic(value: number): MonotonicMs {
  assert(value >= 0, "monotonic time must not be negative");
  return value as MonotonicMs;
}

/** Validates `value` and brands it as a `DurationMs`. */
export function duration(value: number): DurationMs {
  assert(value >= 0, "a duration must not be negative");
  return value as DurationMs;
}
