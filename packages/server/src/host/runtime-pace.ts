/**
 * The pace of V8's collector and compiler for a process that is a node and nothing else.
 *
 * A node's own heap is small (some 20 MiB) while frames and entries pass through memory outside of it at the rate of
 * the traffic. By default every few MiB of that make the collector mark the whole heap: with bodies of 1 KiB
 * several times a second, up to a third of the processor time. Letting the sum grow to five times the heap first
 * takes most of it away; beyond 64 MiB outside of the heap the collector comes anyway.
 *
 * And a node runs the same few hundred functions for as long as it lives, but with traffic in batches it calls each of
 * them seldom: by default some are still being compiled after 25 s of full load. A smaller budget has them compiled
 * sooner. They are small, too, and one call passes through many: by default V8 joins some of them only. Twice the
 * room for that takes a tenth off the time of the thread that they run in.
 *
 * Nor shall V8 decide by itself that what some line of code makes is long-lived. It does so when nearly all of it
 * survived one collection, as in a second when all calls wait for the disk, and takes it back late: until then the
 * messages of every call are garbage that only full collections find, with all that they refer to.
 */
import { setFlagsFromString } from "node:v8";

const HEAP_GROWING_PERCENT = 400;
/** V8's own is 67,584 bytes of bytecode. Far smaller ones compile functions before it is known how they are used. */
const INTERRUPT_BUDGET = 20_000;
/** Bytes of bytecode that may be joined to one function; V8's own are 920. */
const INLINED_MAX = 1_840;

/** Sets it for this process, from now on. */
export function paceRuntime(): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWING_PERCENT}`);
  setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET}`);
  setFlagsFromString(`--max-inlined-bytecode-size-cumulative=${INLINED_MAX}`);
  setFlagsFromString("--no-allocation-site-pretenuring");
}
