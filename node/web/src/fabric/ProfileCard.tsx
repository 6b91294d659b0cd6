// A profile with the home and the rate of each adapter.

import type { Profile } from "@v1/profile";
import type { JSX } from "preact";
import { byName, last } from "../model/format";
import { adapterCondition, profileCondition, spareCondition } from "../model/health";
import { href } from "../model/route";
import { adaptersOf, isVnic, rates } from "../model/store";
import { Icon } from "../ui/Icon";
import { Badge, Home, Limited } from "../ui/parts";
import { Rate } from "../ui/Rate";
import { Draggable } from "./drag";
import { forecastCondition, forecasts } from "./whatIf";

export function ProfileCard({ profile }: { profile: Profile }): JSX.Element {
  const [condition, spare] = [profileCondition(profile), spareCondition(profile)];
  const forecast = forecasts.value.get(profile.name);
  return (
    <div class="profile">
      <div class="inline">
        <Draggable name={profile.name} />
        {forecast && <Badge is={forecastCondition(forecast)} />}
        {spare && !forecast && (
          <span class={`badge ${spare[0]}`} title={spare[1]}>
            <Icon name="shield" />
            {spare[0] === "good" ? "covered" : spare[1]}
          </span>
        )}
        {condition[0] !== "good" && <Badge is={condition} />}
      </div>
      <AdapterList profile={profile} step={4} />
    </div>
  );
}

export function AdapterList({ profile, step }: { profile: Profile; step: number }): JSX.Element {
  return (
    <div>
      <Limited
        items={adaptersOf(profile).sort((a, b) => Number(isVnic(b)) - Number(isVnic(a)) || byName(a, b))}
        step={step}
      >
        {(it) => (
          <a key={it.name} class="adapter" href={href(it.name)} draggable={false}>
            <Icon name={isVnic(it) ? "lan" : "san"} />
            <span class="clip">{last(it.name)}</span>
            <Home key={it.home?.director} director={it.home?.director} />
            {profile.binding && adapterCondition(it)[0] !== "good" ? (
              <Badge is={adapterCondition(it)} />
            ) : (
              <Rate traffic={rates.value.get(it.name)} />
            )}
          </a>
        )}
      </Limited>
    </div>
  );
}
