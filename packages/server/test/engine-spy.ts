/** A test spy that records the requests a broker sends to its engine and can stub their replies. */
import type { EngineReply, EngineRequest, NodeEngine } from "@kqueuey/replica";

export class EngineSpy {
  /** Returns a stubbed reply, or undefined to let the real engine reply. */
  stub: (request: EngineRequest) => EngineReply | undefined = () => undefined;
  readonly #requests: EngineRequest[] = [];

  constructor(engine: Pick<NodeEngine, "call">) {
    const call = engine.call.bind(engine);
    engine.call = (group, request, done) => {
      this.#requests.push(request);
      const reply = this.stub(request);
      if (reply === undefined) return call(group, request, done);
      done(reply);
      return 0;
    };
  }

  /** Removes the recorded requests and returns their kinds in order, separated by spaces. */
  takeKinds(): string {
    return this.take()
      .map(({ kind }) => kind)
      .join(" ");
  }

  /** Removes and returns the recorded requests. */
  take(): readonly EngineRequest[] {
    return this.#requests.splice(0);
  }
}
