// Draw the curves of a study's trial when it is unfolded. This runs after tooltips.js.
// The charts have the markup of _chart.py, so that they share its style and its tooltips.

/// <reference path="tooltips.js" />

const FRAME = { width: 560, height: 280, left: 58, right: 546, top: 12, bottom: 246 };

// Return round numbers that span a range.
function roundTicks(least, greatest, leastStep = 0) {
  const span = greatest - least || Math.abs(greatest) || 1;
  const magnitude = 10 ** Math.floor(Math.log10(span / 5));
  const factor = [1, 2, 5].find((one) => one * magnitude >= span / 6) ?? 10;
  const step = Math.max(factor * magnitude, leastStep);
  const last = Math.ceil(greatest / step - 1e-9);
  const first = Math.min(Math.floor(least / step + 1e-9), last - 1);
  return Array.from({ length: last - first + 1 }, (_, i) => Number(((first + i) * step).toPrecision(10)));
}

// Return a chart of points with a round, a mean, and the ends of a band; nothing if there are none.
function trialChart(title, note, unit, points) {
  if (!points.length) return "";
  const { width, height, left, right, top, bottom } = FRAME;
  const first = points[0].round;
  const last = Math.max(points.at(-1).round, first + 1);
  const rows = roundTicks(Math.min(...points.map((one) => one.low)), Math.max(...points.map((one) => one.high)));
  const columns = roundTicks(first, last, 1).filter((round) => first <= round && round <= last);
  const x = (round) => left + ((round - first) / (last - first)) * (right - left);
  const y = (value) => bottom - ((value - rows[0]) / (Math.max(...rows) - rows[0])) * (bottom - top);
  const places = (name) => points.map((one) => `${10 * x(one.round)},${10 * y(one[name])}`);
  const show = (value) => `${value >= 1e6 ? value.toExponential() : value}${unit}`;
  const texts = points.map(
    ({ mean, low, high }) => show(mean) + (low < high ? ` (${show(low)} to ${show(high)})` : ""),
  );
  const series = { color: 0, x: points.map((one) => one.round), text: texts.join("\t") };
  const grid = [
    ...rows.map((value) => `<line x1="${left}" x2="${right}" y1="${y(value)}" y2="${y(value)}"/>`),
    ...rows.map((value) => `<text class="y" x="${left - 8}" y="${y(value) + 3.5}">${show(value)}</text>`),
    ...columns.map((round) => `<text class="x" x="${x(round)}" y="${bottom + 18}">${round}</text>`),
    `<text class="x name" x="${right}" y="${height - 2}">round (from 0)</text>`,
  ];
  const label = `${title} of the trial, from ${show(points[0].mean)} to ${show(points.at(-1).mean)}`;
  const data = JSON.stringify({ left, right, first, last, axis: "round", series: [series] });
  return `<figure class="chart"><h3>${title}</h3><p class="note">${note}</p><div class="plot">
    <svg viewBox="0 0 ${width} ${height}" role="img" tabindex="0" aria-label="${label}">
    <g class="grid">${grid.join("")}</g><g transform="scale(.1)">
    <polygon class="band inner c0" points="${places("high")} ${places("low").reverse()}"/>
    <polyline class="mean c0" points="${places("mean")}"/>
    <circle class="c0" cx="${10 * x(points.at(-1).round)}" cy="${10 * y(points.at(-1).mean)}" r="30"/></g>
    <line class="cursor" y1="${top}" y2="${bottom}"/></svg><div class="tip" role="status" hidden></div></div>
    <script type="application/json">${data}<\u002fscript></figure>`;
}

function drawTrial(trial) {
  const { title, unit } = trial.closest(".trials").dataset;
  const [rounds, step, [mean, worst, best, loss]] = JSON.parse(trial.querySelector("script").textContent);
  const points = (middle, one, other) =>
    middle.flatMap((value, i) => {
      if (value === null || one[i] === null || other[i] === null) return [];
      const round = Math.min(i * step, rounds - 1);
      return { round, mean: value, low: Math.min(one[i], other[i]), high: Math.max(one[i], other[i]) };
    });
  const some = step > 1 ? ` Only 1 in ${step} rounds is shown.` : "";
  const charts = [
    trialChart(title, `The mean over the nodes, and the span of all.${some}`, unit, points(mean, worst, best)),
    trialChart("Training loss", `The mean over the nodes.${some}`, "", points(loss, loss, loss)),
  ];
  trial.insertAdjacentHTML("beforeend", `<div class="charts">${charts.join("")}</div>`);
}

// The live page calls this after every update.
function drawOpenTrials() {
  document.querySelectorAll(".trial[open]:not(:has(.charts))").forEach(drawTrial);
}

document.addEventListener(
  "toggle",
  () => {
    drawOpenTrials();
    attachTooltips();
  },
  { capture: true },
);
