// Play the sounds of a fleet's page, one at a time. Pressing the one that plays stops it.

let playingClip = null;

document.addEventListener('click', ({target}) => {
  const button = target.closest('button.sound');
  if (!button) return;
  const audio = button.nextElementSibling, wasPlaying = !audio.paused;
  playingClip?.pause();
  if (wasPlaying) return;
  playingClip = audio;
  audio.currentTime = 0;
  audio.onplay = audio.onpause = () => button.classList.toggle('playing', !audio.paused);
  audio.play().catch(error => {
    if (error.name !== 'AbortError') button.replaceChildren('This browser cannot play it.');
  });
});
