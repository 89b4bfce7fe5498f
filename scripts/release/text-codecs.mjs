/** Supplies the globals that the client needs while it loads, and that Jest's jsdom environment removes. */
export { TextDecoder, TextEncoder } from "node:util";
