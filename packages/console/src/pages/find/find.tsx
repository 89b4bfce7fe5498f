/** The page with the results of a search across all queues. The search is in the URL, so it can be linked to. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import { escapeDisplayControls } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { Icon } from "../../components/icon.tsx";
import { Empty, LoadError } from "../../components/notice.tsx";
import { goTo, type MessageSearch } from "../../routes.ts";
import { submittedSearches } from "../../shell/find-box.tsx";
import { useStore } from "../../store.ts";
import { plural, sentence } from "../../text/format.ts";
import { Page } from "../page.tsx";
import { MatchList } from "./match-list.tsx";
import { type SearchQuery, useSearch } from "./search.ts";

const FIELDS = [
  { value: "", label: "Anywhere" },
  { value: "id", label: "Id" },
  { value: "key", label: "Key" },
  { value: "group", label: "Group" },
] as const;
const PERIODS = [
  { value: "", label: "Any time", ms: undefined },
  { value: "1h", label: "Last hour", ms: 3_600_000 },
  { value: "24h", label: "Last 24 hours", ms: 86_400_000 },
] as const;

/** Shows the messages that match in any queue and state, and the controls that narrow the search. */
export function Find({ search }: { readonly search: Partial<MessageSearch> }): ReactNode {
  const submitted = useStore(submittedSearches);
  const { text = "" } = search;
  const { value: by } = FIELDS.find(({ value }) => value === search.by) ?? FIELDS[0];
  const period = PERIODS.find(({ value }) => value === search.since) ?? PERIODS[0];
  if (text === "") {
    return (
      <Page title="Find a message">
        <Empty title="Enter an id, a key, a group or any text in the search box" />
      </Page>
    );
  }
  const current = { text, by, since: period.value };
  const choice = (name: "by" | "since", title: string, options: typeof FIELDS | typeof PERIODS) => (
    <ToggleGroup
      className="segments"
      aria-label={title}
      value={options.filter(({ value }) => value === current[name]).map(({ label }) => label)}
    >
      {options.map(({ value, label }) => (
        <Toggle
          key={label}
          value={label}
          onClick={() => goTo({ page: "find", search: { ...current, [name]: value } })}
        >
          {label}
        </Toggle>
      ))}
    </ToggleGroup>
  );
  return (
    <Page title={`Find “${escapeDisplayControls(text)}”`}>
      <section className="panel browser" aria-label="Search results">
        <div className="toolbar">
          {choice("by", "Where to search", FIELDS)}
          {choice("since", "Time range", PERIODS)}
        </div>
        <Results
          key={JSON.stringify([current, submitted])}
          text={text}
          by={by}
          periodMs={period.ms}
        />
      </section>
    </Page>
  );
}

function Results(query: SearchQuery): ReactNode {
  const { found, problem, isBusy, again, more } = useSearch(query);
  const { matches = [], gaps = [], cursor = "", examined = 0 } = found ?? {};
  const queues = new Set(matches.map(({ queue }) => queue)).size;
  const summary = `Found ${plural(matches.length, "message")}${queues > 0 ? ` in ${plural(queues, "queue")}` : ""}.`;
  const button = { className: "button button--small", disabled: isBusy };
  return (
    <>
      <div className="browser__summary">
        <p role="status">
          {isBusy ? "Searching …" : found && summary}
          {!isBusy && cursor !== "" && ` The search stopped after ${plural(examined, "message")}.`}
        </p>
        <div className="buttons">
          {cursor !== "" && (
            <button type="button" {...button} onClick={more}>
              Search further
            </button>
          )}
          <button type="button" {...button} onClick={again}>
            <Icon name="refresh" />
            Refresh
          </button>
        </div>
      </div>
      {problem !== undefined && <LoadError problem={problem} />}
      {matches.length > 0 && <MatchList matches={matches} />}
      {gaps.length > 0 && (
        <ul className="quiet browser__note" aria-label="Not searched">
          {gaps.map(({ text }) => (
            <li key={text}>{sentence(text)}</li>
          ))}
        </ul>
      )}
    </>
  );
}
