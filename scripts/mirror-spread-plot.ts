import { line, polyline, svg, text } from './svg.ts';

/** How a write spreads in one cluster, on average. */
export interface Spread {
  readonly nodes: number;
  readonly living: number;
  /** For each millisecond since the write, the number of live nodes that have it. */
  readonly reached: readonly number[];
}

const WIDTH = 760;
const HEIGHT = 400;
const PANEL = { left: 60, top: 70, width: 600, height: 270 };
const COLOURS = ['#0f8a8f', '#e08a00', '#c0260d'];
const MS_PER_TICK = 200;
const MS_PER_POINT = 20;
const LEGEND_LEFT = 460;

/** Draws the plot of `docs/operating/benchmarks.md`: the share of the live nodes that have a write, over time. */
export function drawSpread(spreads: readonly Spread[]): string {
  const lastMs = spreads[0]!.reached.length - 1;
  const xOf = (ms: number): number => PANEL.left + (PANEL.width * ms) / lastMs;
  const yOf = (share: number): number => PANEL.top + PANEL.height * (1 - share);
  const grid: string[] = [];
  for (const share of [0, 0.25, 0.5, 0.75, 1]) {
    grid.push(line(PANEL.left, yOf(share), xOf(lastMs), yOf(share), 'stroke="#ddd"'));
    grid.push(text(PANEL.left - 6, yOf(share) + 4, `${share * 100} %`, 'text-anchor="end"'));
  }
  for (let ms = 0; ms <= lastMs; ms += MS_PER_TICK) {
    grid.push(line(xOf(ms), PANEL.top, xOf(ms), yOf(0), 'stroke="#eee"'));
    grid.push(text(xOf(ms), yOf(0) + 18, `${ms} ms`, 'text-anchor="middle"'));
  }
  const curves = spreads.flatMap(({ nodes, living, reached }, i) => {
    const style = `stroke="${COLOURS[i]}" stroke-width="2"`;
    const points = reached.flatMap((count, ms) =>
      ms % MS_PER_POINT === 0 ? [[xOf(ms), yOf(count / living)] as const] : [],
    );
    const y = yOf(0.5) + 20 * i;
    return [
      polyline(points, style),
      line(LEGEND_LEFT, y, LEGEND_LEFT + 30, y, style),
      text(LEGEND_LEFT + 38, y + 4, `${nodes} nodes`),
    ];
  });
  return svg(WIDTH, HEIGHT, [
    text(20, 28, 'Live nodes that have a write of a mirror keyspace', 'font-size="17" font-weight="bold"'),
    text(20, 48, 'Mean of 10,000 writes; a tenth of the nodes is down, and 1 % of the messages are lost.'),
    ...grid,
    ...curves,
  ]);
}
