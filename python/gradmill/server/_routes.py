"""The routes under /v1."""

from __future__ import annotations

import re
import shutil
from typing import Annotated, Literal

from fastapi import APIRouter, Form, Header, Query, Request, UploadFile
from fastapi.concurrency import run_in_threadpool
from fastapi.responses import FileResponse, Response

from ._chat import Chat
from ._errors import ApiError, invalid
from ._guard import too_large
from ._jobs import Jobs
from ._options import Options
from ._requests import ChatRequest, JobRequest
from ._store import CHECKPOINT, EVENT, FILE, JOB, MODEL, Record, Store, new_id, sync

Limit = Annotated[int, Query(ge=1, le=10000)]


def _suffix(filename: str) -> str:
    """Returns an upload's file suffix, the only part of the client's name that reaches a path.

    The default is .jsonl, so that a damaged JSONL file is not accepted as plain text.
    """
    found = re.search(r"(\.csv|\.tsv|\.txt)(\.gz)?\Z", filename.lower())
    return found[1] if found else ".jsonl"


def file_routes(store: Store, options: Options, jobs: Jobs) -> APIRouter:
    router = APIRouter(prefix="/v1/files")

    @router.post("")
    def upload(
        file: UploadFile,
        purpose: Annotated[Literal["fine-tune"], Form()],
        expiry: Annotated[str | None, Form(alias="expires_after[seconds]")] = None,
    ) -> Record:
        if expiry is not None:
            raise invalid("expires_after", "it is not supported; a file stays until it is deleted")
        if not file.size:
            raise invalid("file", "it is empty")
        if file.size > options.max_upload_bytes:
            raise too_large(options.max_upload_bytes)
        id, name = new_id(FILE), re.split(r"[/\\]", file.filename or "")[-1][-255:]
        partial, path = store.folder / "tmp" / id, store.folder / "files" / (id + _suffix(name))
        try:
            with partial.open("xb") as copy:
                shutil.copyfileobj(file.file, copy)
            partial.rename(path)
        finally:
            partial.unlink(missing_ok=True)
        sync(path, path.parent)
        return store.add_file(id, path, name)

    @router.get("")
    def files(
        after: str | None = None,
        limit: Limit = 10000,
        order: Literal["asc", "desc"] = "desc",
        purpose: str | None = None,
    ) -> Record:
        where = "? IS NULL OR json_extract(public, '$.purpose') = ?"
        return store.page(
            FILE, after, limit, f"({where})", purpose, purpose, ascending=order == "asc"
        )

    @router.get("/{id}")
    def file(id: str) -> Record:
        return store.get(FILE, id).public

    @router.get("/{id}/content")
    def content(id: str) -> Response:
        shown, private = row = store.get(FILE, id)
        path = store.folder / private["path"]
        if path.suffix == ".safetensors":
            path = jobs.usable_path(row)
        return FileResponse(path, media_type="application/octet-stream", filename=shown["filename"])

    @router.delete("/{id}")
    def delete(id: str) -> Record:
        shown, private = store.get(FILE, id)
        if shown["purpose"] != "fine-tune":
            raise invalid("file", "it is part of a model; delete the model instead")
        store.delete(id)
        (store.folder / private["path"]).unlink(missing_ok=True)
        return {"id": id, "object": FILE, "deleted": True}

    return router


def job_routes(store: Store, jobs: Jobs) -> APIRouter:
    router = APIRouter(prefix="/v1/fine_tuning/jobs")

    @router.post("")
    def create(
        asked: JobRequest,
        idempotency_key: Annotated[str | None, Header(max_length=255)] = None,
        x_stainless_retry_count: Annotated[int, Header()] = 0,
    ) -> Record:
        return jobs.create(asked, idempotency_key or None, x_stainless_retry_count > 0)

    @router.get("")
    def all_jobs(request: Request, after: str | None = None, limit: Limit = 20) -> Record:
        where, values = "1", []
        for name, value in list(request.query_params.items())[:32]:
            if key := re.fullmatch(r"metadata\[(.*)\]", name):
                where += " AND (?, ?) IN (SELECT key, value FROM json_each(public, '$.metadata'))"
                values += [key[1], value]
        return store.page(JOB, after, limit, where, *values)

    @router.get("/{id}")
    def job(id: str) -> Record:
        return jobs.retrieve(id)

    @router.post("/{id}/cancel")
    def cancel(id: str) -> Record:
        return jobs.cancel(id)

    @router.get("/{id}/events")
    def events(id: str, after: str | None = None, limit: Limit = 20) -> Record:
        return store.page(EVENT, after, limit, "job = ?", job(id)["id"])

    @router.get("/{id}/checkpoints")
    def checkpoints(id: str, after: str | None = None, limit: Limit = 10) -> Record:
        return store.page(CHECKPOINT, after, limit, "job = ?", job(id)["id"])

    return router


def model_routes(store: Store, options: Options, jobs: Jobs, chat: Chat) -> APIRouter:
    router = APIRouter(prefix="/v1")
    bases = {
        name: {"id": name, "object": MODEL, "created": 0, "owned_by": "system"}
        for name in options.models
    }

    def source(name: str) -> str:
        if name in bases:
            return options.models[name]
        return str(jobs.usable_path(jobs.model(name)))

    @router.get("/models")
    def models() -> Record:
        tuned = [row.public for row in store.rows(MODEL)]
        return {"object": "list", "data": [*bases.values(), *tuned]}

    @router.get("/models/{name:path}")
    def model(name: str) -> Record:
        return bases.get(name) or jobs.model(name).public

    @router.delete("/models/{name:path}")
    def delete(name: str) -> Record:
        jobs.delete_model(name)
        return {"id": name, "object": MODEL, "deleted": True}

    @router.post("/chat/completions")
    async def complete(asked: ChatRequest, request: Request) -> Response:
        return await chat.complete(await run_in_threadpool(source, asked.model), asked, request)

    @router.post("/responses")
    def respond() -> None:
        message = (
            "The Responses API is not supported; use /v1/chat/completions. In DSPy, that is "
            'dspy.LM(..., model_type="chat").'
        )
        raise ApiError(404, "not_supported", message)

    return router
