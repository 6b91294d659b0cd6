// A change is one API method with a form for its request. Every change is previewed before it is committed.

import { type DescMethodUnary, fromJson, type JsonObject } from "@bufbuild/protobuf";
import { signal } from "@preact/signals";
import type { Disruption, Effect, Outcome } from "@v1/common";
import { Reason } from "@v1/reason";
import type { Token } from "@v1/token";
import { call } from "../api/client";
import type { Field } from "../forms/fields";

export interface Change {
  title: string;
  /** The label of the button that commits. */
  verb: string;
  intro?: string;
  warning?: string;
  danger?: boolean;
  /** A name that the user must type before the change is committed. */
  confirmation?: string;
  /** The dialog opens with "Force" selected. */
  forced?: boolean;
  /** What forcing can cost, if that does not depend on what blocks the change. */
  forceRisk?: string;
  /** The change affects no resource, so its plan is empty. */
  hidesPlan?: boolean;
  method: DescMethodUnary;
  request: JsonObject;
  fields?: Field[];
  /** Completes the request before each call. May throw. */
  prepare?(request: JsonObject): JsonObject;
  /** How to present the token that the method returns. */
  token?: { label: string; advice: string; prefix?: string };
  /** The resource to show afterwards; "" closes the details. */
  shows?(request: JsonObject): string;
}

export interface Result {
  effects: Effect[];
  disruptions: Disruption[];
  warnings: Disruption[];
  pending: boolean;
  /** The task that follows the change, or "". */
  task: string;
  token?: Token;
}

/** Bookkeeping that follows from other effects. */
const INTERNAL_FIELDS = /^(home\.)?(epoch|successors)$|^adapter_id$|^last_move/;

/** The change whose dialog is open. */
export const current = signal<Change>();
export const notice = signal("");
/** The task of the latest change that had one. */
export const followed = signal("");
export const NOTICE_MS = 5000;

/** `blockers` is empty while they are unknown. */
export function riskOfForce(blockers: Reason[]): string {
  const concernsData = (reason: Reason): boolean => /^(DISK_|APPLICATION_IN_USE)/.test(Reason[reason] ?? "");
  if (blockers.length === 0 || blockers.some(concernsData)) return "Applications that use its disks may lose data.";
  if (blockers.every((it) => it === Reason.GUARANTEE_SUSPENDED)) return "Adapters may lose their guaranteed bandwidth.";
  return "Its applications may stop, and fail to start again.";
}

export function begin(change: Change): void {
  current.value = change;
}

export async function send(method: DescMethodUnary, request: JsonObject): Promise<Result> {
  const response = (await call(method, fromJson(method.input, request))) as {
    outcome?: Outcome;
    moves?: { outcome?: Outcome }[];
    task?: string;
    token?: Token;
  };
  const outcomes = [response, ...(response.moves ?? [])].flatMap((it) => it.outcome ?? []);
  // Several moves can have the same warning.
  const warnings = new Map(outcomes.flatMap((outcome) => outcome.warnings).map((warning) => [warning.text, warning]));
  return {
    effects: outcomes
      .flatMap((it) => it.effects)
      .filter((it) => !INTERNAL_FIELDS.test(it.field) && !it.resource.startsWith("failovers/")),
    disruptions: outcomes.flatMap((it) => it.disruptions),
    warnings: [...warnings.values()],
    task: response.task ?? response.outcome?.task ?? "",
    pending: outcomes.some((it) => it.pending),
    token: response.token,
  };
}
