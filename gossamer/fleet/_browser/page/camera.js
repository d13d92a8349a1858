// The webcam as a sensor for input.js.

import { byId, element } from "./dom.js";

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
    // A failure to play needs no handling of its own: no picture comes, and input.js notices that.
    video.play().catch(() => {});

    const timer = setInterval(() => {
      if (video.readyState < video.HAVE_CURRENT_DATA) return;
      // Like the starter's boards, take the middle of the picture without stretching it.
      const scale = Math.max(width / video.videoWidth, height / video.videoHeight);
      const drawnWidth = scale * video.videoWidth;
      const drawnHeight = scale * video.videoHeight;
      canvas.drawImage(video, (width - drawnWidth) / 2, (height - drawnHeight) / 2, drawnWidth, drawnHeight);
      deliver(canvas.getImageData(0, 0, width, height).data);
    }, 1000 / fleet.rateHz);

    return () => {
      clearInterval(timer);
      video.srcObject = null;
      video.hidden = true;
    };
  },
};
