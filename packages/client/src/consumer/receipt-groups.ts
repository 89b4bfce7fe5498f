/** Divides receipts by the Raft group that issued them, because one call goes to one group. */
import { groupOfReceipt, RELAXED_LIMITS } from "@kqueuey/contract";
import type { ReceiptRef } from "./receipt-operation.ts";

/** The maximum number of receipts in one call. */
export const BATCH_MAX: number = RELAXED_LIMITS.batchEntries.max;
/** The receipts of one call. */
interface Share {
  readonly receipts: readonly ReceiptRef[];
  /** Their positions in the caller's list. Absent if the call has the whole list. */
  readonly positions?: readonly number[];
}

/** Divides a list into calls, each with the receipts of one Raft group. */
export function divide(receipts: readonly ReceiptRef[]): readonly Share[] {
  if (isFromOneResponse(receipts) && receipts.length <= BATCH_MAX) return [{ receipts }];
  const shares: Share[] = [];
  const open = new Map<number, { receipts: ReceiptRef[]; positions: number[] }>();
  receipts.forEach((receipt, position) => {
    const group = groupOf(receipt);
    let share = open.get(group);
    if (share === undefined || share.positions.length === BATCH_MAX) {
      share = { receipts: [], positions: [] };
      open.set(group, share);
      shares.push(share);
    }
    share.receipts.push(receipt);
    share.positions.push(position);
  });
  return shares;
}

function isFromOneResponse(receipts: readonly ReceiptRef[]): boolean {
  const [first] = receipts;
  if (typeof first !== "object") return false;
  for (const each of receipts)
    if (typeof each !== "object" || each.packed !== first.packed) return false;
  return true;
}

/** Returns the Raft group that issued a receipt. */
export function groupOf(receipt: ReceiptRef): number {
  return groupOfReceipt(typeof receipt === "string" ? receipt : receipt.packed.receipts.head);
}
