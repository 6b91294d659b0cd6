// A machine's piece of both rails, and its two cables to them.

import type { JSX } from "preact";
import type { Tone } from "../model/health";

const STATES: Partial<Record<Tone, string>> = { good: "up", warn: "not fully up", bad: "down" };

export function Cables({ a, b }: { a: Tone; b: Tone }): JSX.Element {
  const label = `Rail A ${STATES[a] ?? "unknown"}, rail B ${STATES[b] ?? "unknown"}`;
  return (
    <div class="cables" role="img" aria-label={label} title={label}>
      <i class={`cable a ${a}`} />
      <i class={`cable b ${b}`} />
    </div>
  );
}
