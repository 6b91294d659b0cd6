// The machines that the user has selected as lost, and the cluster's prediction for them.

import { computed, signal } from "@preact/signals";
import { ForecastResult, type ProfileForecast, type WhatIfResponse } from "@v1/what_if";
import { short } from "../model/format";
import type { Condition } from "../model/health";

/** While this is set, a click on a machine selects it instead of opening its details. */
export const isAsking = signal(false);
export const chosen = signal<string[]>([]);
export const answer = signal<WhatIfResponse>();

/** Includes the machines that a label has selected, and the other role of a machine that has two. */
export const lost = computed(() => {
  const { servers = [], directors = [] } = answer.value ?? {};
  return new Set(isAsking.value ? [...chosen.value, ...servers, ...directors] : []);
});

export const forecasts = computed(() => new Map(answer.value?.profiles.map((it) => [it.profile, it])));

export function toggleAsking(): void {
  isAsking.value = !isAsking.value;
  chosen.value = [];
  location.hash = "#/fabric";
}

export function onMachineClick(event: Event, name: string): void {
  if (!isAsking.value) return;
  event.preventDefault();
  location.hash = "#/fabric";
  chosen.value = chosen.value.includes(name) ? chosen.value.filter((it) => it !== name) : [...chosen.value, name];
}

export function forecastCondition({ result, target, problem }: ProfileForecast): Condition {
  switch (result) {
    case ForecastResult.CONTINUES:
      return [problem ? "warn" : "good", "would continue"];
    case ForecastResult.MOVES:
      return ["busy", `would move to ${short(target)}`];
    case ForecastResult.WAITS:
      return ["warn", `would wait for ${short(target)}`];
    default:
      return ["bad", "would stop"];
  }
}
