/**
 * Applies acknowledgements. `tombstone` lists each receipt, and `tombstoneRanges` lists ranges of consecutive ones.
 * Both check the fencing token of every message, and produce the same results, retry record and chain hash.
 */
import { SETTLED } from "../../format/commands/outcome.ts";
import { type Core, STEP } from "../../state/core.ts";
import { type Call, queueOf } from "../call.ts";
import { deleteRange } from "../messages/ranges.ts";
import { completeSettle, settle } from "./settle.ts";

/** The size of a sequence number and a fencing token in a `tombstone` command. */
const RECEIPT_BYTES = 12;

/** Applies `tombstone` or `tombstoneRanges`, with a separate result for each receipt. */
export function applyTombstone(core: Core, call: Call): void {
  const queue = queueOf(core, call);
  if (queue === undefined) return;
  core.touch(queue);
  const count = call.u16();
  const hasRanges = call.kind === "tombstoneRanges";
  let allOk = true;
  core.chain.mix(STEP.settle);
  core.chain.number(queue.id);
  for (let done = 0; done < count;) {
    let sequence = call.u48();
    let token = call.u48();
    const end = done + (hasRanges ? call.u16() : readRange(call, sequence, token, count - done));
    while (done < end) {
      const max = end - done - 1;
      const range = max > 0 ? deleteRange(core, queue, { sequence, token, max }) : 0;
      const result = settle(core, queue, {
        kind: "tombstone",
        sequence,
        token,
        ms: 0,
        failure: "",
      });
      call.results[done] = result;
      if (result !== SETTLED.ok) allOk = false;
      core.chain.mix(sequence * 8 + result);
      if (range > 0) {
        call.results.fill(SETTLED.ok, done + 1, done + 1 + range);
        core.chain.mixSeries((sequence + 1) * 8 + SETTLED.ok, 8, range);
      }
      done += 1 + range;
      sequence += 1 + range;
      token += 1 + range;
    }
  }
  completeSettle(call, queue, count, allOk);
}

/** Reads the receipts of a `tombstone` that continue the one just read, and returns the length of that range. */
function readRange(call: Call, sequence: number, token: number, lengthMax: number): number {
  const start = call.at;
  let length = 1;
  while (length < lengthMax && call.u48() === sequence + length && call.u48() === token + length)
    length += 1;
  call.at = start + (length - 1) * RECEIPT_BYTES;
  return length;
}
