"""Sets of instants, so that a rule about time reads as one expression."""

from __future__ import annotations

from math import inf

__all__ = ["Spans"]


class Spans:
    """A union of half-open intervals of seconds, with the operators of a set."""

    def __init__(self, spans=()):
        self._spans = []
        for begin, end in sorted(span for span in spans if span[0] < span[1]):
            if self._spans and begin <= self._spans[-1][1]:
                self._spans[-1] = (self._spans[-1][0], max(end, self._spans[-1][1]))
            else:
                self._spans.append((begin, end))

    @classmethod
    def where(cls, history, *values):
        """The time for which a history had one of the values; by default, a true one."""
        spans = history.spans() if history else ()
        return cls((begin, end) for begin, end, value in spans if (value in values if values else value))

    def __iter__(self):
        return iter(self._spans)

    def __len__(self):
        return len(self._spans)

    def __contains__(self, at):
        return any(begin <= at < end for begin, end in self)

    def __or__(self, other):
        return Spans([*self, *other])

    def __invert__(self):
        edges = [-inf, *(edge for span in self for edge in span), inf]
        return Spans(zip(edges[::2], edges[1::2], strict=True))

    def __and__(self, other):
        return ~(~self | ~other)

    def __sub__(self, other):
        return ~(~self | other)

    def lasted(self, seconds):
        """The instants at which it has held for so long."""
        return Spans((begin + seconds, end) for begin, end in self)

    def lately(self, seconds):
        """The instants at which it holds, or held so long ago at most."""
        return Spans((begin, end + seconds) for begin, end in self)

    def first(self, since):
        """The first of its instants from one on."""
        return next((max(begin, since) for begin, end in self if end > since), inf)

    @property
    def seconds(self):
        return sum(end - begin for begin, end in self)

    def __repr__(self):
        return ", ".join(f"{begin:.1f} to {end:.1f}" for begin, end in self)
