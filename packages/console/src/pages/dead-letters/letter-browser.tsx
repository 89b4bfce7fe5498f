/** Narrows the loaded dead letters by a search and by their failure reason. */
import { escapeDisplayControls } from "@kqueuey/contract";
import { type ReactNode, useDeferredValue, useMemo, useState } from "react";
import { Empty } from "../../components/notice.tsx";
import { SearchField } from "../../components/search-field.tsx";
import { useBulkChange } from "../../messages/bulk-change.ts";
import type { Peek, PeekControls } from "../../messages/peek.ts";
import { BulkProgress, SelectableList } from "../../messages/selectable-list.tsx";
import { bytes, count, plural } from "../../text/format.ts";
import { groupByReason, type ReasonGroup, SCAN_BODY_BYTES, searchLetters } from "./scan.ts";

const REASONS_SHOWN = 6;

interface LetterBrowserProps {
  readonly peeking: PeekControls;
  readonly peek: Peek;
  /** Called after messages were redriven or deleted. */
  readonly onChange: () => void;
}

/** Shows the search field, the reasons and the matching dead letters, and says if they are not all loaded. */
export function LetterBrowser({ peeking, peek, onChange }: LetterBrowserProps): ReactNode {
  const [typed, setTyped] = useState("");
  const [reason, setReason] = useState<string>();
  const bulk = useBulkChange(onChange);
  const search = useDeferredValue(typed);
  const found = useMemo(() => searchLetters(peek.messages, search), [peek, search]);
  const groups = useMemo(() => groupByReason(found), [found]);
  const chosen = groups.find((group) => group.reason === reason);
  const messages = chosen?.letters ?? found;
  const hasLongBodies = peek.messages.some(({ bodyLength }) => bodyLength > SCAN_BODY_BYTES);
  return (
    <div className="letters">
      {peek.nextAfter !== undefined && (
        <div className="task">
          <p>
            Only the oldest {plural(peek.messages.length, "dead letter")} are loaded. The search,
            the reasons and the selection leave out the others.
          </p>
          <button type="button" className="button" onClick={peeking.more} disabled={peeking.isBusy}>
            Load more
          </button>
        </div>
      )}
      <SearchField label="Search ids, bodies and errors" value={typed} onChange={setTyped} />
      {search !== "" && hasLongBodies && (
        <p className="quiet">Only the first {bytes(SCAN_BODY_BYTES)} of each body are searched.</p>
      )}
      <Reasons groups={groups} chosen={chosen} onChoose={setReason} />
      <BulkProgress {...bulk} />
      <div>
        {messages.length === 0 ? (
          <Empty title="No dead letter matches the search" />
        ) : (
          <SelectableList
            {...peek}
            messages={messages}
            actions={["redrive", "delete"]}
            bulk={bulk}
          />
        )}
      </div>
    </div>
  );
}

interface ReasonsProps {
  readonly groups: readonly ReasonGroup[];
  readonly chosen: ReasonGroup | undefined;
  readonly onChoose: (reason: string | undefined) => void;
}

function Reasons({ groups, chosen, onChoose }: ReasonsProps): ReactNode {
  const [shown, setShown] = useState(REASONS_SHOWN);
  if (groups.length === 0) return null;
  const listed = groups.filter((group, index) => index < shown || group === chosen);
  return (
    <ul className="reasons" aria-label="Failure reasons">
      {listed.map((group) => (
        <li key={group.reason}>
          <button
            type="button"
            aria-pressed={group === chosen}
            title={escapeDisplayControls(group.reason)}
            onClick={() => onChoose(group === chosen ? undefined : group.reason)}
          >
            <strong>{count(group.letters.length)}</strong>{" "}
            <span>{escapeDisplayControls(group.reason)}</span>
          </button>
        </li>
      ))}
      {groups.length > listed.length && (
        <li>
          <button type="button" onClick={() => setShown(shown * 4)}>
            {plural(groups.length - listed.length, "more reason")} …
          </button>
        </li>
      )}
    </ul>
  );
}
