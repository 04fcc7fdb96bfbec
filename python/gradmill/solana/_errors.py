"""The command's exception, with the exit codes of docs/reference/exit-codes.md."""

INVALID, NO_FILE, NO_FUNDS, PEER, REFUSED, CANCELLED = 3, 4, 5, 6, 7, 9


class Failure(Exception):
    def __init__(self, exit_code: int, message: str) -> None:
        super().__init__(message)
        self.exit_code = exit_code
