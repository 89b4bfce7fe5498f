/** The messages tab of the queue page. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import { type ReactNode, useState } from "react";
import { Icon } from "../../components/icon.tsx";
import { MessageList } from "../../components/message-list.tsx";
import { Empty, LoadError } from "../../components/notice.tsx";
import { type PeekControls, type PeekState, usePeek } from "./peek.ts";

const STATES: readonly (readonly [PeekState, string, string])[] = [
  ["next", "Next", "No message can be received now"],
  ["in_flight", "In flight", "No messages are in flight"],
  ["delayed", "Delayed", "No messages are delayed"],
  ["all", "All", "The queue is empty"],
];

/** Lists a queue's messages by state without receiving them. */
export function Messages({ queue }: { readonly queue: string }): ReactNode {
  const [state, setState] = useState<PeekState>("next");
  const peeking = usePeek(queue, state);
  const { peek, problem, isBusy, again } = peeking;
  const emptyText = STATES.find(([name]) => name === state)?.[2] ?? "";
  return (
    <section className="panel" aria-label="Messages">
      <div className="panel__head">
        <ToggleGroup
          className="segments"
          aria-label="Message state"
          value={[state]}
          onValueChange={([next]) => next !== undefined && setState(next)}
        >
          {STATES.map(([name, label]) => (
            <Toggle key={name} value={name}>
              {label}
            </Toggle>
          ))}
        </ToggleGroup>
        <button type="button" className="button" onClick={again} disabled={isBusy}>
          <Icon name="refresh" />
          Refresh
        </button>
      </div>
      {problem !== undefined && <LoadError problem={problem} />}
      {peek !== undefined && peek.messages.length === 0 && peek.nextAfter === undefined && (
        <Empty title={emptyText} />
      )}
      <PeekedMessages {...peeking} />
      <p className="quiet panel__foot">
        Viewing messages does not consume them or change their receive count.
      </p>
    </section>
  );
}

/** Shows the messages loaded so far, and a button to load more. */
function PeekedMessages({ peek, isBusy, more }: PeekControls): ReactNode {
  if (peek === undefined) return null;
  return (
    <>
      <MessageList queue={peek.queue} messages={peek.messages} nowMs={peek.atMs} />
      {peek.nextAfter !== undefined && (
        <button type="button" className="button" onClick={more} disabled={isBusy}>
          Load more
        </button>
      )}
    </>
  );
}
