/** A labelled value in one of the console's detail panels. */
import { escapeDisplayControls } from "@kqueuey/contract";
import type { ReactNode } from "react";

interface FactProps {
  readonly name: string;
  readonly children: ReactNode;
}

/** A name and its value, for use inside `<dl className="facts">`. Both may be untrusted text. */
export function Fact({ name, children }: FactProps): ReactNode {
  return (
    <div>
      <dt>{escapeDisplayControls(name)}</dt>
      <dd>{typeof children === "string" ? escapeDisplayControls(children) : children}</dd>
    </div>
  );
}
