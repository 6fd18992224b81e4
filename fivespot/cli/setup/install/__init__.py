"""``fivespot install``: the objects of the default installation, with the image of a registry."""
