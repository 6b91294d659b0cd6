// An adapter's current rate, drawn against its guarantee and its limit.

import type { AdapterTraffic } from "@v1/adapter_traffic";
import type { JSX } from "preact";
import { mbps, rate } from "../model/format";

export function busier(traffic: AdapterTraffic): number {
  return Math.max(Number(traffic.fromServer?.bitsPerSecond ?? 0), Number(traffic.toServer?.bitsPerSecond ?? 0));
}

export function Gauge({ traffic, bits }: { traffic: AdapterTraffic; bits: number }): JSX.Element | null {
  const { minMbps, maxMbps } = traffic;
  if (!minMbps && !maxMbps) return null;
  const share = (value: number): string => `${(100 * value) / Math.max(maxMbps || 1.5 * minMbps, bits / 1e6)}%`;
  return (
    <span class="gauge">
      <span class="track">
        <span class="fill" style={{ width: share(bits / 1e6) }} />
        {minMbps > 0 && <span class="mark" style={{ left: share(minMbps) }} />}
      </span>
      <small>
        {minMbps ? `min ${mbps(minMbps)}` : `max ${mbps(maxMbps)}`}
        {traffic.notEnforced.length > 0 && ", not enforced"}
      </small>
    </span>
  );
}

export function Rate({ traffic }: { traffic?: AdapterTraffic }): JSX.Element | null {
  return traffic ? (
    <>
      <span class="rate">{rate(busier(traffic))}</span>
      <Gauge traffic={traffic} bits={busier(traffic)} />
    </>
  ) : null;
}
