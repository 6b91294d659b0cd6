// The columns of each list, after the name.

import type { Director } from "@v1/director";
import type { Lan } from "@v1/lan";
import type { Pool } from "@v1/pool";
import type { Profile } from "@v1/profile";
import type { QosPolicy } from "@v1/qos_policy";
import type { San } from "@v1/san";
import type { Server } from "@v1/server";
import { type Template, TemplateMode } from "@v1/template";
import { Role, type User } from "@v1/user";
import { reserved } from "../details/machines";
import { count, labels, mbps, short, words } from "../model/format";
import {
  adapterCondition,
  directorCondition,
  profileCondition,
  serverCondition,
  spareCondition,
  uplinkCondition,
} from "../model/health";
import { type Adapter, all, isVnic, profilesOn, rates, statusOf, usedBy } from "../model/store";
import { Badge, Home, Ref, Refs } from "../ui/parts";
import { Rate } from "../ui/Rate";
import type { Columns } from "../ui/Table";

function adapterCounts({ vnics, vhbas }: Profile | Template): string {
  const kinds = Object.entries({ vNIC: Object.keys(vnics).length, vHBA: Object.keys(vhbas).length });
  return kinds.flatMap(([noun, number]) => (number ? count(number, noun) : [])).join(", ");
}

function users({ name }: { name: string }): string {
  return String(usedBy.value.get(name)?.length ?? 0);
}

export const SERVER_COLUMNS: Columns<Server> = {
  State: (it) => (
    <>
      <Badge is={serverCondition(it)} /> {it.spare && <Badge is={["idle", "spare"]} />}
    </>
  ),
  Profiles: (it) =>
    profilesOn.value.has(it.name) && <Refs to={profilesOn.value.get(it.name)?.map(({ name }) => name) ?? []} />,
  Guaranteed: (it) => reserved(it.bandwidth),
  Labels: (it) => labels(it.labels),
  Version: (it) => it.version,
};

export const DIRECTOR_COLUMNS: Columns<Director> = {
  State: (it) => (
    <>
      <Badge is={directorCondition(it)} /> {statusOf(it.name)?.leader && <Badge is={["idle", "leader"]} />}
    </>
  ),
  Adapters: (it) => String(statusOf(it.name)?.adapters ?? 0),
  Guaranteed: (it) => reserved(it.bandwidth),
  API: (it) => it.apiAddress,
  Version: (it) => it.version,
};

export const PROFILE_COLUMNS: Columns<Profile> = {
  State: (it) => <Badge is={profileCondition(it)} />,
  Server: (it) => <Ref to={it.binding?.server} />,
  Template: (it) => <Ref to={it.template} />,
  Adapters: adapterCounts,
  Spare: (it) => <Badge is={spareCondition(it)} />,
};

export const ADAPTER_COLUMNS: Columns<Adapter> = {
  State: (it) => <Badge is={adapterCondition(it)} />,
  "MAC or WWPN": (it) => <span class="mono">{isVnic(it) ? it.mac : it.wwpn}</span>,
  Network: (it) => <Ref to={isVnic(it) ? it.lan : it.san} />,
  Home: (it) => <Home director={it.home?.director} />,
  Rate: (it) => <Rate traffic={rates.value.get(it.name)} />,
};

export const TEMPLATE_COLUMNS: Columns<Template> = {
  Mode: (it) => words(TemplateMode[it.mode]),
  Adapters: adapterCounts,
  Service: (it) => it.service,
  Profiles: (it) => String(all("profiles").filter(({ template }) => template === it.name).length),
};

export const NETWORK_COLUMNS: Columns<Lan | San> = {
  Uplinks: ({ name, uplinks }) => (
    <div class="inline">
      {uplinks.map(({ director }) => {
        const [tone, text] = uplinkCondition(director, name);
        return <Badge key={director} is={[tone, `${short(director)}: ${text}`]} />;
      })}
    </div>
  ),
  Port: (it) => [...new Set(it.uplinks.map(({ port }) => port))].join(", "),
  Adapters: users,
};

export const POOL_COLUMNS: Columns<Pool> = {
  Kind: ({ ranges }) => (ranges.case === "ip" ? `IP, /${ranges.value.prefixLength}` : ranges.case?.toUpperCase()),
  Ranges: (it) =>
    it.ranges.value?.ranges.map(({ first, last }) => (
      <div key={first} class="mono">
        {first} – {last}
      </div>
    )),
  Adapters: users,
};

export const QOS_COLUMNS: Columns<QosPolicy> = {
  State: (it) => <Badge is={it.enforced ? ["good", "enforced"] : ["warn", "not enforced"]} />,
  Guarantee: (it) => mbps(it.minMbps),
  Limit: (it) => mbps(it.maxMbps),
  Priority: (it) => it.priority,
  Adapters: users,
};

export const USER_COLUMNS: Columns<User> = {
  Roles: (it) => it.roles.map((role) => words(Role[role])).join(", "),
  Certificate: (it) => (it.key ? "issued" : "none"),
};
