/**
 * An HTTP/1.1 request class that ignores upgrade offers other than WebSocket. Some clients, such as Java's, offer
 * HTTP/2 with every request. A server may ignore the offer (RFC 9110, section 7.8), but once Node's server has an
 * upgrade listener, it treats every offer as an upgrade. Node decides by reading the request's `upgrade` property, so
 * this class overrides that property.
 */
import { IncomingMessage } from "node:http";

const WEBSOCKET = /(?:^|,)\s*websocket\s*(?:,|$)/i;

/** An `IncomingMessage` whose `upgrade` is true only for WebSocket and CONNECT requests. */
export class Http1Request extends IncomingMessage {
  /**
   * The value from Node's parser. It is only declared, because the parent constructor calls the setter before field
   * initializers would run.
   */
  declare private offersUpgrade: boolean | null;

  /** Read by Node once the headers have been parsed. */
  get upgrade(): boolean | null {
    const { offersUpgrade } = this;
    if (offersUpgrade !== true || this.method === "CONNECT") return offersUpgrade;
    return WEBSOCKET.test(this.headers.upgrade ?? "");
  }

  set upgrade(offers: boolean | null) {
    this.offersUpgrade = offers;
  }
}
