"""Build the chart, the kustomizations and the image, and push a release to a registry."""
