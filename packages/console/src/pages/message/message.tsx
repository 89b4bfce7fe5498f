/** The console's page for one message. */
import { escapeDisplayControls, ownerOfManagedQueue } from "@kqueuey/contract";
import { type ReactNode, useCallback } from "react";
import { usePolling } from "../../api/live.ts";
import { useMayChange } from "../../components/if-may-change.tsx";
import { Link } from "../../components/link.tsx";
import { Loading } from "../../components/notice.tsx";
import { MessageFacts } from "../../messages/message-list.tsx";
import { WholeBody } from "../../messages/whole-body.tsx";
import { Page } from "../page.tsx";
import { Children } from "./children.tsx";
import { findMessage } from "./find-message.ts";
import { MessageActions } from "./message-actions.tsx";
import { choicesOf } from "./message-choices.ts";
import { Attempts, Result } from "./outcome-panels.tsx";
import { headlineOf, timelineOf } from "./timeline.ts";

interface MessageProps {
  readonly queue: string;
  readonly id: string;
}

/** Shows why the message is not being delivered, its timeline, failed attempts, content and result. */
export function Message({ queue, id }: MessageProps): ReactNode {
  const load = useCallback((signal: AbortSignal) => findMessage(queue, id, signal), [queue, id]);
  const { value, problem, refresh } = usePolling(load);
  const mayChange = useMayChange();
  const above = <Breadcrumbs queue={queue} />;
  if (value === undefined) {
    return (
      <Page title="Message" breadcrumbs={above}>
        <Loading text="Loading message …" problem={problem} />
      </Page>
    );
  }
  const { explained, message, receivesMax, result, denial } = value;
  const choices = mayChange ? choicesOf(queue, value) : undefined;
  const { blockedBy } = explained;
  const { children, isClosed = false, parentQueue, parentId } = explained.job ?? {};
  return (
    <Page title="Message" breadcrumbs={above}>
      <section className="panel" aria-label="Status">
        <p className="sentence" role="status">
          {headlineOf(message, explained)}
        </p>
        {blockedBy !== undefined && (
          <Link to={{ page: "message", queue, id: blockedBy }}>
            View the message that blocks it
          </Link>
        )}
        {parentQueue !== undefined && parentId !== undefined && (
          <p>
            <Link to={{ page: "message", queue: parentQueue, id: parentId }}>View its parent</Link>
          </p>
        )}
        {message !== undefined && (
          <ol className="life">
            {timelineOf(message, explained, receivesMax).map(({ title, text, when }) => (
              <li key={title} className={`life__step life__step--${when}`}>
                <p className="life__title">{title}</p>
                <p className="quiet">{escapeDisplayControls(text)}</p>
              </li>
            ))}
          </ol>
        )}
        {choices !== undefined && (
          // The key closes an open confirmation when the message is redriven, even if it has already failed again.
          <MessageActions
            key={`${choices.queue} ${explained.sequence}`}
            id={id}
            choices={choices}
            onChange={refresh}
          />
        )}
      </section>
      {children !== undefined && explained.reason === "children" && (
        <Children queue={queue} id={id} counts={children} isClosed={isClosed} />
      )}
      {result !== undefined && <Result response={result} />}
      <Attempts
        queue={message?.deadLetterSource ?? queue}
        messageId={id}
        attempts={(message?.job ?? explained.job)?.attempts ?? []}
      />
      {denial !== undefined && <p className="quiet">The content is not shown. {denial}</p>}
      {message !== undefined && (
        <section className="panel" aria-label="Content">
          <MessageFacts message={message} />
          <WholeBody queue={explained.deadLetterQueue ?? queue} message={message} />
        </section>
      )}
    </Page>
  );
}

function Breadcrumbs({ queue }: Pick<MessageProps, "queue">): ReactNode {
  const owner = ownerOfManagedQueue(queue);
  const tab = owner === undefined ? "messages" : "dead-letters";
  return (
    <>
      <Link to={{ page: "queues" }}>Queues</Link>
      <span aria-hidden="true"> / </span>
      <Link to={{ page: "queue", queue: owner ?? queue, tab }}>{owner ?? queue}</Link>
    </>
  );
}
