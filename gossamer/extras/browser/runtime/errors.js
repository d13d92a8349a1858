/** An error whose message is meant for the visitor. fleet.js lists the codes. */
export class FleetError extends Error {
  constructor(code, message, options) {
    super(message, options);
    this.name = "FleetError";
    this.code = code;
  }
}
