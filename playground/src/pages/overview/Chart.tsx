//! Values over time as lines. The only file that knows uPlot. The legend has the values under the pointer, or the last.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { clockText, timeText } from '../../moment';
import { theme } from '../../state/settings';

const HEIGHT = 168;
/** Between two lines of the grid. uPlot would also take 0.25, which a label with one decimal rounds. */
const STEPS = Array.from({ length: 12 }, (_, at) => [1, 2, 5].map(digit => Number(`${digit}e${at - 3}`))).flat();

export interface Line {
  name: string;
  /** A colour token, without its dashes. */
  colour: string;
  isDashed?: boolean;
  /** One for each time; null leaves a gap. */
  values: (number | null)[];
}

interface Props {
  label: string;
  times: number[];
  period: [from: number, to: number];
  /** The same names in each rendering. */
  lines: Line[];
  format(value: number): string;
}

export function Chart({ label, times, period, lines, format }: Props) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const shown = useRef(period);
  shown.current = period;
  const [pointed, setPointed] = useState<number | null>(null);
  useLayoutEffect(() => {
    const element = box.current as HTMLDivElement;
    const options: uPlot.Options = {
      ...appearance(element, lines, format),
      scales: { x: { range: () => shown.current }, y: { range: (_, __, most) => [0, most ? most * 1.15 : 1] } },
      hooks: { setCursor: [({ cursor }) => setPointed(cursor.idx ?? null)] },
    };
    const made = new uPlot(options, [[], ...lines.map(() => [])], element);
    plot.current = made;
    const observer = new ResizeObserver(() => made.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [theme.value]);
  useLayoutEffect(
    () => plot.current?.setData([times, ...lines.map(line => line.values).reverse()]),
    [times, theme.value],
  );
  const at = pointed ?? times.length - 1;
  const time = pointed === null ? undefined : times[pointed];
  return (
    <>
      <div ref={box} class="chart" role="img" aria-label={label} />
      <ul class="chart-legend">
        {lines.map(({ name, colour, isDashed, values }) => (
          <li key={name}>
            <i style={{ borderTop: `2px ${isDashed ? 'dashed' : 'solid'} var(--${colour})` }} />
            {name} <b>{typeof values[at] === 'number' ? format(values[at]) : '–'}</b>
          </li>
        ))}
        {time && <li>at {clockText(time)}</li>}
      </ul>
    </>
  );
}

/** A canvas knows no custom properties, so the chart is made again for another theme. */
function appearance(element: HTMLElement, lines: Line[], format: Props['format']): uPlot.Options {
  const style = getComputedStyle(element);
  const token = (name: string) => style.getPropertyValue(`--${name}`);
  const axis = { stroke: token('ink-2'), font: `11px ${token('font-ui')}`, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    ms: 1,
    padding: [8, 26, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    axes: [
      {
        ...axis,
        size: 24,
        space: 90,
        grid: { show: false },
        values: (_, ticks) => ticks.map(tick => timeText(tick).slice(11)),
      },
      {
        ...axis,
        size: 60,
        incrs: STEPS,
        grid: { stroke: token('rule'), width: 1 },
        values: (_, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      // The first line is drawn last, over the others.
      ...lines.toReversed().map(({ colour, isDashed }) => ({
        stroke: token(colour),
        fill: isDashed ? undefined : `${token(colour)}1c`,
        dash: isDashed ? [4, 3] : undefined,
        width: 1.5,
        points: { show: false },
      })),
    ],
  };
}
