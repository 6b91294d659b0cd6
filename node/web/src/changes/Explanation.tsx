// A warning or refusal of the cluster, with its commands as code and its resources as links.

import type { JSX } from "preact";
import { COLLECTIONS } from "../api/resources";
import { message, short } from "../model/format";
import type { Tone } from "../model/health";
import { Ref } from "../ui/parts";
import { kindOf } from "./kinds";

const NAME = "[a-z0-9](?:[a-z0-9-]*[a-z0-9])?";
const RESOURCE = `(?<![\\w/-])(?:${COLLECTIONS.join("|")})/${NAME}(?:/v(?:nic|hba)s/${NAME})?`;
const MARKED = new RegExp(`(\`[^\`]+\`|${RESOURCE})`);

function mark(part: string): JSX.Element {
  if (part.startsWith("`")) return <code>{part.slice(1, -1)}</code>;
  // The adapters of a template have no details of their own.
  const target = part.startsWith("templates/") ? part.split("/", 2).join("/") : part;
  return <Ref to={target} label={`${kindOf(target)?.noun ?? "failover"} ${short(part)}`} />;
}

export function Explanation({ tone, text }: { tone: Tone; text: string }): JSX.Element {
  const parts = message(text).split(MARKED);
  return (
    <p class={`callout ${tone}`}>
      <span class="message">{parts.map((part, at) => (at % 2 ? mark(part) : part))}</span>
    </p>
  );
}
