/** One subscription in the drawing of a topic: its filter, its rate, and its queue with the counts. */
import { type Amount, formatAmount } from "@kqueuey/client/shared";
import type { Subscription, SubscriptionCounts } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { ActionMenu, MenuItem } from "../../components/action-menu.tsx";
import { FilterText } from "../../components/filter-text.tsx";
import { IfMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { duration, rate, sentence, shortCount } from "../../text/format.ts";
import type { TopicAction } from "./topic-dialog.tsx";

interface BranchProps {
  readonly subscription: Subscription;
  /** The number of dead letters of the subscribed queue. */
  readonly deadLetters: Amount | undefined;
  /** Why the message that is being tried does not match. It is empty for a match, and undefined without a message. */
  readonly reasons: readonly string[] | undefined;
  readonly onAction: (action: TopicAction) => void;
}

/** Renders one subscription. Everything that a colour or a line shows is also written out. */
export function Branch({ subscription, deadLetters, reasons, onAction }: BranchProps): ReactNode {
  const { queue, filter, filterScope, counts, state = "ok" } = subscription;
  const verdict = reasons && (reasons.length === 0 ? "match" : "mismatch");
  const flow = (counts?.deliveredPerSecond ?? 0) > 0 ? "flowing" : "idle";
  return (
    <li
      className="branch"
      aria-label={queue}
      data-verdict={verdict}
      data-flow={state === "ok" ? flow : "blocked"}
    >
      <div className="branch__filter">
        <FilterText filter={filter} filterScope={filterScope} />
        {reasons !== undefined && (
          <p className="branch__verdict">
            <strong>{verdict === "match" ? "Matches" : "Does not match"}</strong>
            {reasons.map(sentence).join("\n")}
          </p>
        )}
      </div>
      <p className="branch__wire">{counts && `${rate(counts.deliveredPerSecond)}/s`}</p>
      <div className="branch__queue">
        <Target subscription={subscription} deadLetters={deadLetters} />
        <IfMayChange>
          <Actions subscription={subscription} onAction={onAction} />
        </IfMayChange>
      </div>
    </li>
  );
}

function Target({
  subscription,
  deadLetters,
}: Pick<BranchProps, "subscription" | "deadLetters">): ReactNode {
  const { queue, counts, deadLetterQueue, envelope, isDraining, state = "ok" } = subscription;
  return (
    <div>
      <div className="branch__name">
        {state === "missing" ? (
          queue
        ) : (
          <Link to={{ page: "queue", queue, tab: "now" }}>{queue}</Link>
        )}
        {state !== "ok" && <span className="tag tag--warn">{state}</span>}
        {deadLetters !== undefined && deadLetters.count > 0 && (
          <Link to={{ page: "queue", queue, tab: "dead-letters" }} className="tag tag--dead">
            {formatAmount(deadLetters, "dead letter")}
          </Link>
        )}
        {counts && matchesNothing(counts) && (
          <span className="tag tag--warn">nothing has matched</span>
        )}
        {isDraining && <span className="tag">unsubscribed</span>}
        {envelope && <span className="tag">SNS envelope</span>}
      </div>
      {counts && <Counts counts={counts} />}
      {deadLetterQueue !== undefined && (
        <p className="branch__counts">
          <span>
            Undeliverable copies go to{" "}
            <Link to={{ page: "queue", queue: deadLetterQueue, tab: "messages" }}>
              {deadLetterQueue}
            </Link>
          </span>
        </p>
      )}
    </div>
  );
}

function matchesNothing(counts: SubscriptionCounts): boolean {
  const { filtered, delivered, backlog, deadLettered, dropped } = counts;
  return filtered > 0n && delivered + backlog + deadLettered + dropped === 0n;
}

function Counts({ counts }: { readonly counts: SubscriptionCounts }): ReactNode {
  const part = (total: bigint, text: string, className?: string): ReactNode =>
    total > 0n && (
      <span className={className}>
        {shortCount(Number(total))} {text}
      </span>
    );
  return (
    <p className="branch__counts">
      <span>{shortCount(Number(counts.delivered))} delivered</span>
      {part(counts.filtered, "filtered out")}
      {part(
        counts.backlog,
        `waiting, oldest ${duration(Number(counts.oldestAgeMs))}`,
        "branch__backlog",
      )}
      {part(counts.deadLettered, "undeliverable and kept")}
      {counts.lastDroppedAtMs === undefined
        ? part(counts.dropped, "discarded")
        : part(counts.dropped, "dropped", "branch__drops")}
    </p>
  );
}

function Actions({
  subscription,
  onAction,
}: Pick<BranchProps, "subscription" | "onAction">): ReactNode {
  const { queue, isDraining, counts } = subscription;
  return (
    <ActionMenu label={`Actions for the subscription of ${queue}`} className="button--bare">
      {!isDraining && (
        <MenuItem
          icon="edit"
          onChoose={() => onAction({ kind: "subscribe", edited: subscription })}
        >
          Edit …
        </MenuItem>
      )}
      {(isDraining || counts?.backlog !== 0n) && (
        <MenuItem icon="empty" onChoose={() => onAction({ kind: "discard", queue })} isDangerous>
          Discard backlog …
        </MenuItem>
      )}
      {!isDraining && (
        <MenuItem
          icon="close"
          onChoose={() => onAction({ kind: "unsubscribe", queue })}
          isDangerous
        >
          Unsubscribe …
        </MenuItem>
      )}
    </ActionMenu>
  );
}
