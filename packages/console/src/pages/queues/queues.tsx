/** The page that lists all queues. */
import { type ReactNode, useDeferredValue, useRef, useState } from "react";
import { useCluster } from "../../api/cluster.ts";
import { Icon } from "../../components/icon.tsx";
import { useMayChange } from "../../components/if-may-change.tsx";
import { Empty, Loading, NoVisibleQueues } from "../../components/notice.tsx";
import { SearchField } from "../../components/search-field.tsx";
import { useStore } from "../../store.ts";
import { plural } from "../../text/format.ts";
import { Page } from "../page.tsx";
import { CreateQueue } from "./create-queue.tsx";
import { useQueueList, type View, view } from "./queue-list.ts";
import { QueueTable, ROW_HEIGHT } from "./queue-table.tsx";
import { useRowWindow } from "./row-window.ts";

/** Lists any number of queues: the node searches and sorts, and the page renders only the visible rows. */
export function Queues(): ReactNode {
  const shown = useStore(view);
  const [isCreating, setCreating] = useState(false);
  const body = useRef<HTMLDivElement>(null);
  const { drawn, fetched } = useRowWindow(body, ROW_HEIGHT);
  const { value: list, problem } = useQueueList(useDeferredValue(shown), fetched);
  const scope = useCluster().value?.keyScope;
  const create = useMayChange() && scope?.manages !== false && (
    <button type="button" className="button button--main" onClick={() => setCreating(true)}>
      <Icon name="plus" />
      New queue
    </button>
  );
  return (
    <Page title="Queues" actions={create}>
      <div className="toolbar">
        <SearchField
          label="Search queues"
          value={shown.search}
          onChange={(search) => change({ search })}
          hasShortcut
        />
        <p className="toolbar__count" role="status">
          {list !== undefined &&
            plural(list.found, shown.search === "" ? "queue" : "matching queue")}
        </p>
      </div>
      <div ref={body}>
        {list === undefined ? (
          <Loading text="Loading queues …" problem={problem} />
        ) : list.found === 0 ? (
          <NoQueues isSearch={shown.search !== ""} create={create} />
        ) : (
          <QueueTable list={list} drawn={drawn} />
        )}
      </div>
      <CreateQueue isOpen={isCreating} onClose={() => setCreating(false)} />
    </Page>
  );
}

function NoQueues({
  isSearch,
  create,
}: {
  readonly isSearch: boolean;
  readonly create: ReactNode;
}): ReactNode {
  const scope = useCluster().value?.keyScope;
  if (isSearch) {
    return (
      <Empty title="No queue matches the search">
        <button type="button" className="button" onClick={() => change({ search: "" })}>
          Show all queues
        </button>
      </Empty>
    );
  }
  if (scope?.seesQueues === false) return <NoVisibleQueues />;
  if (scope?.seesAllQueues === false)
    return <Empty title="There are no queues that your access key may see">{create}</Empty>;
  return (
    <Empty title="There are no queues yet">
      <p>
        Create one here, or with <code>kqueuey queue create orders</code>, or with any SDK for
        Amazon SQS.
      </p>
      {create}
    </Empty>
  );
}

function change(part: Partial<View>): void {
  view.set({ ...view.get(), ...part });
}
