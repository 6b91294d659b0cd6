import type { Failover } from "@v1/failover";
import type { JSX } from "preact";
import { duration } from "../model/format";
import { stepsOf, total } from "../model/receipt";

export function Timeline({ failover }: { failover: Failover }): JSX.Element {
  const steps = stepsOf(failover);
  const share = (ms = 0): string => `${(100 * ms) / (total(steps) || 1)}%`;
  return (
    <ol class="timeline" aria-label="Timeline">
      {steps.map(({ label, ms }, at) => (
        <li key={label}>
          {label}
          <span class="track">
            {ms !== undefined && (
              <span class="fill" style={{ left: share(total(steps.slice(0, at))), width: share(ms) }} />
            )}
          </span>
          <span class="rate">{ms === undefined ? "pending" : duration(ms)}</span>
        </li>
      ))}
      {steps.every((it) => it.ms !== undefined) && (
        <li>
          <b>Total</b>
          <span />
          <b class="rate">{duration(total(steps))}</b>
        </li>
      )}
    </ol>
  );
}
