// The lower part of the picture: the servers, as cards or, if there are many, as tiles.

import { computed } from "@preact/signals";
import { Rail } from "@v1/common";
import type { Server } from "@v1/server";
import type { JSX } from "preact";
import { short } from "../model/format";
import { profileCondition, serverCondition, serverNotes, serverRail, spareCondition, type Tone } from "../model/health";
import { href, selected } from "../model/route";
import { all, get, profileOf, profilesOn } from "../model/store";
import { Icon } from "../ui/Icon";
import { Badge, hue, Limited } from "../ui/parts";
import { Cables } from "./Cables";
import { dropZone } from "./drag";
import { countHomes } from "./homes";
import { ProfileCard } from "./ProfileCard";
import { lost, onMachineClick } from "./whatIf";

export const MAX_CARDS = 24;

/** The server whose details, or whose profile's details, are shown. */
const focused = computed(() => get("profiles", profileOf(selected.value))?.binding?.server ?? selected.value);
const cables = computed(
  () => new Map(all("servers").map((it) => [it, { a: serverRail(it, Rail.A), b: serverRail(it, Rail.B) }])),
);

function cablesOf(server: Server): { a: Tone; b: Tone } {
  return cables.value.get(server) ?? { a: "idle", b: "idle" };
}

/** Red is reserved for a fault of the server itself. */
export function toneOf(server: Server): Tone {
  const profiles = profilesOn.value.get(server.name) ?? [];
  const own = serverCondition(server)[0];
  const tones = [own, ...profiles.flatMap((it) => [profileCondition(it)[0], spareCondition(it)?.[0]])];
  return own !== "bad" && (tones.includes("bad") || tones.includes("warn")) ? "warn" : own;
}

export function Servers({ servers }: { servers: Server[] }): JSX.Element {
  const many = servers.length > MAX_CARDS;
  const longest = Math.max(servers.length > 150 ? 4 : 10, ...servers.map((it) => it.name.length - "servers/".length));
  return (
    <ul
      class={many ? "servers tiles" : "servers"}
      style={{ "--letters": Math.min(longest, 20) }}
      aria-label="Servers"
      {...dropZone}
    >
      {servers.map((it) => (many ? <Tile key={it.name} {...summarize(it)} /> : <Card key={it.name} server={it} />))}
    </ul>
  );
}

function Card({ server }: { server: Server }): JSX.Element {
  const profiles = profilesOn.value.get(server.name) ?? [];
  const isLost = lost.value.has(server.name);
  return (
    <li data-server={server.name}>
      <Cables {...cablesOf(server)} />
      <div
        class={`card machine server ${toneOf(server)} ${server.spare ? "spare" : ""}`}
        data-maintenance={server.maintenance}
        aria-current={focused.value === server.name}
        data-lost={isLost}
      >
        <a
          class="inline"
          href={href(server.name)}
          draggable={false}
          onClick={(event) => onMachineClick(event, server.name)}
        >
          <b class="clip">{short(server.name)}</b>
          <small>{serverNotes(server)}</small>
          <Badge is={isLost ? ["bad", "if lost"] : serverCondition(server)} />
        </a>
        <Limited items={profiles} step={4}>
          {(it) => <ProfileCard key={it.name} profile={it} />}
        </Limited>
        {profiles.length === 0 && (
          <small class="vacant">{server.spare ? "Reserved for a lost server" : "No profiles"}</small>
        )}
      </div>
    </li>
  );
}

/** Only primitive values, so that a tile is not rendered again unless it looks different. */
interface Summary {
  name: string;
  tone: Tone;
  a: Tone;
  b: Tone;
  spare: boolean;
  maintenance: boolean;
  covered: boolean;
  current: boolean;
  isLost: boolean;
  /** `[director, adapters][]` as JSON. */
  homes: string;
}

function summarize(server: Server): Summary {
  const { name, spare, maintenance } = server;
  const profiles = profilesOn.value.get(name) ?? [];
  const covered = profiles.length > 0 && profiles.every((it) => spareCondition(it)?.[0] === "good");
  const homes = JSON.stringify([...countHomes(profiles)].sort(([a], [b]) => (a < b ? -1 : 1)));
  const [current, isLost] = [focused.value === name, lost.value.has(name)];
  return { name, tone: toneOf(server), ...cablesOf(server), spare, maintenance, covered, current, isLost, homes };
}

function Tile({ name, tone, a, b, spare, maintenance, covered, current, isLost, homes }: Summary): JSX.Element {
  const shares: [string, number][] = JSON.parse(homes);
  const troubled = tone === "bad" || tone === "warn";
  const notes = [
    short(name),
    spare && "spare",
    maintenance && "in maintenance",
    covered && "covered by a spare",
    troubled && "needs attention",
  ];
  const title = [...notes, ...shares.map(([it, number]) => `${number} on ${short(it) || "no director"}`)]
    .filter(Boolean)
    .join(", ");
  return (
    <li data-server={name}>
      <Cables a={a} b={b} />
      <a
        class={`card machine tile ${tone} ${spare ? "spare" : ""}`}
        data-maintenance={maintenance}
        href={href(name)}
        title={title}
        aria-current={current}
        data-lost={isLost}
        onClick={(event) => onMachineClick(event, name)}
        draggable={false}
      >
        <span class="clip">{short(name)}</span>
        {troubled ? <b>!</b> : covered && <Icon name="shield" />}
        <span class="shares">
          {shares.map(([it, number]) => (
            <i key={it} class={hue(it)} style={{ flexGrow: number }} />
          ))}
        </span>
      </a>
    </li>
  );
}
