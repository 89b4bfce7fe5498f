/**
 * Tunes V8's garbage collector and compiler for a process that only runs a node. heap-policy.ts decides the heap's size.
 *
 * Compilation: a replication round passes through long chains of small functions, on CPU caches that other processes
 * have just used. By default V8 inlines only some of them, so the inlining budget is doubled. Bytecode is kept, so that
 * an idle node need not compile it again.
 *
 * Pretenuring is disabled. V8 treats an allocation site as long-lived when nearly all its objects survive one
 * collection, which happens whenever all calls wait for a slow disk. V8 is slow to revert that decision. Until it does,
 * the messages of every call, and everything they reference, are freed only by full collections.
 *
 * V8 reads `--max-semi-space-size` only at its start. It reads the factor by which the young generation grows at every
 * collection, so a factor of 1 stops the growth at run time.
 */
import { constants, type PerformanceEntry, PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { isRecord } from "@kqueuey/contract";
import { HeapPolicy, type HeapSizes } from "./heap-policy.ts";

/** The maximum bytes of bytecode inlined into one function. V8's default is 920. */
const INLINED_MAX = 1_840;

/** Applies the V8 flags to this process, except where the user has started Node with a flag for the same purpose. */
export function tuneV8(): void {
  const given = [...process.execArgv, process.env["NODE_OPTIONS"]].join().replaceAll("_", "-");
  const set = (topic: string, flag: string): void => {
    if (!given.includes(topic)) setFlagsFromString(flag);
  };
  set("inlined-bytecode-size", `--max-inlined-bytecode-size-cumulative=${INLINED_MAX}`);
  set("allocation-site-pretenuring", "--no-allocation-site-pretenuring");
  set("flush-bytecode", "--no-flush-bytecode");
  const policy = new HeapPolicy();
  const adjust = (): void => {
    const { growingPercent, mayYoungGrow } = policy.settings(performance.now(), heapSizes());
    set("heap-growing-percent", `--heap-growing-percent=${growingPercent}`);
    set("semi-space", `--semi-space-growth-factor=${mayYoungGrow ? 2 : 1}`);
  };
  adjust();
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries())
      if (isFullCollection(entry)) policy.recordFullCollection(entry.startTime);
    adjust();
  }).observe({ type: "gc" });
}

function isFullCollection(entry: PerformanceEntry): boolean {
  const detail = "detail" in entry ? entry.detail : undefined;
  return isRecord(detail) && detail["kind"] === constants.NODE_PERFORMANCE_GC_MAJOR;
}

function heapSizes(): HeapSizes {
  const sizes = { semiSpaceBytes: 0, oldBytes: 0 };
  for (const { space_name, space_used_size, space_available_size } of getHeapSpaceStatistics()) {
    if (space_name === "new_space") sizes.semiSpaceBytes = space_used_size + space_available_size;
    if (space_name === "old_space") sizes.oldBytes = space_used_size;
  }
  return sizes;
}
