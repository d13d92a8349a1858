// Play the sounds of a fleet's page, one at a time. Pressing the one that plays stops it.

document.addEventListener('click', ({target}) => {
  const button = target.closest('button.sound');
  if (!button) return;
  const audio = button.nextElementSibling, wasPlaying = !audio.paused;
  for (const other of document.querySelectorAll('audio')) other.pause();
  if (wasPlaying) return;
  audio.currentTime = 0;
  audio.onplay = audio.onpause = () => button.classList.toggle('playing', !audio.paused);
  audio.play().catch(error => {
    if (error.name !== 'AbortError') button.replaceChildren('This browser cannot play it.');
  });
});
