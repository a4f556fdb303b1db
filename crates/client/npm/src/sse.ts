// Reads server-sent events, as the HTML standard has them, from an answer to `fetch`.

import { atMost } from "./waiting.js";

/** The stream is open, but nothing arrives. */
export class SilenceError extends Error {}

export interface ServerEvent {
  id: string;
  name: string;
  data: string;
}

/** Gives the events of a stream. It fails where nothing has come for `silenceMs`, for then the connection is dead. */
export async function* readEvents(
  body: ReadableStream<Uint8Array>,
  silenceMs: () => number,
  signal: AbortSignal,
): AsyncGenerator<ServerEvent, void, undefined> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let [rest, id, name, data] = ["", "", "", [] as string[]];
  let heldBack = "";
  try {
    for (;;) {
      const chunk = await atMost(silenceMs(), reader.read(), signal);
      if (chunk === undefined) throw new SilenceError(`nothing has come for ${silenceMs() / 1_000} seconds`);
      const { done, value } = chunk;
      if (done) return;
      // Only the new text is searched, because a line can have megabytes. A final CR may be half of a CRLF.
      const arrived: string = heldBack + decoder.decode(value, { stream: true });
      heldBack = arrived.endsWith("\r") ? "\r" : "";
      const lines = arrived.slice(0, arrived.length - heldBack.length).split(/\r\n|\n|\r/);
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? "";
      for (const line of lines) {
        if (line === "") {
          signal.throwIfAborted();
          if (data.length > 0) yield { id, name: name || "message", data: data.join("\n") };
          [name, data] = ["", []];
          continue;
        }
        const [, field, text = ""] = /^([^:]*)(?:: ?(.*))?$/s.exec(line) ?? [];
        if (field === "id") id = text;
        if (field === "event") name = text;
        if (field === "data") data.push(text);
      }
    }
  } finally {
    // The connection is closed when the reader stops.
    reader.cancel().catch(() => {});
  }
}
