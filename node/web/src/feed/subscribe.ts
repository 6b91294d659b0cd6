// The tabs of a session share one worker, which runs in the tab that holds a lock. A SharedWorker would be simpler, but
// Chromium does not apply the user's exception for a self-signed certificate to it.

import { HEARTBEAT_MS, type Update } from "./messages";

/** Returns a function that ends the subscription. */
export function subscribe(key: string, receive: (update: Update) => void): () => void {
  const channel = new BroadcastChannel(key);
  let attempt: AbortController | undefined;
  let silentBeats = 0;

  /** Ends the previous attempt, and runs the worker while this one has the lock. */
  function compete(steal: boolean): void {
    attempt?.abort();
    const own = new AbortController();
    attempt = own;
    const lead = (): Promise<void> =>
      new Promise((resolve) => {
        if (own.signal.aborted) return resolve();
        const worker = new Worker("/worker.js", { type: "module", name: key });
        own.signal.addEventListener("abort", () => resolve(worker.terminate()));
      });
    // The request is rejected when another tab steals the lock.
    navigator.locks.request(key, { steal }, lead).catch(() => own.signal.aborted || compete(false));
  }

  channel.onmessage = ({ data }: MessageEvent<Update | "hello">) => {
    if (data === "hello") return;
    silentBeats = 0;
    receive(data);
  };
  channel.postMessage("hello");
  compete(false);
  // The browser may have suspended the leading tab, or the worker may have failed to load.
  const timer = setInterval(() => {
    if (document.hidden || ++silentBeats % 4 !== 0) return;
    receive({ offline: "no updates are arriving" });
    compete(true);
  }, HEARTBEAT_MS);
  return () => {
    attempt?.abort();
    clearInterval(timer);
    channel.close();
  };
}
