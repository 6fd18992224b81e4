// The connection to the server, and the rows received over it. The frames are defined in stream.py.

const SILENCE_MS = 20_000;
const LONGEST_RETRY_MS = 10_000;

export class Stream {
  /** "connecting", "live", "reconnecting" or "refused". */
  state = "connecting";
  message = "";
  rows = new Map();
  /** The last frame that completed an update; null before the first. */
  head = null;
  detail = null;

  #session = null;
  #onChange;

  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** Connect, and reconnect until closed or refused. With `machine`, the stream also carries its explanation. */
  async open(token, machine = "") {
    this.close();
    const { signal } = (this.#session = new AbortController());
    for (let delay = 250; !signal.aborted; delay = Math.min(delay * 2, LONGEST_RETRY_MS)) {
      this.message = "";
      // Every failure has the same remedy: another attempt.
      await this.#read(token, machine, signal).catch(() => {});
      if (signal.aborted) return;
      if (this.state === "live") delay = 250;
      this.state = "reconnecting";
      this.#onChange();
      await new Promise((resolve) => setTimeout(resolve, delay * (0.5 + Math.random())));
    }
  }

  close() {
    this.#session?.abort();
  }

  async #read(token, machine, session) {
    const attempt = new AbortController();
    const watchdog = () => setTimeout(() => attempt.abort(), SILENCE_MS);
    let timer = watchdog();
    try {
      const response = await fetch(`stream?${new URLSearchParams({ cursor: this.head?.cursor ?? "", machine })}`, {
        // Without a token, an authenticating proxy may add one.
        headers: token ? { Authorization: `Bearer ${token}` } : {},
        signal: AbortSignal.any([session, attempt.signal]),
        cache: "no-store",
      });
      if (!response.ok) return this.#fail(response.status, await response.text());
      let pending = [];
      for await (const line of lines(response.body)) {
        if (session.aborted) return;
        clearTimeout(timer);
        timer = watchdog();
        const frame = JSON.parse(line);
        if (frame.rows) pending.push(...frame.rows);
        else {
          this.#commit(frame, pending);
          pending = [];
        }
      }
    } finally {
      clearTimeout(timer);
      attempt.abort();
    }
  }

  #fail(status, text) {
    this.message = text.trim().slice(0, 300);
    if (status !== 401 && status !== 403) return;
    this.close();
    this.rows.clear();
    this.head = this.detail = null;
    this.state = "refused";
    this.#onChange();
  }

  #commit(head, rows) {
    if (head.reset) this.rows.clear();
    for (const row of rows) {
      if (row.type === "removed") this.rows.delete(row.id);
      else this.rows.set(row.id, row);
    }
    this.head = head;
    this.detail = head.detail ?? this.detail;
    this.state = "live";
    this.#onChange();
  }
}

async function* lines(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk; !(chunk = await reader.read()).done;) {
    const parts = (rest + chunk.value).split("\n");
    rest = parts.pop();
    yield* parts;
  }
}
