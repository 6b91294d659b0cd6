// The panel beside the picture: what needs attention, the latest failover, spares and the busiest adapters.

import type { JSX } from "preact";
import { Timeline } from "../details/Timeline";
import { count, short, time } from "../model/format";
import { findings } from "../model/health";
import { causeOf, outcomeOf } from "../model/receipt";
import { href } from "../model/route";
import { all, cluster, traffic } from "../model/store";
import { Callout, Limited, Prose, Ref, Section } from "../ui/parts";
import { busier, Rate } from "../ui/Rate";

export function Activity(): JSX.Element {
  return (
    <aside class="panel" aria-labelledby="activity">
      <h2 id="activity">Status</h2>
      <Findings />
      <LatestFailover />
      <Spares />
      <Busiest />
    </aside>
  );
}

function Findings(): JSX.Element {
  const losses = cluster.value?.lossesTolerated;
  return (
    <div class="section" aria-live="polite">
      {findings.value.length === 0 && (
        <Callout
          tone="good"
          text={`No problems.${losses ? ` The cluster can lose ${count(losses, "director")}.` : ""}`}
        />
      )}
      <Limited items={findings.value} step={4}>
        {({ tone, resource, text }) => (
          <p key={resource + text} class={`callout ${tone}`}>
            <Ref to={resource} />
            {resource && ": "}
            <Prose text={text} />
          </p>
        )}
      </Limited>
    </div>
  );
}

function LatestFailover(): JSX.Element | null {
  const latest = all("failovers").at(-1);
  if (!latest) return null;
  return (
    <Section title="Latest failover">
      <div key={latest.name} class="card receipt">
        <b>
          <Ref to={latest.name} label={causeOf(latest)} />
        </b>
        <small>
          {time(latest.createTime)}
          <br />
          {outcomeOf(latest)}
        </small>
        {latest.cause.case === "profileMove" && <Callout tone="bad" text={latest.cause.value.problem?.text} />}
        <Timeline failover={latest} />
      </div>
    </Section>
  );
}

function Spares(): JSX.Element | null {
  const coverage = cluster.value?.spareCoverage;
  if (!coverage) return null;
  const { availableSpares, protectedProfiles, serverLossesCovered } = coverage;
  return (
    <Section title="Spare servers">
      <p>
        {count(availableSpares, "spare")} available for {count(protectedProfiles, "protected profile")}.
        {protectedProfiles > 0 &&
          serverLossesCovered > 0 &&
          coverage.uncoveredProfiles.length === 0 &&
          ` This covers the loss of ${count(serverLossesCovered, "server")}.`}
      </p>
    </Section>
  );
}

function Busiest(): JSX.Element | null {
  const busy = traffic.value?.adapters.slice(0, 5).filter(busier) ?? [];
  if (busy.length === 0) return null;
  return (
    <Section title="Busiest adapters">
      <div>
        {busy.map((it) => (
          <a key={it.adapter} class="adapter" href={href(it.adapter)}>
            <span class="clip">{short(it.adapter)}</span>
            <Rate traffic={it} />
          </a>
        ))}
      </div>
    </Section>
  );
}
