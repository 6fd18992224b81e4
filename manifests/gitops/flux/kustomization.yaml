# Adds fivespot's health checks to the Flux Kustomizations that have the label below. See docs/operate/gitops.md.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - path: health-checks.yaml
    target:
      group: kustomize.toolkit.fluxcd.io
      kind: Kustomization
      labelSelector: 5spot.finos.org/health-checks=true
