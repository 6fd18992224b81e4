// The connection to the server, and the rows received over it. The frames are defined in stream.py.

const SILENCE_MS = 20_000;
const LONGEST_RETRY_MS = 10_000;

const SIGNED_OUT = "your sign-in has ended, or the cluster does not accept it";

/** The reason that our server gives for a refusal. Anything but plain text is the page of a proxy, and gives "". */
export async function reasonOf(response) {
  return response.headers.get("Content-Type")?.startsWith("text/plain") ? (await response.text()).trim() : "";
}

export class Stream {
  /** "connecting", "live", "reconnecting", "refused" if a token may help, or "signed-out" behind a proxy. */
  state = "connecting";
  message = "";
  rows = new Map();
  /** The last frame that completed an update; null before the first. */
  head = null;
  detail = null;
  /** The viewer's own servers; null until they have arrived. */
  cards = null;

  #session = null;
  #heardAt = 0;
  #onChange;

  constructor(onChange) {
    this.#onChange = onChange;
  }

  /** The server's time. While the server is silent it goes on, by this computer's clock, which counts its sleep too. */
  get now() {
    const silence = Date.now() - this.#heardAt;
    return this.head.now + (silence > SILENCE_MS ? silence / 1000 : 0);
  }

  /** Connect, and reconnect until closed or refused. `extras` are the parameters for a panel and for cards. */
  async open(token, extras) {
    if (!extras.cards) this.cards = null;
    this.close();
    const { signal } = (this.#session = new AbortController());
    for (let delay = 250; !signal.aborted; delay = Math.min(delay * 2, LONGEST_RETRY_MS)) {
      this.message = "";
      // Every failure has the same remedy: another attempt.
      await this.#read(token, extras, signal).catch(() => {});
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

  /** Close for a while. What has been received is not live until the next connection has confirmed it. */
  pause() {
    this.close();
    if (this.state === "live") this.state = "connecting";
  }

  async #read(token, extras, session) {
    const attempt = new AbortController();
    const watchdog = () => setTimeout(() => attempt.abort(), SILENCE_MS);
    let timer = watchdog();
    session.addEventListener("abort", () => attempt.abort(), { signal: attempt.signal });
    try {
      const response = await fetch(`stream?${new URLSearchParams({ cursor: this.head?.cursor ?? "", ...extras })}`, {
        // Without a token, an authenticating proxy may add one.
        headers: token ? { Authorization: `Bearer ${token}` } : {},
        signal: attempt.signal,
        cache: "no-store",
        // Only a proxy redirects, to a sign-in that a script cannot follow.
        redirect: "manual",
      });
      if (!response.headers.get("Content-Type")?.includes("ndjson")) return await this.#fail(response, token);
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

  async #fail(response, token) {
    const { status, ok, type, headers } = response;
    const reason = (await reasonOf(response)).slice(0, 300);
    this.message = reason;
    if (status !== 401 && status !== 403 && !ok && type !== "opaqueredirect") return;
    const tokenMayHelp = reason && (token || headers.get("WWW-Authenticate") === "Bearer");
    if (!tokenMayHelp) this.message = status === 403 && reason ? `you have no access to this page: ${reason}` : SIGNED_OUT;
    this.close();
    this.rows.clear();
    this.head = this.detail = this.cards = null;
    this.state = tokenMayHelp ? "refused" : "signed-out";
    this.#onChange();
  }

  #commit(head, rows) {
    if (head.reset) this.rows.clear();
    for (const row of rows) {
      if (row.type === "removed") this.rows.delete(row.id);
      else this.rows.set(row.id, row);
    }
    this.head = head;
    this.#heardAt = Date.now();
    this.detail = head.detail ?? this.detail;
    this.cards = head.cards ?? this.cards;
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
