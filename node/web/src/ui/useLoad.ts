import { useEffect, useState } from "preact/hooks";
import { describe, sleep } from "../api/client";

const REFRESH_MS = 2000;

/** Reads something that the worker does not follow, and repeats that while the component is shown. */
export function useLoad<T>(
  load: () => Promise<T>,
  inputs: unknown[],
  refreshMs = REFRESH_MS,
): { value?: T; error?: string } {
  const [state, setState] = useState<{ value?: T; error?: string }>({});
  useEffect(() => {
    let active = true;
    void (async () => {
      while (active) {
        const next = await load().then(
          (value) => ({ value }),
          (error) => ({ error: describe(error) }),
        );
        if (active) setState(({ value }) => ({ value, ...next }));
        do await sleep(refreshMs);
        while (active && document.hidden);
      }
    })();
    return () => {
      active = false;
    };
  }, inputs);
  return state;
}
