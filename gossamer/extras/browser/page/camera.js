// The webcam as a sensor for input.js.

import { byId, element } from "./dom.js";

/** Return the left, top, width and height of the fleet's region in pixels, or else those of the video's middle. */
function seenPart({ videoWidth, videoHeight }, { picture, region }) {
  if (region) return region.map((percent, at) => (percent / 100) * (at % 2 ? videoHeight : videoWidth));
  const scale = Math.min(videoWidth / picture.width, videoHeight / picture.height);
  const width = scale * picture.width;
  const height = scale * picture.height;
  return [(videoWidth - width) / 2, (videoHeight - height) / 2, width, height];
}

/** Show the whole frame, and dim what lies outside the region. */
function showRegion(video, region) {
  video.classList.add("region");
  ["left", "top", "width", "height"].forEach((name, at) => video.style.setProperty(`--${name}`, region[at] / 100));
}

export const camera = {
  name: "camera",
  invitation: "Start the camera",
  pacesBoards: false,
  constraints: { video: { width: { ideal: 320 }, height: { ideal: 240 }, frameRate: { ideal: 15 } } },

  /** Show the stream, pass RGBA pictures to `deliver` at the fleet's size and rate, and return a function that ends this. */
  async connect(stream, fleet, deliver) {
    const { width, height } = fleet.picture;
    const canvas = element("canvas", { width, height }).getContext("2d", { willReadFrequently: true });
    canvas.imageSmoothingQuality = "high";
    const video = byId("preview");
    video.srcObject = stream;
    video.hidden = false;
    if (fleet.region) showRegion(video, fleet.region);
    // A failure to play needs no handling of its own: no picture comes, and input.js notices that.
    video.play().catch(() => {});

    const timer = setInterval(() => {
      if (video.readyState < video.HAVE_CURRENT_DATA) return;
      canvas.drawImage(video, ...seenPart(video, fleet), 0, 0, width, height);
      deliver(canvas.getImageData(0, 0, width, height).data);
    }, 1000 / fleet.rateHz);

    return () => {
      clearInterval(timer);
      video.srcObject = null;
      video.hidden = true;
    };
  },
};
