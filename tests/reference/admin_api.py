"""Requests of the admin API, from a node's OpenAPI document."""

import json
from collections.abc import Iterator
from typing import Any
from urllib.request import ProxyHandler, Request, build_opener

from harness.node import admin_token

from .markdown import code, prose, table

PREFIX = "/admin/api/v1/"
INTRODUCTION = f"""## Admin API

Paths begin with `{PREFIX}`. [Administration](../operate.md#commands-and-the-api) explains access, and `GET openapi.json` describes every
parameter and response. In a path, write a room or participant named `.` or `..` as `$.` or `$..`, because URL libraries remove such segments."""

Json = dict[str, Any]


def inputs(operation: Json, schemas: Json) -> list[str]:
    """Names of the query parameters, and of the fields of a JSON body."""
    names = [f"?{each['name']}" for each in operation.get("parameters", []) if each["in"] == "query"]
    if body := operation.get("requestBody", {}).get("content", {}).get("application/json"):
        schema = schemas[body["schema"]["$ref"].split("/")[-1]]
        names += [name for variant in schema.get("oneOf", [schema]) for name in sorted(variant.get("properties", {}))]
    return names


def rows(document: Json) -> Iterator[list[str]]:
    for path, operations in sorted(document["paths"].items()):
        for method, operation in sorted(operations.items()):
            request = f"`{method.upper()} {path.removeprefix(PREFIX)}`"
            meaning = prose(f"{operation['summary']} {operation.get('description', '')}")
            yield [request, code(inputs(operation, document["components"]["schemas"])), meaning]


def blocks(document: Json) -> list[str]:
    return [INTRODUCTION, table(["request", "query or body", "meaning"], rows(document))]


def fetch_document(address: str) -> Json:
    request = Request(f"http://{address}{PREFIX}openapi.json", headers={"Authorization": f"Bearer {admin_token()}"})
    with build_opener(ProxyHandler({})).open(request, timeout=30) as response:
        return json.load(response)
