"""The syntax of YAML as kubectl's parser has it, for the loaders of kubeconfigs and manifests."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import yaml
from yaml.composer import Composer

if TYPE_CHECKING or not yaml.__with_libyaml__:
    _Base = yaml.SafeLoader
else:

    class _Base(Composer, yaml.CSafeLoader):
        """Scans with libyaml, of which kubectl's parser is a port: PyYAML's own scanner refuses tabs between tokens.

        Nodes are composed in Python, where deep nesting is a RecursionError and does not overflow the stack.
        """

        def __init__(self, stream: str) -> None:
            yaml.CSafeLoader.__init__(self, stream)
            Composer.__init__(self)


class YamlLoader(_Base):
    """A safe loader that reads dates and a bare ``=`` as text, ignores local tags, and lets anchors be set again."""

    def compose_node(self, parent: Any, index: Any) -> Any:
        event = self.peek_event()  # type: ignore[no-untyped-call]
        if not isinstance(event, yaml.AliasEvent):
            self.anchors.pop(event.anchor, None)
        return super().compose_node(parent, index)

    def construct_untagged(self, node: yaml.Node) -> Any:
        """Construct a node as if it had no tag, and a scalar as text."""
        if isinstance(node, yaml.MappingNode):
            return self.construct_yaml_map(node)
        return self.construct_yaml_seq(node) if isinstance(node, yaml.SequenceNode) else node.value


for _name in ("timestamp", "value", "merge", "set", "omap", "pairs"):
    YamlLoader.add_constructor(f"tag:yaml.org,2002:{_name}", YamlLoader.construct_untagged)
YamlLoader.add_multi_constructor("!", lambda loader, _, node: loader.construct_untagged(node))
