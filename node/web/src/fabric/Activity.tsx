// The panel beside the picture: what needs attention, the latest failover, spares and the busiest adapters.

import type { JSX } from "preact";
import { Timeline } from "../details/Timeline";
import { count, short, time } from "../model/format";
import { doubt } from "../model/problems";
import { causeOf, outcomeOf } from "../model/receipt";
import { href } from "../model/route";
import { all, cluster, traffic } from "../model/store";
import { ProblemSummary } from "../status/problems";
import { mainTasks, TaskCards } from "../status/tasks";
import { Callout, Ref, Section } from "../ui/parts";
import { busier, Rate } from "../ui/Rate";
import { Forecast } from "./Forecast";
import { isAsking } from "./whatIf";

export function Activity(): JSX.Element {
  if (isAsking.value) return <Forecast />;
  return (
    <aside class="panel" aria-labelledby="activity">
      <h2 id="activity">Status</h2>
      <ProblemSummary />
      <Section title="Tasks">
        <TaskCards tasks={mainTasks.value} step={2} />
      </Section>
      <LatestFailover />
      <Spares />
      <Busiest />
    </aside>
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
  if (!coverage || doubt.value) return null;
  const { availableSpares, sharedSpares, protectedProfiles, serverLossesCovered } = coverage;
  return (
    <Section title="Spare servers">
      <p>
        {count(availableSpares + sharedSpares, "spare")} available for {count(protectedProfiles, "protected profile")}.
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
