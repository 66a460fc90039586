"""The error of a request."""


class Error(Exception):
    """A request has failed.

    `kind` is the kind that the node names, such as `precondition_failed`, or one of these:

    - `unreachable`: the node has not answered, and nothing has changed.
    - `outcome_unknown`: the write may have been applied. Read before you retry it.
    - `bad_answer`: the response is not from a node.
    - `user_changed`: the user who made the call is no longer signed in.

    `status` is the HTTP status, or `None` if no answer has arrived.
    """

    def __init__(
        self, kind: str, message: str, hint: str | None = None, status: int | None = None
    ) -> None:
        super().__init__(kind, message, hint, status)
        self.kind = kind
        self.message = message
        self.hint = hint
        self.status = status

    def __str__(self) -> str:
        hint = f" (hint: {self.hint})" if self.hint else ""
        return f"{self.kind}: {self.message}{hint}"


class GiveUp(Exception):
    """A handler of `work` raises it to abandon its call, which then goes to `failed`."""
