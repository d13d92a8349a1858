// Show the values of charts and of the network graph in a tooltip, by pointer or by keyboard.
// Each plot carries its data as JSON. The live page calls attachTooltips again after every update.

function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

function nearestIndex(values, wanted) {
  return values.reduce((best, value, i) => Math.abs(value - wanted) < Math.abs(values[best] - wanted) ? i : best, 0);
}

// Let the user choose among the `stops` of a plot, which are rounds or nodes; the keyboard begins at `start`.
// `stopAt` maps a point of the SVG to a stop. `describe` moves the cursor to a stop, and returns the tooltip's
// lines and its x. The chosen stop is kept in the SVG's data-at, which the live page carries over.
function explore(plot, {stops, start, stopAt, describe}) {
  const svg = plot.querySelector('svg');
  const tip = plot.querySelector('.tip');
  const cursor = svg.querySelector('.cursor');
  const keySteps = {ArrowLeft: -1, ArrowRight: 1, PageUp: -25, PageDown: 25, Home: -Infinity, End: Infinity};
  const chosen = () => Number(svg.dataset.at ?? start);

  function show(wanted) {
    const stop = stops[nearestIndex(stops, wanted)];
    const {lines, x} = describe(stop, cursor);
    svg.dataset.at = stop;
    cursor.style.visibility = 'visible';
    tip.replaceChildren(...lines);
    tip.hidden = false;
    const box = plot.getBoundingClientRect();
    const anchor = new DOMPoint(x, 0).matrixTransform(svg.getScreenCTM()).x - box.left;
    const left = anchor > box.width / 2 ? anchor - tip.offsetWidth - 12 : anchor + 12;
    tip.style.left = Math.max(0, Math.min(left, box.width - tip.offsetWidth)) + 'px';
  }

  function hide() {
    tip.hidden = true;
    cursor.style.visibility = 'hidden';
    delete svg.dataset.at;
  }

  function point(event) {
    show(stopAt(new DOMPoint(event.clientX, event.clientY).matrixTransform(svg.getScreenCTM().inverse())));
  }

  svg.addEventListener('pointerdown', point);
  svg.addEventListener('pointermove', point);
  svg.addEventListener('keydown', event => {
    const step = keySteps[event.key];
    if (!step || event.altKey || event.ctrlKey) return;
    event.preventDefault();
    show(stops[Math.max(0, Math.min(nearestIndex(stops, chosen()) + step, stops.length - 1))]);
  });
  svg.addEventListener('focus', () => show(chosen()));
  svg.addEventListener('pointerleave', event => {
    if (event.pointerType !== 'touch') hide();  // a finger leaves as soon as it is lifted
  });
  svg.addEventListener('pointercancel', hide);
  svg.addEventListener('blur', hide);
  if (svg.dataset.at) show(chosen());
}

function attachChart(figure) {
  const data = JSON.parse(figure.querySelector('script').textContent);
  const scale = (data.right - data.left) / (data.last - data.first);
  const stops = [...new Set(data.series.flatMap(series => series.x))].sort((a, b) => a - b);

  function describe(stop, cursor) {
    const x = data.left + (stop - data.first) * scale;
    cursor.setAttribute('x1', x);
    cursor.setAttribute('x2', x);
    const owner = data.series.find(series => series.x.includes(stop));
    const lines = [element('b', `${data.axis} ${owner.at ? owner.at[owner.x.indexOf(stop)] : stop}`)];
    for (const series of data.series) {
      // Between two points of bytes, time or energy, a line has what it had reached by then. Past its end it has nothing.
      const i = series.x.findLastIndex(x => x <= stop);
      if (i < 0 || stop > series.x.at(-1) || (series.x[i] !== stop && !series.at)) continue;
      const swatch = element('i');
      swatch.className = 'c' + series.color;
      const name = data.series.length > 1 ? series.name + ': ' : '';
      lines.push(element('div', swatch, name + series.text.split('\t')[i]));
    }
    return {lines, x};
  }

  const stopAt = point => data.first + (point.x - data.left) / scale;
  explore(figure.querySelector('.plot'), {stops, start: data.last, stopAt, describe});
}

function attachGraph(plot) {
  const data = JSON.parse(plot.querySelector('script').textContent);
  const count = data.sent.length;
  const turn = 2 * Math.PI / count;
  const place = node => [data.radius * Math.sin(node * turn), -data.radius * Math.cos(node * turn)];

  function score(node) {
    if (data.scores) return data.scores[node] !== '-' && `${data.metric} ${data.scores[node]}`;
    return data.permille[node] >= 0 && `${data.metric} ${data.permille[node] / 10} %`;
  }

  function describe(node, cursor) {
    const peers = data.links.filter((_, end) => data.links[end ^ 1] === node).sort((a, b) => a - b);  // ends in pairs
    const ring = `M${place(node)}m-60 0a60 60 0 0 0 120 0a60 60 0 0 0-120 0`;
    cursor.setAttribute('d', ring + peers.map(peer => `M${place(node)} ${place(peer)}`).join(''));
    const more = peers.length > 6 ? ` and ${peers.length - 6} more` : '';
    const facts = [
      score(node),
      `${data.sent[node].toLocaleString('en')} bytes sent`,
      data.lost[node] && `frames lost: ${data.lost[node].toLocaleString('en')}`,
      peers.length && `linked to ${peers.slice(0, 6).join(', ')}${more}`,
    ];
    const head = element('b', `${data.noun} ${node}${data.away.includes(node) ? ', ' + data.absent : ''}`);
    const x = (place(node)[0] < 0 ? 1.6 : -1.6) * data.radius;  // on the far side, so that the node stays visible
    return {lines: [head, ...facts.filter(Boolean).map(fact => element('div', fact))], x};
  }

  const stopAt = point => (Math.round(Math.atan2(point.x, -point.y) / turn) + count) % count;
  explore(plot, {stops: [...data.sent.keys()], start: 0, stopAt, describe});
}

function attachTooltips() {
  for (const one of document.querySelectorAll('.chart, .graph')) {
    if (one.dataset.attached) continue;
    one.dataset.attached = true;
    (one.matches('.chart') ? attachChart : attachGraph)(one);
  }
}

attachTooltips();
