/**
 * Tunes V8's garbage collector and compiler for a process that only runs a node.
 *
 * Heap growth: a node's heap is small (about 20 MiB), while frames and entries pass through off-heap memory at the rate
 * of the traffic. By default, every few MiB of off-heap allocation trigger a full mark of the heap. With 1 KiB bodies,
 * this happens several times a second and takes up to a third of the CPU time. Letting the total grow to five times the
 * heap removes most of that cost. Beyond 64 MiB of off-heap memory, the collector runs anyway.
 *
 * Compilation: a node runs the same few hundred functions for its whole life, but with batched traffic each is called
 * rarely, so by default some are still unoptimised after 25 s of full load. A smaller interrupt budget optimises them
 * sooner. The functions are small and call chains are deep, and by default V8 inlines only some of them. Doubling the
 * inlining budget cuts the main thread's CPU time by a tenth.
 *
 * Pretenuring is disabled. V8 treats an allocation site as long-lived when nearly all its objects survive one
 * collection, which happens whenever all calls wait for a slow disk. V8 is slow to revert that decision. Until it does,
 * the messages of every call, and everything they reference, are freed only by full collections.
 */
import { setFlagsFromString } from "node:v8";

const HEAP_GROWING_PERCENT = 400;
/**
 * V8's default is 67,584 bytes of bytecode. A much smaller budget optimises functions before there is enough type
 * feedback.
 */
const INTERRUPT_BUDGET = 20_000;
/** The maximum bytes of bytecode inlined into one function. V8's default is 920. */
const INLINED_MAX = 1_840;

/** Applies the V8 flags to this process. */
export function tuneV8(): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`);
  // Later versions of V8 do not have this flag, and print an error for it.
  if (process.versions.node.startsWith("20.")) {
    setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET}`);
  }
  setFlagsFromString(`--max-inlined-bytecode-size-cumulative=${INLINED_MAX}`);
  setFlagsFromString("--no-allocation-site-pretenuring");
}
