/** The viewer for a message body. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import type { PeekedMessage } from "@kqueuey/contract";
import { type ReactNode, useState } from "react";
import { bytes } from "../text/format.ts";
import { asHex, asJson, type BodyView, bodyOf } from "./body-views.ts";

const VIEWS: readonly (readonly [BodyView, string])[] = [
  ["text", "Text"],
  ["json", "JSON"],
  ["hex", "Hex"],
];

interface MessageBodyProps {
  readonly message: Pick<PeekedMessage, "body" | "bodyLength" | "isLost">;
  /** The accessible name of the content. */
  readonly label?: string;
}

/** Shows a body as text, JSON or hex. The content is always rendered as plain text, never as HTML. */
export function MessageBody({ message, label = "Body" }: MessageBodyProps): ReactNode {
  const [chosen, setChosen] = useState<BodyView>();
  const body = bodyOf(message.body);
  const { text } = body;
  const json = asJson(body);
  const view = chosen ?? (json !== undefined ? "json" : text !== undefined ? "text" : "hex");
  const shown = { text, json, hex: view === "hex" ? asHex(body) : "" };
  if (message.isLost) return <p className="quiet">This message’s body is lost on all replicas.</p>;
  return (
    <div className="body">
      <div className="body__head">
        <ToggleGroup
          className="segments"
          aria-label={`Show the ${label.toLowerCase()} as`}
          value={[view]}
          onValueChange={([next]) => next !== undefined && setChosen(next)}
        >
          {VIEWS.map(([name, title]) => (
            <Toggle key={name} value={name} disabled={shown[name] === undefined}>
              {title}
            </Toggle>
          ))}
        </ToggleGroup>
        <span className="quiet">{bytes(message.bodyLength)}</span>
      </div>
      <textarea className="code body__text" aria-label={label} readOnly value={shown[view]} />
      {message.bodyLength > body.bytes.length && (
        <p className="quiet">The first {bytes(body.bytes.length)} are shown.</p>
      )}
    </div>
  );
}
