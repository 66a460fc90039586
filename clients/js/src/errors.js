/** A request has failed. */
export class DhlrsError extends Error {
  /**
   * @param {string} kind
   * @param {string} message
   * @param {{ hint?: string | null, status?: number, cause?: unknown }} [details]
   */
  constructor(kind, message, { hint = null, status, cause } = {}) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = "DhlrsError";
    /** The kind as the command line prints it, such as `denied`, `precondition_failed` or `outcome_unknown`. */
    this.kind = kind;
    /** Advice for a person. */
    this.hint = hint;
    /** The HTTP status. `null`: the error is not an answer of the server. */
    this.status = status ?? null;
  }
}

/** A handler of `work` throws it to abandon its call, which then goes to `failed`. */
export class GiveUp extends Error {
  name = "GiveUp";
}
