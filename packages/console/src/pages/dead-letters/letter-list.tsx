/** The list of dead letters, with the controls to select, retry and delete them. */
import type { PeekedMessage } from "@kqueuey/contract";
import { type ReactNode, type RefObject, useRef, useState } from "react";
import { Confirm } from "../../components/confirm.tsx";
import { Icon, type IconName } from "../../components/icon.tsx";
import { excerptOf, MessageList, type RowControls } from "../../components/message-list.tsx";
import { useWhyNoJobControl } from "../../jobs/availability.ts";
import { count, plural } from "../../text/format.ts";
import type { Peek } from "../queue/peek.ts";
import type { BulkChange, BulkControls } from "./bulk-change.ts";

const ROWS_PER_PAGE = 50;

interface LetterListProps {
  /** The dead letters that match the search and the chosen reason. */
  readonly peek: Peek;
  readonly bulk: BulkControls;
}

/** Lists the dead letters. An action never applies to a selected message that a filter hides. */
export function LetterList({ peek, bulk }: LetterListProps): ReactNode {
  const { queue, messages, atMs } = peek;
  const whyNot = useWhyNoJobControl();
  const [rows, setRows] = useState(ROWS_PER_PAGE);
  const [marked, setMarked] = useState<ReadonlySet<string>>(new Set());
  const [toDelete, setToDelete] = useState<readonly string[]>([]);
  const [isConfirming, setConfirming] = useState(false);
  const selectAll = useRef<HTMLInputElement>(null);
  const ids = messages.map(({ messageId }) => messageId);
  const start = (action: BulkChange["action"], chosen: readonly string[]): void => {
    const started = new Set(chosen);
    setMarked(new Set([...marked].filter((id) => !started.has(id))));
    bulk.start({ action, queue, ids: chosen });
    // The focused button is about to be disabled or removed.
    selectAll.current?.focus({ preventScroll: true });
  };
  const controls: Controls = {
    isBusy: bulk.progress !== undefined,
    marked,
    setMarked,
    onRetry: (chosen) => start("retry", chosen),
    onDelete: (chosen) => {
      setToDelete(chosen);
      setConfirming(true);
    },
  };
  const controlsOf = (letter: PeekedMessage) => rowControlsOf(letter, controls);
  return (
    <>
      {whyNot === undefined && <SelectionBar ids={ids} selectAll={selectAll} {...controls} />}
      <MessageList
        queue={queue}
        messages={messages.slice(0, rows)}
        nowMs={atMs}
        controlsOf={whyNot === undefined ? controlsOf : undefined}
      />
      {messages.length > rows && (
        <button type="button" className="button" onClick={() => setRows(rows + ROWS_PER_PAGE)}>
          Show more ({count(messages.length - rows)} left)
        </button>
      )}
      {whyNot !== undefined && (
        <p className="quiet panel__foot">
          Dead letters cannot be retried or deleted singly. {whyNot}
        </p>
      )}
      <Confirm
        isOpen={isConfirming}
        onClose={() => setConfirming(false)}
        title={`Delete ${plural(toDelete.length, "dead letter")}`}
        text="A deleted message cannot be restored."
        action="Delete"
        onConfirm={async () => void start("delete", toDelete)}
      />
    </>
  );
}

interface Controls {
  readonly isBusy: boolean;
  readonly marked: ReadonlySet<string>;
  readonly setMarked: (ids: ReadonlySet<string>) => void;
  readonly onRetry: (ids: readonly string[]) => void;
  readonly onDelete: (ids: readonly string[]) => void;
}

interface SelectionBarProps extends Controls {
  readonly ids: readonly string[];
  readonly selectAll: RefObject<HTMLInputElement | null>;
}

function SelectionBar({ ids, selectAll, ...controls }: SelectionBarProps): ReactNode {
  const { isBusy, marked, setMarked, onRetry, onDelete } = controls;
  const selected = ids.filter((id) => marked.has(id));
  const button = { className: "button button--small", disabled: isBusy || selected.length === 0 };
  return (
    <div className="selection">
      <label className="check">
        <input
          ref={selectAll}
          type="checkbox"
          checked={selected.length === ids.length}
          onChange={({ target }) => setMarked(new Set(target.checked ? ids : []))}
        />
        Select all {count(ids.length)}
      </label>
      <span className="quiet" role="status">
        {selected.length > 0 && `${count(selected.length)} selected`}
      </span>
      <div className="buttons">
        <button type="button" {...button} onClick={() => onRetry(selected)}>
          Retry selected
        </button>
        <button type="button" {...button} onClick={() => onDelete(selected)}>
          Delete selected …
        </button>
      </div>
    </div>
  );
}

function rowControlsOf(letter: PeekedMessage, controls: Controls): RowControls {
  const { isBusy, marked, setMarked, onRetry, onDelete } = controls;
  const id = letter.messageId;
  const name = excerptOf(letter);
  const toggle = (isOn: boolean): void =>
    setMarked(new Set(isOn ? [...marked, id] : [...marked].filter((other) => other !== id)));
  const button = (label: string, icon: IconName, act: Controls["onRetry"]): ReactNode => (
    <button
      type="button"
      className="button button--bare"
      title={label}
      aria-label={`${label} ${name}`}
      disabled={isBusy}
      onClick={() => act([id])}
    >
      <Icon name={icon} />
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
    after: (
      <div className="messages__buttons">
        {button("Retry", "retry", onRetry)}
        {button("Delete", "trash", onDelete)}
      </div>
    ),
  };
}
