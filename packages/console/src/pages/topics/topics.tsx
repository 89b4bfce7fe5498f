/** The page that lists the topics. */
import type { TopicSummary } from "@kqueuey/contract";
import { type ReactNode, useCallback, useState } from "react";
import { topicApi } from "../../api/clients.ts";
import { usePolling } from "../../api/live.ts";
import { Dialog } from "../../components/dialog.tsx";
import { Field, Form, textIn } from "../../components/form.tsx";
import { Icon } from "../../components/icon.tsx";
import { Link } from "../../components/link.tsx";
import { Empty, LoadError, Loading } from "../../components/notice.tsx";
import { Pager } from "../../components/pager.tsx";
import { SearchField, useDebounced } from "../../components/search-field.tsx";
import { topicFindings } from "../../health/topic-findings.ts";
import { goTo } from "../../routes.ts";
import { age, count, rate, shortCount } from "../../text/format.ts";
import { Page } from "../page.tsx";

type Cell = (topic: TopicSummary) => string | undefined;

/** Narrow screens leave out the columns of the class `extra`. */
const COLUMNS: readonly (readonly [title: string, className: string, cell: Cell])[] = [
  ["Queues", "number", ({ subscriptionCount }) => count(subscriptionCount)],
  ["Published/s", "number extra", ({ counts }) => counts && rate(counts.publishedPerSecond)],
  ["Delivered/s", "number extra", ({ counts }) => counts && rate(counts.deliveredPerSecond)],
  ["Backlog", "number", ({ counts }) => counts && shortCount(Number(counts.backlog))],
  [
    "Oldest",
    "number extra",
    ({ counts }) => (counts?.backlog ? age(Number(counts.oldestAgeMs)) : undefined),
  ],
  ["Dropped", "number", ({ counts }) => counts && shortCount(Number(counts.dropped))],
];

/** Lists the topics that the access key may see, with their rates, backlogs and drops. */
export function Topics(): ReactNode {
  const [search, setSearch] = useState("");
  const [isCreating, setCreating] = useState(false);
  const prefix = useDebounced(search.trim());
  const close = (): void => setCreating(false);
  const action = (
    <button type="button" className="button button--main" onClick={() => setCreating(true)}>
      <Icon name="plus" />
      New topic
    </button>
  );
  return (
    <Page title="Topics" actions={action}>
      <div className="toolbar">
        <SearchField label="Search by the start of the name" value={search} onChange={setSearch} />
      </div>
      <List key={prefix} prefix={prefix} />
      <Dialog isOpen={isCreating} onClose={close} title="New topic">
        <Form action="Create topic" onSubmit={createTopic} onCancel={close}>
          <Field
            label="Name"
            hint="Letters, digits, hyphens and underscores. End it with .fifo for a FIFO topic."
          >
            <input name="name" autoComplete="off" autoCapitalize="none" spellCheck={false} />
          </Field>
        </Form>
      </Dialog>
    </Page>
  );
}

async function createTopic(form: FormData): Promise<string | undefined> {
  const topic = textIn(form, "name").trim();
  const { created } = await topicApi.createTopic({ topic });
  if (!created) return `The topic ${topic} already exists.`;
  goTo({ page: "topic", topic });
  return undefined;
}

function List({ prefix }: { readonly prefix: string }): ReactNode {
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const after = cursors.at(-1) ?? "";
  const load = useCallback(
    async (signal: AbortSignal) => ({
      after,
      ...(await topicApi.listTopics({ prefix, after }, { signal })),
    }),
    [prefix, after],
  );
  const { value, problem } = usePolling(load);
  if (value === undefined) return <Loading text="Loading topics …" problem={problem} />;
  const { topics, nextAfter } = value;
  const isPaged = nextAfter !== undefined || cursors.length > 0;
  if (topics.length === 0 && !isPaged) {
    return (
      <Empty title={prefix === "" ? "There are no topics yet" : "No topic matches the search"}>
        {prefix === "" && (
          <p>A topic stores a copy of each message in every queue that is subscribed to it.</p>
        )}
      </Empty>
    );
  }
  return (
    <>
      {problem !== undefined && <LoadError problem={problem} />}
      <table className="table table--topics" aria-label="Topics">
        <thead>
          <tr>
            <th className="table__name">Topic</th>
            {COLUMNS.map(([title, className]) => (
              <th key={title} className={className}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {topics.map((topic) => (
            <Row key={topic.name} topic={topic} />
          ))}
        </tbody>
      </table>
      {isPaged && (
        <Pager
          cursors={cursors}
          nextAfter={value.after === after ? nextAfter : undefined}
          onChange={setCursors}
        />
      )}
    </>
  );
}

function Row({ topic }: { readonly topic: TopicSummary }): ReactNode {
  const { name, counts } = topic;
  return (
    <tr>
      <td className="table__name">
        <Link to={{ page: "topic", topic: name }}>{name}</Link>
        {counts === undefined && <span className="tag tag--warn">unavailable</span>}
        {topicFindings(topic, Date.now()).length > 0 && (
          <span className="tag tag--warn">needs attention</span>
        )}
      </td>
      {COLUMNS.map(([title, className, cell]) => (
        <td key={title} className={className}>
          {cell(topic) ?? "–"}
        </td>
      ))}
    </tr>
  );
}
