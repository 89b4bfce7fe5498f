/** Fuzzes receipt handle validation. A forged handle must never be accepted as one that the cluster issued. */
import { decodeUtf8, encodeUtf8, groupId } from "@kqueuey/base";
import { parseReceiptHandle } from "@kqueuey/contract";
import { type GrantedOutcome, queueId, type Receipt } from "@kqueuey/queue";
import { Receipts } from "../../../../packages/server/src/broker/calls/receipts.ts";
import { grantOf } from "../samples.ts";
import { ensure, type Session, type Target } from "../target.ts";

const QUEUE = queueId(5);
const COUNT = 20;
const GROUP = groupId(0);
/** The first fencing token of each grant that the target issues. */
const FIRST_TOKENS = [100, 2 ** 47] as const;

/** The `receipts` fuzz target. */
export const receipts: Target = {
  name: "receipts",
  property:
    "An accepted receipt handle belongs to a grant that the cluster issued, and names that grant's queue.",
  smokeInputs: 5_000,
  open(random): Session {
    const secret = Uint8Array.from({ length: 32 }, () => random.nextU32() & 0xff);
    const ours = new Receipts(secret);
    const other = new Receipts(new Uint8Array(32));
    const handles = FIRST_TOKENS.flatMap((first) =>
      [false, true].flatMap((isSqs) => ours.make(GROUP, grantFrom(first), isSqs)),
    );
    const foreign = other.make(GROUP, grantFrom(FIRST_TOKENS[0]));
    const issued = new Set(handles);
    return {
      samples: [...handles, ...foreign].map(encodeUtf8),
      run(input) {
        // As over HTTP, invalid UTF-8 becomes replacement characters.
        const text = decodeUtf8(input) ?? new TextDecoder().decode(input);
        parseReceiptHandle(text);
        const read = ours.read(text);
        ensure(read !== undefined || !issued.has(text), "a valid receipt handle was rejected");
        if (read === undefined) return;
        ensure(isGranted(read), "a receipt handle was accepted for a grant that was never issued");
      },
    };
  },
};

/**
 * Returns whether the receipt belongs to an issued grant. All receipts of a grant share one MAC, so the holder can pair
 * any message with one of the grant's tokens; the state machine rejects pairs that it did not issue, except in an SQS
 * delete of a redelivered message, which the same permission could also cancel. Tokens of other grants cannot
 * be forged.
 */
function isGranted({ group, queueId: queue, token, grantFirst, grantCount }: Receipt): boolean {
  const issued = FIRST_TOKENS.some((first) => first === grantFirst) && grantCount === COUNT;
  const inside = token >= grantFirst && token < grantFirst + grantCount;
  return issued && inside && group === GROUP && queue === QUEUE;
}

function grantFrom(first: number): GrantedOutcome {
  const tokens = Float64Array.from({ length: COUNT }, (_, i) => first + i);
  return { ...grantOf(COUNT, false), queueId: QUEUE, grantFirst: first, sequences: tokens, tokens };
}
