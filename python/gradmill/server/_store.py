"""The server's storage: an SQLite database of the API's objects, and their files on disk."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import json
import os
import secrets
import shutil
import sqlite3
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from ._errors import ApiError, invalid
from ._options import StartError

Record = dict[str, Any]

FILE = "file"
JOB = "fine_tuning.job"
EVENT = "fine_tuning.job.event"
CHECKPOINT = "fine_tuning.job.checkpoint"
MODEL = "model"
_PREFIXES = {FILE: "file-", JOB: "ftjob-", EVENT: "ftevent-", CHECKPOINT: "ftckpt_"}

# A deleted object keeps its row, because a client that deletes while it paginates may send its id
# as the cursor `after`.
_SCHEMA = """
PRAGMA journal_mode = WAL;
PRAGMA synchronous = FULL;
CREATE TABLE IF NOT EXISTS objects (
    number  INTEGER PRIMARY KEY,
    id      TEXT NOT NULL UNIQUE,
    kind    TEXT NOT NULL,
    job     TEXT NOT NULL,
    public  TEXT NOT NULL,
    private TEXT NOT NULL,
    deleted INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX IF NOT EXISTS lists ON objects (kind, job, number);
PRAGMA user_version = 1;
"""


class Row(NamedTuple):
    public: Record  # the JSON object that clients see
    private: Record


def new_id(kind: str, *identity: object) -> str:
    """Returns a new random id.

    With `identity` it is deterministic instead, so that work can be repeated after a crash.
    """
    digits = hashlib.sha256(json.dumps(identity).encode()).hexdigest()
    return _PREFIXES[kind] + (digits[:24] if identity else secrets.token_hex(12))


def sync(*paths: Path) -> None:
    """Flushes files and folders to disk. Call it before the database refers to them."""
    for path in paths:
        descriptor = os.open(path, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


class Store:
    """The server's database and folder. It is thread-safe, and locks out other processes."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        database = folder / "server.sqlite"
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        try:
            fcntl.flock(os.open(folder, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise StartError(f"another server is using {folder}") from None
        if not database.exists() and any((folder / n).exists() for n in ("files", "jobs", "tmp")):
            raise StartError(f"{folder} has files/, jobs/ or tmp/, but is not a server's folder")
        self._lock = threading.RLock()
        self._db = sqlite3.connect(database, check_same_thread=False, isolation_level=None)
        if self._db.execute("PRAGMA user_version").fetchone()[0] > 1:
            raise StartError(f"{folder} was written by a later version")
        self._db.executescript(_SCHEMA)
        shutil.rmtree(folder / "tmp", ignore_errors=True)
        for name in ("files", "jobs", "tmp"):
            (folder / name).mkdir(0o700, exist_ok=True)
            with contextlib.suppress(OSError):  # Some file systems have no modes.
                (folder / name).chmod(0o700)

    @contextlib.contextmanager
    def transaction(self) -> Iterator[None]:
        with self._lock:
            if self._db.in_transaction:
                yield
                return
            with self._db:
                self._db.execute("BEGIN")
                yield

    def _run(self, statement: str, *values: object) -> list[Any]:
        with self._lock:
            return self._db.execute(statement, values).fetchall()

    def add(self, kind: str, id: str, fields: Record, job: str = "", **private: Any) -> Record:
        """Adds an object. If the id already exists, the stored fields are left unchanged."""
        created = "created" if kind == MODEL else "created_at"
        public = {"id": id, "object": kind, created: int(time.time()), **fields}
        self._run(
            "INSERT INTO objects (id, kind, job, public, private) VALUES (?, ?, ?, ?, ?) "
            "ON CONFLICT (id) DO UPDATE SET deleted = 0 WHERE deleted",
            *(id, kind, job, json.dumps(public), json.dumps(private)),
        )
        return public

    def add_file(self, id: str, path: Path, name: str, job: str = "") -> Record:
        fields = {
            "bytes": path.stat().st_size,
            "filename": name,
            "purpose": "fine-tune-results" if job else "fine-tune",
            "status": "processed",
            "status_details": None,
        }
        return self.add(FILE, id, fields, job, path=str(path.relative_to(self.folder)))

    def rows(self, kind: str, where: str = "1", *values: object, order: str = "") -> list[Row]:
        """Selects objects of one kind. `where` and `order` are raw SQL, never client input."""
        found = self._run(
            f"SELECT public, private FROM objects WHERE kind = ? AND NOT deleted AND ({where}) "
            f"ORDER BY number {order}",
            *(kind, *values),
        )
        return [Row(json.loads(public), json.loads(private)) for public, private in found]

    def get(self, kind: str, id: str, param: str | None = None) -> Row:
        for row in self.rows(kind, "id = ?", id):
            return row
        raise ApiError(404, "not_found", f'There is no {kind} "{id}".', param)

    def count(self, kind: str, job: str) -> int:
        statement = "SELECT count(*) FROM objects WHERE kind = ? AND job = ?"
        return int(self._run(statement, kind, job)[0][0])

    def update(self, id: str, fields: Record, **private: Any) -> None:
        with self._lock:
            [(kind,)] = self._run("SELECT kind FROM objects WHERE id = ?", id)
            row = self.get(kind, id)
            self._run(
                "UPDATE objects SET public = ?, private = ? WHERE id = ?",
                *(json.dumps(row.public | fields), json.dumps(row.private | private), id),
            )

    def delete(self, id: str) -> None:
        self._run("UPDATE objects SET deleted = 1 WHERE id = ?", id)

    def page(
        self,
        kind: str,
        after: str | None,
        limit: int,
        where: str = "1",
        *values: object,
        ascending: bool = False,
    ) -> Record:
        if after is not None:
            cursor = self._run("SELECT number FROM objects WHERE id = ? AND kind = ?", after, kind)
            if not cursor:
                raise invalid("after", f'there is no {kind} "{after}"')
            where += f" AND number {'>' if ascending else '<'} {cursor[0][0]:d}"
        order = f"{'ASC' if ascending else 'DESC'} LIMIT {limit + 1:d}"
        rows = self.rows(kind, where, *values, order=order)
        data = [row.public for row in rows[:limit]]
        return {
            "object": "list",
            "data": data,
            "has_more": len(rows) > limit,
            "first_id": data[0]["id"] if data else None,
            "last_id": data[-1]["id"] if data else None,
        }
