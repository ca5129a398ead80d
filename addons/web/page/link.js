// The key of the link that `hearsay console` prints, with which the server also sends workers' errors.

/**
 * Moves a key from the URL into this tab's storage, so that the address can be shown and passed on.
 * @type {(view: string, keys: URLSearchParams) => boolean}
 */
export function takeKey(view, keys) {
  const key = keys.get("key");
  if (key === null) return false;
  sessionStorage.setItem("key", key.replace(/[^0-9a-f]/g, ""));  // a header cannot hold every character
  keys.delete("key");
  history.replaceState(null, "", "#" + view + (String(keys) && "?" + keys));
  return true;
}

/** @type {() => Record<string, string>} */
export function keyHeaders() {
  const key = sessionStorage.getItem("key");
  return key ? { "Hearsay-Key": key } : {};
}

/** @type {(state: State) => string} */
export function linkNote(state) {
  const hasErrors = state.queues.some(({ counts }) => counts?.failed || counts?.retrying);
  if (state.has_link || !hasErrors) return "";
  return (sessionStorage.getItem("key") ? "Your link has expired. " : "")
    + "To see workers' errors, open the link that `hearsay console` prints on this host.";
}
