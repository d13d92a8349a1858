// The microphone as a sensor for input.js.

import { Resampler } from "./resampler.js";

export const microphone = {
  name: "microphone",
  invitation: "Start listening",
  pacesBoards: true, // The boards' time advances with the samples that they hear.

  // Boards have no voice processing. It changes a word by what came before it, so a lesson would match less well.
  constraints: { audio: { echoCancellation: false, noiseSuppression: false, autoGainControl: false } },

  /** Pass the stream to `deliver` in 16-bit blocks at the fleet's rate, and return a function that ends this. */
  async connect(stream, fleet, deliver, onLost) {
    // The context keeps the device's rate, because some browsers cannot connect a microphone at any other.
    const context = new AudioContext({ latencyHint: "playback" });
    try {
      await context.audioWorklet.addModule(new URL("capture.js", import.meta.url));
      const mono = { numberOfOutputs: 0, channelCount: 1, channelCountMode: "explicit" };
      const capture = new AudioWorkletNode(context, "capture", mono);
      const resampler = new Resampler(Math.round(context.sampleRate), fleet.rateHz);
      const source = context.createMediaStreamSource(stream);
      capture.port.onmessage = ({ data }) => deliver(resampler.push(data));
      source.connect(capture);
      context.resume().catch(() => {}); // A context may begin suspended. If it stays so, input.js notices the stall.
      context.onstatechange = () => {
        if (context.state !== "running") onLost(); // For example, a phone call has taken the microphone.
      };
      return () => {
        context.onstatechange = null;
        capture.port.onmessage = null;
        source.disconnect();
        context.close();
      };
    } catch (error) {
      context.close();
      throw error;
    }
  },
};
