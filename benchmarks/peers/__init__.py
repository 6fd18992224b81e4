"""One controller job on controller-runtime, kube-rs and fivespot.runtime, and the driver that compares them."""
