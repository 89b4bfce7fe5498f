/** Loads the whole body of a message, of which lists and polls read only the start. */
import { type PeekedMessage, RELAXED_LIMITS } from "@kqueuey/contract";
import { type ReactNode, useEffect, useState } from "react";
import { inspectApi } from "../api/clients.ts";
import { REFRESH_MS } from "../api/live.ts";
import { problemOf } from "../api/problem.ts";
import { repeat } from "../api/repeat.ts";
import { bodyOf } from "./body-views.ts";
import { MessageBody } from "./message-body.tsx";

interface WholeBodyProps {
  /** The queue that holds the message. */
  readonly queue: string;
  readonly message: PeekedMessage;
}

/** Shows a message's body. A body never changes, so it is loaded once. Until then, a note says why it is incomplete. */
export function WholeBody({ queue, message }: WholeBodyProps): ReactNode {
  const { messageId, sequence, body, bodyLength, finished } = message;
  const [whole, setWhole] = useState<PeekedMessage>();
  const [whyCut, setWhyCut] = useState("The rest is loading …");
  const isCut = bodyOf(body).bytes.length < bodyLength;
  const needsLoad = isCut && finished === undefined && whole === undefined;
  useEffect(() => {
    if (!needsLoad) return undefined;
    const bodyBytes = RELAXED_LIMITS.peekBodyBytes.max;
    const request = { queue, state: "all", after: sequence - 1n, limit: 1, bodyBytes };
    const load = async (signal: AbortSignal): Promise<void> => {
      try {
        const { messages } = await inspectApi.peekMessages(request, { signal });
        const found = messages.find((each) => each.messageId === messageId);
        if (found === undefined) setWhyCut("The message has left the queue.");
        else setWhole(found);
        loading.stop();
      } catch (error) {
        if (!signal.aborted) setWhyCut(problemOf(error).message);
      }
    };
    const loading = repeat(load, { everyMs: REFRESH_MS });
    return () => loading.stop();
  }, [needsLoad, queue, messageId, sequence]);
  return (
    <MessageBody
      message={whole ?? message}
      name={messageId}
      whyCut={finished === undefined ? whyCut : "The history keeps no more of a body."}
    />
  );
}
