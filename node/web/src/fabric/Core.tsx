// The upper part of the picture: LANs and SANs, their uplinks, and the directors.

import { computed } from "@preact/signals";
import { Rail } from "@v1/common";
import type { Director } from "@v1/director";
import type { Lan } from "@v1/lan";
import type { San } from "@v1/san";
import type { JSX } from "preact";
import { count, rate, short } from "../model/format";
import { directorCondition, directorRail, networkCondition, uplinkCondition } from "../model/health";
import { href, selected } from "../model/route";
import { all, statusOf, traffic } from "../model/store";
import { TONES } from "../model/verdict";
import { Icon } from "../ui/Icon";
import { Badge, Home, hue } from "../ui/parts";
import { Cables } from "./Cables";
import { countHomes } from "./homes";
import { lost, onMachineClick } from "./whatIf";

/** Beyond this number, the networks of a kind are drawn as one. */
const MAX_NETWORKS = 3;

interface Node {
  icon: "lan" | "san";
  label: string;
  link: string;
  networks: (Lan | San)[];
}

function nodes(icon: Node["icon"]): Node[] {
  const networks = all(`${icon}s`);
  if (networks.length > MAX_NETWORKS)
    return [{ icon, label: count(networks.length, icon.toUpperCase()), link: `#/${icon}s`, networks }];
  return networks.map((it) => ({ icon, label: short(it.name), link: href(it.name), networks: [it] }));
}

function Network({ node: { icon, label, link, networks } }: { node: Node }): JSX.Element {
  const conditions = networks.map(networkCondition);
  const fault = conditions.find(([tone]) => tone === "bad") ?? conditions.find(([tone]) => tone === "warn");
  return (
    <li>
      <a class={`card machine network ${fault?.[0] ?? ""}`} href={link} title={fault?.[1]}>
        <Icon name={icon} />
        <b>{label}</b>
        <small>{icon.toUpperCase()}</small>
        {fault && <Badge is={[fault[0], "!"]} />}
      </a>
    </li>
  );
}

function Uplink({
  node,
  director,
  from,
  to,
}: {
  node: Node;
  director: string;
  from: number;
  to: number;
}): JSX.Element | null {
  const connected = node.networks.filter((it) => it.uplinks.some((uplink) => uplink.director === director));
  const tones = connected.map((it) => uplinkCondition(director, it.name)[0]);
  if (tones.length === 0) return null;
  return (
    <path
      class={`${TONES.find((tone) => tones.includes(tone))} ${hue(director)}`}
      d={`M${from} 0C${from} 6 ${to} 4 ${to} 10`}
    />
  );
}

export function Core(): JSX.Element {
  const [networks, directors] = [[...nodes("lan"), ...nodes("san")], all("directors")];
  const centre = (at: number, row: unknown[]): number => (100 * (at + 0.5)) / row.length;
  return (
    <div class="core" style={{ "--columns": directors.length }}>
      <ul class="tier" aria-label="LANs and SANs">
        {networks.map((node) => (
          <Network key={node.link} node={node} />
        ))}
      </ul>
      <svg class="uplinks" viewBox="0 0 100 10" preserveAspectRatio="none" aria-hidden="true">
        {networks.flatMap((node, from) =>
          directors.map(({ name }, to) => (
            <Uplink
              key={node.link + name}
              node={node}
              director={name}
              from={centre(from, networks)}
              to={centre(to, directors)}
            />
          )),
        )}
      </svg>
      <ul class="tier directors" aria-label="Directors">
        {directors.map((it) => (
          <DirectorCard key={it.name} director={it} />
        ))}
      </ul>
    </div>
  );
}

const served = computed(() => countHomes(all("profiles")));

function DirectorCard({ director }: { director: Director }): JSX.Element {
  const { name } = director;
  const ports = traffic.value?.ports.filter((it) => it.director === name && it.rails.length > 0) ?? [];
  const bits = ports.reduce((sum, it) => sum + it.sentBitsPerSecond + it.receivedBitsPerSecond, 0n);
  const condition = directorCondition(director);
  const isLost = lost.value.has(name);
  return (
    <li>
      <a
        class={`card machine director ${condition[0]}`}
        href={href(name)}
        aria-current={selected.value === name}
        data-lost={isLost}
        onClick={(event) => onMachineClick(event, name)}
      >
        <span class="inline">
          <Home director={name} />
          <small>
            {[statusOf(name)?.leader && "leader", director.server && `on ${short(director.server)}`]
              .filter(Boolean)
              .join(", ")}
          </small>
          <Badge is={isLost ? ["bad", "if lost"] : condition} />
        </span>
        <span class="inline">
          {count(served.value.get(name) ?? 0, "adapter")}
          <span class="rate" title="All traffic on both rails, including heartbeats">
            {ports.length > 0 && rate(bits)}
          </span>
        </span>
      </a>
      <Cables a={directorRail(name, Rail.A)} b={directorRail(name, Rail.B)} />
    </li>
  );
}
