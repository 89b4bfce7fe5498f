/** The panels of the message page that show the failed attempts and the result. */
import type { GetResultResponse } from "@kqueuey/contract";
import type { ReactNode } from "react";
import { Fact } from "../../components/fact.tsx";
import { AttemptList, type AttemptListProps } from "../../messages/attempt-list.tsx";
import { bodyOf } from "../../messages/body-views.ts";
import { MessageBody } from "../../messages/message-body.tsx";

/** Lists the error of each failed attempt that the cluster has kept, newest first. */
export function Attempts(props: AttemptListProps): ReactNode {
  const [oldest] = props.attempts;
  if (oldest === undefined) return null;
  return (
    <section className="panel" aria-labelledby="attempts">
      <div className="panel__head">
        <h2 id="attempts">Failed attempts</h2>
        {oldest.number > 1 && <span className="quiet">Earlier attempts are not on record.</span>}
      </div>
      <AttemptList {...props} />
    </section>
  );
}

const ENDINGS: ReadonlyMap<string, string> = new Map([
  ["done", "Completed"],
  ["dead", "Dead-lettered"],
  ["cancelled", "Cancelled, or replaced in its slot"],
  ["expired", "Expired"],
]);

/** Shows how a message that keeps its result has ended. It renders nothing before the end. */
export function Result({ response }: { readonly response: GetResultResponse }): ReactNode {
  const { status, result, progress, failure } = response;
  const ending = ENDINGS.get(status);
  if (ending === undefined) return null;
  const bodyLength = bodyOf(result).bytes.length;
  return (
    <section className="panel" aria-labelledby="result">
      <div className="panel__head">
        <h2 id="result">Result</h2>
      </div>
      <dl className="facts facts--close">
        <Fact name="Status">{ending}</Fact>
        {progress !== undefined && <Fact name="Last progress">{progress}</Fact>}
        {failure !== undefined && <Fact name="Last error">{failure}</Fact>}
      </dl>
      {bodyLength > 0 && (
        <MessageBody
          label="Returned value"
          name="result"
          message={{ body: result, bodyLength, isLost: false }}
        />
      )}
    </section>
  );
}
