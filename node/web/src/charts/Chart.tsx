// A line chart over time, with a dashed mark at each failover and a band at each stall. The style sheet sets its size.

import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { duration } from "../model/format";
import { themeChanges } from "../ui/theme";
import { isolated, peak, type Values } from "./series";

/** One step can be narrower than a pixel. */
const MIN_BAND_PIXELS = 4;
const minutes = new Intl.DateTimeFormat(undefined, { timeStyle: "short", hourCycle: "h23" });
const days = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric" });
const seconds = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "medium", hourCycle: "h23" });

interface Props {
  title: string;
  /** The chart is drawn again when this array is replaced. */
  times: number[];
  lines: Record<string, Values>;
  marks: number[];
  /** For each time. Stalls are not a line, because their scale would flatten the latency. */
  stallMs?: number[];
  /** The least height of the axis, so that an idle resource has a flat line. */
  floor: number;
  format(value: number): string;
}

export function Chart(props: Props): JSX.Element {
  const { title, times, lines, stallMs = [], format } = props;
  const frame = useRef<HTMLDivElement>(null);
  const [hovered, setHovered] = useState<number>();
  useLayoutEffect(() => {
    const element = frame.current as HTMLDivElement;
    const plot = new uPlot(options(element, props, setHovered), [times, ...Object.values(lines)], element);
    const observer = new ResizeObserver(() =>
      plot.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    observer.observe(element);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, [times, themeChanges.value]);

  function reading(values: Values): string {
    const value = hovered === undefined ? peak(values) : values[hovered];
    return typeof value === "number" ? format(value) : "no data";
  }
  const stall = hovered === undefined ? peak(stallMs) : stallMs[hovered];
  return (
    <figure class="chart" aria-label={title}>
      <div ref={frame} class="plot" />
      <figcaption class="inline">
        <small>{hovered === undefined ? "Peak" : seconds.format(1000 * Number(times[hovered]))}</small>
        {Object.entries(lines).map(([label, values], at) => (
          <small key={label} class={`key hue-${at}`}>
            {label} {reading(values)}
          </small>
        ))}
        {stall ? <small class="key stall">stall {duration(stall)}</small> : null}
      </figcaption>
    </figure>
  );
}

/** A canvas cannot use the style sheet's variables, so an element resolves them. */
function colour(parent: HTMLElement, className: string, variable: string): string {
  const probe = parent.appendChild(Object.assign(document.createElement("i"), { className }));
  probe.style.color = `var(${variable})`;
  const { color } = getComputedStyle(probe);
  probe.remove();
  return color;
}

/** Midnight has the date. */
function tickLabel(tick: number): string {
  const date = new Date(1000 * tick);
  return (date.getHours() || date.getMinutes() ? minutes : days).format(date);
}

function options(element: HTMLElement, props: Props, onHover: (index?: number) => void): uPlot.Options {
  const markColour = colour(element, "", "--warn");
  const stallColour = colour(element, "", "--bad");
  const axis: uPlot.Axis = {
    stroke: colour(element, "", "--muted"),
    font: "11px system-ui, sans-serif",
    grid: { stroke: colour(element, "", "--line"), width: 1 },
    ticks: { show: false },
  };
  const lines = Object.values(props.lines).map((values, at): uPlot.Series => {
    const stroke = colour(element, `hue-${at}`, "--hue");
    return { stroke, width: 1.5, points: { show: false, filter: isolated(values), size: 4, fill: stroke } };
  });
  return {
    width: element.clientWidth,
    height: element.clientHeight,
    padding: [8, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(1.1 * max, props.floor)] } },
    axes: [
      { ...axis, size: 22, space: 48, values: (_plot, ticks) => ticks.map(tickLabel) },
      {
        ...axis,
        size: 62,
        space: (_plot, _axis, _min, _max, height) => Math.max(24, height / 8),
        values: (_plot, ticks) => ticks.map(props.format),
      },
    ],
    series: [{}, ...lines],
    hooks: {
      drawAxes: [(plot) => drawStalls(plot, props, stallColour), (plot) => drawMarks(plot, props.marks, markColour)],
      setCursor: [(plot) => onHover(plot.cursor.idx ?? undefined)],
    },
  };
}

function drawStalls(plot: uPlot, { times, stallMs = [] }: Props, fill: string): void {
  const { ctx, bbox } = plot;
  const width = Math.max(bbox.width / (times.length - 1), MIN_BAND_PIXELS * devicePixelRatio);
  ctx.save();
  ctx.fillStyle = fill;
  ctx.globalAlpha = 0.6;
  ctx.beginPath();
  for (const time of times.filter((_, at) => stallMs[at]))
    ctx.rect(plot.valToPos(time, "x", true) - width / 2, bbox.top, width, bbox.height);
  ctx.fill();
  ctx.restore();
}

function drawMarks(plot: uPlot, marks: number[], stroke: string): void {
  const { ctx, bbox } = plot;
  ctx.save();
  ctx.strokeStyle = stroke;
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([3 * devicePixelRatio]);
  ctx.beginPath();
  for (const time of marks) {
    const x = plot.valToPos(time, "x", true);
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
  }
  ctx.stroke();
  ctx.restore();
}
