// Keep the live page up to date, and pass on its buttons. This runs after tooltips.js and trials.js.

const main = document.querySelector('main');
const indicator = document.querySelector('#live');

// Show the state of the connection, unless the page says that its run or study has ended.
function showStatus(connection) {
  const text = main.querySelector('.ended')?.textContent ?? connection;
  if (indicator.textContent !== text) indicator.textContent = text;  // screen readers announce every change
}

function showTitle() {
  document.title = main.querySelector('h1')?.textContent ?? document.title;
}

// Map the elements that have a state by name. Positions would not do: cards come and go, and boards are re-sorted.
function statefulElements() {
  const found = new Map(), counts = new Map();
  for (const one of main.querySelectorAll('details, summary, .plot svg, .scroll, button')) {
    const heading = one.closest('details[id]')?.id ?? one.closest('.card')?.querySelector('h3, summary')?.textContent;
    const name = [one.tagName, heading, one.value].join();
    counts.set(name, (counts.get(name) ?? 0) + 1);
    found.set(name + counts.get(name), one);
  }
  return found;
}

// Show a newer body. What was open, scrolled, pointed at or focused stays so.
function replaceBody(body) {
  const before = new Map();
  for (const [name, one] of statefulElements()) {
    before.set(name, {open: one.open, at: one.dataset.at, left: one.scrollLeft, focused: one === document.activeElement});
  }
  main.innerHTML = body;
  for (const [name, one] of statefulElements()) {
    if (before.get(name)?.open) one.open = true;
  }
  drawOpenTrials();
  for (const [name, one] of statefulElements()) {
    const was = before.get(name) ?? {};
    if (was.at) one.dataset.at = was.at;
    if (was.left) one.scrollLeft = was.left;
    if (was.focused) one.focus({preventScroll: true});
  }
  attachTooltips();
  showTitle();
}

let newestBody = null, restsUntil = 0;

// Show the newest body. A large page takes long to lay out, so the browser rests between two of them.
function showSoon(body) {
  if (newestBody === null) setTimeout(showNewest, restsUntil - performance.now());
  newestBody = body;
}

function showNewest() {
  const begun = performance.now(), body = newestBody;
  newestBody = null;
  replaceBody(body);
  showStatus(main.querySelector('h1') ? 'Live' : 'Waiting for updates');
  main.getBoundingClientRect();  // lays it out
  restsUntil = begun + 5 * (performance.now() - begun);
}

// The server answers when it has a newer body than `number`, or with the same one after a long silence.
// Only an update shows that a run is alive: one that was killed leaves no trace of it.
async function follow(number) {
  let updated = new Date();
  for (;;) {
    try {
      const answer = await fetch('newer?' + number);
      if (!answer.ok) throw new Error(answer.status);
      const page = await answer.json();
      if (page.number === number) {
        showStatus('No updates since ' + updated.toLocaleTimeString());
        continue;
      }
      number = page.number;
      updated = new Date();
      showSoon(page.body);
    } catch (error) {
      showStatus('Disconnected; last update at ' + updated.toLocaleTimeString());
      await new Promise(done => setTimeout(done, 1000));
    }
  }
}

main.addEventListener('click', async ({target}) => {
  if (!target.matches('.boards button')) return;
  const [board, what] = target.value.split(' ');
  if (what === 'forget' && !confirm(`Forget everything that board ${board} was taught? This cannot be undone.`)) return;
  const answer = await fetch(`ask/${board}/${what}`, {method: 'POST'}).catch(() => null);
  if (!answer?.ok) alert('The request was not sent: ' + (answer ? await answer.text() : 'gossamer is no longer running'));
});

showTitle();
showStatus('Waiting for updates');
follow(Number(indicator.dataset.number));
