/** A list of messages with the controls to select them, and to change them singly or in bulk. */
import { describeChildrenAmong } from "@kqueuey/client/shared";
import type { PeekedMessage } from "@kqueuey/contract";
import { type ReactNode, type RefObject, useRef, useState } from "react";
import { Confirm } from "../components/confirm.tsx";
import { Icon } from "../components/icon.tsx";
import { useMayChange } from "../components/if-may-change.tsx";
import { count, plural } from "../text/format.ts";
import {
  BULK_ACTIONS,
  type BulkAction,
  type BulkChange,
  type BulkControls,
} from "./bulk-change.ts";
import { excerptOf, MessageList, type RowControls, waitsForChildren } from "./message-list.tsx";
import type { CountedLetters } from "./peek.ts";

const ROWS_PER_PAGE = 50;

interface SelectableListProps {
  /** The queue that holds the messages. */
  readonly queue: string;
  readonly messages: readonly PeekedMessage[];
  readonly atMs: number;
  /** Set for a list of dead letters. */
  readonly counted?: CountedLetters;
  /** Without any action, the messages cannot be selected. */
  readonly actions: readonly BulkAction[];
  readonly bulk: BulkControls;
  /** Loads further messages, if there are any. */
  readonly onMore?: (() => void) | undefined;
}

/** Lists the messages. An action never applies to a selected message that a filter hides. */
export function SelectableList({
  queue,
  messages,
  atMs,
  counted,
  actions,
  bulk,
  onMore,
}: SelectableListProps): ReactNode {
  const [rows, setRows] = useState(ROWS_PER_PAGE);
  const [marked, setMarked] = useState<ReadonlySet<string>>(new Set());
  const [pending, setPending] = useState<BulkChange>({ action: "delete", queue, messages: [] });
  const [isConfirming, setConfirming] = useState(false);
  const selectAll = useRef<HTMLInputElement>(null);
  const start = (change: BulkChange): void => {
    const started = new Set(change.messages.map(({ messageId }) => messageId));
    setMarked(new Set([...marked].filter((id) => !started.has(id))));
    bulk.start(change);
    // The focused button is about to be disabled or removed.
    selectAll.current?.focus({ preventScroll: true });
  };
  const onChoose = (choice: Choice): void => {
    // The list can reload, with a new selection, while the confirmation is open.
    const change = { ...choice, queue, selection: counted?.selection };
    setPending(change);
    if (BULK_ACTIONS[choice.action].warning === undefined) start(change);
    else setConfirming(true);
  };
  const showMore = (): void => {
    if (rows >= messages.length) onMore?.();
    setRows(rows + ROWS_PER_PAGE);
  };
  const controls = { isBusy: bulk.progress !== undefined, actions, marked, setMarked, onChoose };
  const isSelectable = useMayChange() && actions.length > 0;
  const { verb, noun, warning = "" } = BULK_ACTIONS[pending.action];
  return (
    <div>
      {isSelectable && <SelectionBar messages={messages} selectAll={selectAll} {...controls} />}
      <MessageList
        queue={queue}
        source={counted?.selection.source}
        messages={messages.slice(0, rows)}
        nowMs={atMs}
        controlsOf={isSelectable ? (message) => rowControlsOf(message, controls) : undefined}
      />
      {(messages.length > rows || onMore !== undefined) && (
        <button type="button" className="button" onClick={showMore}>
          Show more
        </button>
      )}
      <Confirm
        isOpen={isConfirming}
        onClose={() => setConfirming(false)}
        title={`${verb} ${plural(pending.messages.length, noun)}`}
        text={[warning, ...flowWarningsOf(pending)].join(" ")}
        action={`${verb} ${plural(pending.messages.length, noun)}`}
        onConfirm={async () => void start(pending)}
      />
    </div>
  );
}

/** Says what becomes of the parents and the children of the messages that a change removes. */
function flowWarningsOf({ action, messages }: BulkChange): readonly string[] {
  if (action !== "cancel" && action !== "delete") return [];
  const warnings = [
    describeChildrenAmong(messages),
    messages.some(({ job }) => waitsForChildren(job))
      ? "The children of a cancelled parent keep running. To cancel them too, use the parent's page."
      : undefined,
  ];
  return warnings.filter((warning) => warning !== undefined);
}

/** Shows how far a change of several messages has come, and offers to stop it. */
export function BulkProgress({ progress, stop }: BulkControls): ReactNode {
  if (progress === undefined || progress.total === 1) return null;
  const { attempted, total } = progress;
  return (
    <div className="task">
      <p>
        {count(attempted)} of {count(total)}
      </p>
      <progress max={total} value={attempted} aria-label="Messages processed" />
      <button type="button" className="button" onClick={stop}>
        Stop
      </button>
    </div>
  );
}

type Choice = Pick<BulkChange, "action" | "messages">;

interface Controls {
  readonly isBusy: boolean;
  readonly actions: readonly BulkAction[];
  readonly marked: ReadonlySet<string>;
  readonly setMarked: (ids: ReadonlySet<string>) => void;
  readonly onChoose: (choice: Choice) => void;
}

interface SelectionBarProps extends Controls {
  readonly messages: readonly PeekedMessage[];
  readonly selectAll: RefObject<HTMLInputElement | null>;
}

function SelectionBar({ messages, selectAll, ...controls }: SelectionBarProps): ReactNode {
  const { isBusy, actions, marked, setMarked, onChoose } = controls;
  const selected = messages.filter(({ messageId }) => marked.has(messageId));
  return (
    <div className="selection">
      <label className="check">
        <input
          ref={selectAll}
          type="checkbox"
          checked={selected.length === messages.length}
          onChange={({ target }) => setMarked(new Set(target.checked ? idsOf(messages) : []))}
        />
        Select all {count(messages.length)}
      </label>
      <span className="quiet" role="status">
        {selected.length > 0 && `${count(selected.length)} selected`}
      </span>
      <div className="buttons">
        {actions.map((action) => {
          const targets = selected.filter((message) => appliesTo(action, message));
          return (
            <button
              key={action}
              type="button"
              className="button button--small"
              disabled={isBusy || targets.length === 0}
              onClick={() => onChoose({ action, messages: targets })}
            >
              {BULK_ACTIONS[action].label}
            </button>
          );
        })}
      </div>
    </div>
  );
}

function idsOf(messages: readonly PeekedMessage[]): readonly string[] {
  return messages.map(({ messageId }) => messageId);
}

/** A selection never runs a waiting parent, because the user must accept the incomplete work of each one. */
function appliesTo(action: BulkAction, { state, job }: PeekedMessage): boolean {
  return action !== "run" || (state === "delayed" && !waitsForChildren(job));
}

function rowControlsOf(message: PeekedMessage, controls: Controls): RowControls {
  const { isBusy, actions, marked, setMarked, onChoose } = controls;
  const id = message.messageId;
  const name = excerptOf(message);
  const own = actions.map((action) =>
    action === "run" && waitsForChildren(message.job) ? "runIncomplete" : action,
  );
  const toggle = (isOn: boolean): void =>
    setMarked(new Set(isOn ? [...marked, id] : [...marked].filter((other) => other !== id)));
  const button = (action: BulkAction): ReactNode => (
    <button
      key={action}
      type="button"
      className={`button button--bare${appliesTo(action, message) ? "" : " button--absent"}`}
      title={BULK_ACTIONS[action].verb}
      aria-label={`${BULK_ACTIONS[action].verb} ${name}`}
      disabled={isBusy}
      onClick={() => onChoose({ action, messages: [message] })}
    >
      <Icon name={BULK_ACTIONS[action].icon} />
    </button>
  );
  return {
    before: (
      <label className="check messages__check">
        <input
          type="checkbox"
          aria-label={`Select ${name}`}
          checked={marked.has(id)}
          onChange={({ target }) => toggle(target.checked)}
        />
      </label>
    ),
    after: <div className="messages__buttons">{own.map(button)}</div>,
  };
}
