/**
 * Tunes V8's garbage collector and compiler for a process that only runs a node.
 *
 * Heap growth: a node's heap is small (about 20 MiB), while frames and entries pass through off-heap memory at the rate
 * of the traffic. By default, every few MiB of off-heap allocation trigger a full mark of the heap. With 1 KiB bodies,
 * this happens several times a second and takes up to a third of the CPU time. Letting the total grow to five times the
 * heap removes most of that cost. Beyond 64 MiB of off-heap memory, the collector runs anyway.
 *
 * Compilation: a replication round passes through long chains of small functions, on CPU caches that other processes
 * have just used. By default V8 inlines only some of them, so the inlining budget is doubled.
 *
 * Pretenuring is disabled. V8 treats an allocation site as long-lived when nearly all its objects survive one
 * collection, which happens whenever all calls wait for a slow disk. V8 is slow to revert that decision. Until it does,
 * the messages of every call, and everything they reference, are freed only by full collections.
 */
import { setFlagsFromString } from "node:v8";

const HEAP_GROWING_PERCENT = 400;
/** The maximum bytes of bytecode inlined into one function. V8's default is 920. */
const INLINED_MAX = 1_840;

/** Applies the V8 flags to this process. */
export function tuneV8(): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`);
  setFlagsFromString(`--max-inlined-bytecode-size-cumulative=${INLINED_MAX}`);
  setFlagsFromString("--no-allocation-site-pretenuring");
}
