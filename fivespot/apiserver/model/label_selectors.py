"""The LabelSelector of workloads and budgets."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from fivespot.apiserver.protocol.names import qualified_problem
from fivespot.apiserver.protocol.status import FieldCause

from .field_errors import invalid_value
from .metadata import label_problems

Object = dict[str, Any]

_OPERATORS: Final = ("In", "NotIn", "Exists", "DoesNotExist")


def selector_text(selector: Any) -> str:
    """A LabelSelector as the text of a label selector, as the status of a Scale has it."""
    if not isinstance(selector, dict):
        return ""
    parts = [(key, f"{key}={value}") for key, value in (selector.get("matchLabels") or {}).items()]
    for each in selector.get("matchExpressions") or ():
        key, operator, values = each.get("key", ""), each.get("operator", ""), sorted(each.get("values") or ())
        listed = f"({','.join(values)})"
        shown = {
            "In": f"{key} in {listed}", "NotIn": f"{key} notin {listed}", "Exists": key, "DoesNotExist": f"!{key}",
        }  # fmt: skip
        parts.append((key, shown.get(operator, key)))
    return ",".join(text for _, text in sorted(parts, key=lambda part: part[0]))


def selector_matches(selector: Object, labels: Mapping[str, str]) -> bool:
    """Whether a LabelSelector selects an object with these labels; an empty one selects all."""
    if any(labels.get(key) != value for key, value in (selector.get("matchLabels") or {}).items()):
        return False
    for each in selector.get("matchExpressions") or ():
        key, values = each.get("key"), each.get("values") or ()
        holds = {
            "In": key in labels and labels[key] in values,
            "NotIn": key not in labels or labels[key] not in values,
            "Exists": key in labels,
            "DoesNotExist": key not in labels,
        }
        if not holds.get(each.get("operator"), False):
            return False
    return True


def selector_problems(selector: Object, path: str) -> list[FieldCause]:
    """Validate a LabelSelector."""
    causes = label_problems(selector.get("matchLabels") or {}, f"{path}.matchLabels")
    for number, each in enumerate(selector.get("matchExpressions") or ()):
        at, operator, values = f"{path}.matchExpressions[{number}]", each.get("operator", ""), each.get("values")
        if operator in {"In", "NotIn"} and not values:
            words = "must be specified when `operator` is 'In' or 'NotIn'"
            causes.append(FieldCause(f"{at}.values", "FieldValueRequired", f"Required value: {words}"))
        elif operator in {"Exists", "DoesNotExist"} and values:
            words = "Forbidden: may not be specified when `operator` is 'Exists' or 'DoesNotExist'"
            causes.append(FieldCause(f"{at}.values", "FieldValueForbidden", words))
        elif operator not in _OPERATORS:
            causes.append(invalid_value(f"{at}.operator", operator, "not a valid selector operator"))
        if problem := qualified_problem(each.get("key", "")):
            causes.append(invalid_value(f"{at}.key", each.get("key", ""), problem))
    return causes
