"""The web UI's row for one stored object."""

from datetime import UTC, datetime

from fivespot.lending.inputs import last_edit
from fivespot.lending.kinds import MACHINES
from fivespot.lending.server_view import Servers
from fivespot.ui.rows import Context, read_lending
from fivespot.views.leaders import NO_LAPSE
from fivespot.views.related import related_objects_of

_BEFORE_ANY_RECLAIM = datetime(2000, 1, 1, tzinfo=UTC)


def lending_row(obj, kind=MACHINES, now=_BEFORE_ANY_RECLAIM, schedule=None):
    """Return the row of a machine or capacity as of ``now``, beside the summary of its schedule if that is given."""
    related = related_objects_of(obj.key, schedule, NO_LAPSE, Servers(), now)
    context = Context(related, last_edit(obj.head, obj.decode(truncate=True)))
    return read_lending(obj, kind, now, context).row
