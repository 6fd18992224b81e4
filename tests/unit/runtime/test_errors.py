"""The exception is chosen by what the server says."""

from __future__ import annotations

import pytest

from fivespot.runtime import errors


@pytest.mark.parametrize(
    ("status", "reason", "names_object", "error_type"),
    [
        (404, "NotFound", True, errors.NotFoundError),
        (404, "NotFound", False, errors.NotServedError),
        (404, "", True, errors.NotServedError),
        (404, "Unknown", True, errors.NotServedError),
        (409, "Conflict", True, errors.ConflictError),
        (409, "AlreadyExists", True, errors.AlreadyExistsError),
        (400, "Expired", True, errors.GoneError),
        (504, "Timeout", True, errors.ServerTimeoutError),
        (599, "", True, errors.ServerError),
        (418, "", True, errors.ApiError),
    ],
)
def test_status_and_reason_choose_the_class(
    status: int, reason: str, names_object: bool, error_type: type[errors.ApiError]
) -> None:
    error = errors.api_error(status, reason, "no", request="get things", names_object=names_object)
    assert type(error) is error_type
