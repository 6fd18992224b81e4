// Sends an owner's changes to the page's server, one at a time.

import { sentence } from "./dom.js";
import { settle } from "./presses.js";
import { reasonOf } from "./stream.js";
import { storedToken } from "./token.js";

/** The status with which the server asks for the owner's consent to a lending. */
const WOULD_LEND = 428;
const SIGN_IN = "the page cannot reach its server, or your sign-in has ended; reload it and try again";
const NO_ANSWER = "the page's server did not answer; if the change does not appear, try again";

/** A request has not been answered yet. No button starts anything meanwhile. */
export let saving = false;

/** Ask for a change of a server's bookings. Returns {refusal, wouldLend}; the refusal is "" if the change was made. */
export async function send({ row: { namespace, name } }, change) {
  const token = storedToken();
  saving = true;
  try {
    const response = await fetch("reclaims", {
      method: "POST",
      headers: { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) },
      body: JSON.stringify({ namespace, name, ...change }),
      redirect: "manual",
      signal: AbortSignal.timeout(30_000),
      // Under the page's own policy, a browser may send the origin of a POST as "null".
      referrerPolicy: "same-origin",
    });
    const { status } = response;
    const refusal = status === 204 ? "" : `${sentence((status !== 401 && (await reasonOf(response))) || SIGN_IN)}.`;
    return { refusal, wouldLend: status === WOULD_LEND };
  } catch {
    return { refusal: `${sentence(NO_ANSWER)}.` };
  } finally {
    saving = false;
    settle();
  }
}
