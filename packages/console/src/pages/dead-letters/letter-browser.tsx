/** The list of dead letters, with its search field and its failure reasons. */
import { escapeDisplayControls } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { Empty, LoadError } from "../../components/notice.tsx";
import { SearchField } from "../../components/search-field.tsx";
import type { BulkAction, BulkControls } from "../../messages/bulk-change.ts";
import { PartlySearched } from "../../messages/partly-searched.tsx";
import type { Peek, PeekControls } from "../../messages/peek.ts";
import { BulkProgress, SelectableList } from "../../messages/selectable-list.tsx";
import { count, plural } from "../../text/format.ts";
import type { LetterFilter, LetterGroup } from "./letter-filter.ts";

const REASONS_SHOWN = 6;

interface LetterBrowserProps {
  readonly peeking: PeekControls;
  readonly peek: Peek;
  readonly filter: LetterFilter;
  readonly bulk: BulkControls;
  readonly actions: readonly BulkAction[];
}

/** Shows the search field, the reasons and the matching dead letters, and says if they are not all loaded. */
export function LetterBrowser(props: LetterBrowserProps): ReactNode {
  const { peeking, peek, filter, bulk, actions } = props;
  const { typed, setTyped, groups, chosen, setReason, listed, isSearching, problem } = filter;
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
      {isSearching ? (
        <p className="quiet">Searching …</p>
      ) : (
        <PartlySearched total={filter.partlySearched} />
      )}
      {problem !== undefined && <LoadError problem={problem} />}
      <Reasons groups={groups} chosen={chosen} onChoose={setReason} />
      <BulkProgress {...bulk} />
      <div>
        {listed.length === 0 ? (
          !isSearching &&
          problem === undefined && (
            <Empty
              title={`No dead letter matches the ${chosen === undefined ? "search" : "filters"}`}
            />
          )
        ) : (
          <SelectableList {...peek} messages={listed} actions={actions} bulk={bulk} />
        )}
      </div>
    </div>
  );
}

interface ReasonsProps {
  readonly groups: readonly LetterGroup[];
  readonly chosen: LetterGroup | undefined;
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
