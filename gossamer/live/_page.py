"""Keep the page in the browser up to date."""

from __future__ import annotations

import json
from typing import Final

from gossamer.report import SCRIPT, document

_SCRIPT: Final = """
const react = new Function(%s);
const main = document.querySelector('main'), state = document.querySelector('#live');
const say = text => { if (state.textContent !== text) state.textContent = text; };  // each change is read aloud
// Show a newer body; what was open, scrolled, pointed at or focused stays so.
const replace = body => {
  const kinds = ['details', 'summary', '.plot svg', '.scroll', 'button'];
  const all = () => kinds.map(kind => [...main.querySelectorAll(kind)]);
  const before = all().map(kind => kind.map(one => (
    {open: one.open, at: one.dataset.at, left: one.scrollLeft, focused: one === document.activeElement})));
  main.innerHTML = body;
  all().forEach((kind, k) => kind.forEach((one, i) => {
    const was = before[k][i] ?? {};
    if (was.open) one.open = true;
    if (was.at) one.dataset.at = was.at;
    if (was.left) one.scrollLeft = was.left;
    if (was.focused) one.focus({preventScroll: true});
  }));
};
const wake = () => { document.title = main.querySelector('h1')?.textContent ?? document.title; react(); };
const follow = async number => {
  for (let shown = new Date();;) {
    try {
      const answer = await fetch('newer?' + number);
      if (!answer.ok) throw new Error(answer.status);
      const found = await answer.json();
      if (found.number === number) {  // a run that was killed writes no last word
        say('nothing new since ' + shown.toLocaleTimeString());
        continue;
      }
      say('live');
      shown = new Date();
      replace(found.body);
      wake();
      number = found.number;
    } catch (error) {
      say('gossamer has ended; this is what it showed last');
      await new Promise(done => setTimeout(done, 1000));
    }
  }
};
main.addEventListener('click', async ({target}) => {
  if (!target.matches('.boards button')) return;
  const [board, what] = target.value.split(' ');
  if (what === 'forget' && !confirm(`Forget all that board ${board} was taught? This cannot be undone.`)) return;
  const answer = await fetch(`ask/${board}/${what}`, {method: 'POST'}).catch(() => null);
  if (!answer?.ok) alert('Not sent: ' + (answer ? await answer.text() : 'gossamer has ended'));
});
wake();
follow(%d);
"""
_STYLE: Final = (
    "#live{position:fixed;right:14px;bottom:10px;margin:0;padding:2px 10px;font-size:12.5px;color:var(--soft);"
    "background:var(--card);border:1px solid var(--line);border-radius:7px}"
)


def live_page(number: int, body: str) -> str:
    """Return the whole page around a body that the script replaces by newer ones."""
    page = document("live", body, style=_STYLE, script=_SCRIPT % (json.dumps(SCRIPT), number))
    return page.replace("</main>", '</main><p id="live" role="status">live</p>', 1)
