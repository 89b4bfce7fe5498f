/** Prints the per-receipt outcomes of `ack`, `extend` and `release`. */
import type { ReceiptOutcome } from "@kqueuey/client";
import { type ClusterOptions, print } from "../../cluster/cluster-command.ts";
import type { CliContext } from "../../environment.ts";
import { CommandExit, EXIT_CODE } from "../../errors/exit-code.ts";
import { formatMessages, renderTable } from "../../render/table.ts";

/** How many characters of a receipt the table shows, which is enough to tell receipts apart. */
const RECEIPT_SHOWN_MAX = 24;

/** Prints the outcome of each receipt, and exits with code 5 unless all of them took effect. */
export function printOutcomes(
  context: CliContext,
  options: ClusterOptions,
  result: {
    readonly receipts: readonly string[];
    readonly outcomes: readonly ReceiptOutcome[];
    /** The verb for success: "deleted", "extended" or "released". */
    readonly done: string;
  },
): void {
  const { receipts, outcomes, done } = result;
  const json = outcomes.map((outcome, index) => ({
    receiptHandle: receipts[index],
    outcome: outcome.outcome,
    ...(outcome.outcome === "error"
      ? { code: outcome.error.code, message: outcome.error.message }
      : {}),
  }));
  const effective = outcomes.filter((outcome) => outcome.outcome === "effective").length;
  const text =
    effective === outcomes.length
      ? `${done} ${formatMessages(effective)}\n`
      : renderTable(
          [{ title: "receipt" }, { title: "outcome" }],
          outcomes.map((outcome, index) => [
            shorten(receipts[index] ?? ""),
            describe(outcome, done),
          ]),
        );
  print(context, options, { json, text });
  if (effective < outcomes.length) throw new CommandExit(EXIT_CODE.refused);
}

function shorten(receipt: string): string {
  return receipt.length <= RECEIPT_SHOWN_MAX
    ? receipt
    : `${receipt.slice(0, RECEIPT_SHOWN_MAX - 1)}…`;
}

function describe(outcome: ReceiptOutcome, done: string): string {
  switch (outcome.outcome) {
    case "effective":
      return done;
    case "gone":
      return "gone: the message was already deleted";
    case "stale":
      return "stale: the lease expired, and the message may have been redelivered";
    case "error":
      return `${outcome.error.code}: ${outcome.error.message}`;
  }
}
