/** The viewer for a message body. */
import { Toggle } from "@base-ui/react/toggle";
import { ToggleGroup } from "@base-ui/react/toggle-group";
import type { PeekedMessage } from "@kqueuey/contract";
import { type ReactNode, useMemo, useState } from "react";
import { DownloadButton } from "../components/download-button.tsx";
import { LongText } from "../components/long-text.tsx";
import { bytes } from "../text/format.ts";
import {
  asHex,
  asJson,
  type BodyView,
  bodyOf,
  fileNameOf,
  withVisibleControls,
} from "./body-views.ts";

const VIEWS: readonly (readonly [BodyView, string])[] = [
  ["text", "Text"],
  ["json", "JSON"],
  ["hex", "Hex"],
];

const SHOWN_LENGTH = 65_536;

interface MessageBodyProps {
  readonly message: Pick<PeekedMessage, "body" | "bodyLength" | "isLost">;
  /** The accessible name of the content. */
  readonly label?: string;
  /** The name of the downloaded file, without its extension. */
  readonly name: string;
  /** Why only the start of the body is available, if that is so. */
  readonly whyCut?: string;
}

/** Shows a body as text, JSON or hex, and offers it for download. The content is always rendered as plain text, never as HTML. */
export function MessageBody({
  message,
  label = "Body",
  name,
  whyCut,
}: MessageBodyProps): ReactNode {
  const [chosen, setChosen] = useState<BodyView>();
  const body = useMemo(() => bodyOf(message.body), [message.body]);
  const { text } = body;
  const json = useMemo(() => asJson(body), [body]);
  const view = chosen ?? (json !== undefined ? "json" : text !== undefined ? "text" : "hex");
  const hex = useMemo(() => (view === "hex" ? asHex(body) : ""), [view, body]);
  const shown = { text, json, hex };
  const isCut = body.bytes.length < message.bodyLength;
  const download = isCut ? "Download start" : "Download";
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
          {VIEWS.map(([each, title]) => (
            <Toggle key={each} value={each} disabled={shown[each] === undefined}>
              {title}
            </Toggle>
          ))}
        </ToggleGroup>
        <span className="quiet">{bytes(message.bodyLength)}</span>
        <DownloadButton
          bytes={body.bytes}
          fileName={fileNameOf(isCut ? `${name}-start` : name, body)}
          label={download}
        >
          {download}
        </DownloadButton>
      </div>
      <LongText text={shown[view] ?? ""} length={SHOWN_LENGTH}>
        {(content) => (
          <textarea
            className="code body__text"
            aria-label={label}
            readOnly
            wrap={view === "hex" ? "off" : "soft"}
            value={withVisibleControls(content)}
          />
        )}
      </LongText>
      {isCut && (
        <p className="quiet">
          Only the first {bytes(body.bytes.length)} are available. {whyCut}
        </p>
      )}
    </div>
  );
}
